#include "serve/flush.h"

#include "base/check.h"
#include "serve/durable.h"
#include "store/deadline.h"

static ON_WORKER bool
flush_database(struct serve *serve, uint8_t scope)
{
	struct slot_set all;

	memset(&all, 0xff, sizeof all);
	if (!store_flush_slots(serve->config.store, serve->config.worker, scope,
	    serve->copied ? &serve->ring->own : &all, 0))
		return false;
	if (scope == scope_of_database(0)) /* the last flush wins */
		store_cancel_delayed_flush(serve->config.store);
	return true;
}

/* Flushes all databases now, or database 0 later. */
static ON_WORKER enum op_status
flush_all(struct serve *serve, const struct now *now, uint64_t when_ms)
{
	struct store *store = serve->config.store;

	if (serve->config.persistence && !serve->copied)
		return store_flush_staged(store, serve->config.worker, now, when_ms) ? OP_STATUS_OK :
		    OP_STATUS_BUSY_WRITE_BACKLOG;
	if (__builtin_expect(!serve->copied, 1)) {
		store_flush(store, now, when_ms);
		return OP_STATUS_OK;
	}
	if (when_ms > now->wall_ms) {
		if (!deadline_set(store, serve->config.worker, &serve->ring->own, when_ms))
			return OP_STATUS_BUSY_WRITE_BACKLOG;
	} else {
		if (!store_flush_slots(store, serve->config.worker, SCOPE_ALL, &serve->ring->own, 0))
			return OP_STATUS_BUSY_WRITE_BACKLOG;
		deadline_set_for_node(store, 0); /* the last flush wins */
	}
	return OP_STATUS_OK;
}

enum op_status
flush_execute(struct serve *serve, const struct now *now, const struct request *request, uint64_t epoch)
{
	const uint8_t scope = (uint8_t)request->client_flags;
	enum op_status status;

	CHECK(request->client_flags < SCOPE_COUNT);
	if (serve->log_failed)
		return OP_STATUS_DISK_FAILED;
	if (serve->copied && serve->ring->unfinished)
		return OP_STATUS_BUSY_SLOTS_MOVING;
	if (scope == SCOPE_ALL || request->expiry_ms > now->wall_ms)
		status = flush_all(serve, now, request->expiry_ms);
	else
		status = flush_database(serve, scope) ? OP_STATUS_OK : OP_STATUS_BUSY_WRITE_BACKLOG;
	if (status == OP_STATUS_OK && serve->copied && epoch != 0 && epoch != serve->ring->snapshot.topology.epoch)
		return OP_STATUS_PARTIAL;
	return status;
}

enum op_status
flush_in_step(struct serve *serve, const struct now *now, struct write_set *writes)
{
	CHECK(!serve->config.ring);
	if (serve->log_failed)
		return OP_STATUS_DISK_FAILED;
	return write_set_commit_flushes(writes, serve->config.store, serve->config.worker, now) ? OP_STATUS_OK :
	    OP_STATUS_BUSY_WRITE_BACKLOG;
}

/* The node's own deadline also applies to the slots that it is still taking over. */
static ON_WORKER void __attribute__((noinline, cold))
expire_deadlines(struct serve *serve, const struct now *now)
{
	const struct serve_ring *ring = serve->ring;
	struct slot_set led = ring->own;

	for (uint32_t slot = 0; ring->unfinished && slot < SLOT_COUNT; slot++)
		if (ring_executor(&ring->snapshot.table, (uint16_t)slot) == ring->self)
			slot_set_add(&led, (uint16_t)slot);
	deadline_expire(serve->config.store, now, &led);
}

void
flush_if_due(struct serve *serve, const struct now *now)
{
	struct flush_checked *checked = &serve->flush_checked;
	const struct serve_ring *ring = serve->ring;
	uint64_t expirations, epoch;

	if (store_flush_is_due(serve->config.store, now))
		store_run_delayed_flush(serve->config.store, now, FLUSH_DELAYED_SCOPE);
	if (__builtin_expect(!serve->copied, 1))
		return;
	epoch = ring->snapshot.topology.epoch;
	if (deadline_is_due(serve->config.store, now))
		expire_deadlines(serve, now);
	expirations = deadline_expirations(serve->config.store);
	if (expirations == 0 ||
	    (expirations == checked->expirations && epoch == checked->epoch && ring->unfinished == checked->unfinished))
		return;
	if (deadline_flush_overdue(serve->config.store, serve->config.worker, FLUSH_DELAYED_SCOPE, &ring->own))
		*checked = (struct flush_checked){ expirations, epoch, ring->unfinished };
}

void
flush_answer(struct serve *serve, const struct now *now, struct frame *frame, const struct request *request,
    struct response *response)
{
	const struct mail *mail = frame->datagram->mail;
	enum op_status status;

	if (!durable_admit(serve, request)) {
		respond(response, OP_STATUS_NO_DURABILITY);
		return;
	}
	status = flush_execute(serve, now, request, mail ? mail->flush_epoch : 0);
	serve_count(serve, COUNTER_CMD_FLUSH);
	frame->uncommitted |= serve_shares_writes(serve);
	respond(response, request->local ? request->local : status); /* what it came to on other nodes comes first */
}
