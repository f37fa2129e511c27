#include "serve/flush.h"

#include "store/deadline.h"

enum op_status
flush_execute(struct serve *serve, const struct now *now, uint64_t when_ms, uint64_t epoch)
{
	struct store *store = serve->config.store;

	if (serve->log_failed)
		return OP_STATUS_DISK_FAILED;
	if (serve->config.persistence && !serve->copied)
		return store_flush_staged(store, serve->config.worker, now, when_ms) ? OP_STATUS_OK : OP_STATUS_BUSY;
	if (__builtin_expect(!serve->copied, 1)) {
		store_flush(store, now, when_ms);
		return OP_STATUS_OK;
	}
	if (serve->ring->unfinished)
		return OP_STATUS_BUSY;
	if (when_ms > now->wall_ms) {
		if (!deadline_set(store, serve->config.worker, &serve->ring->own, when_ms))
			return OP_STATUS_BUSY;
	} else {
		if (!store_flush_slots(store, serve->config.worker, &serve->ring->own, 0))
			return OP_STATUS_BUSY;
		deadline_set_for_node(store, 0); /* the last flush wins */
	}
	return epoch == 0 || epoch == serve->ring->snapshot.topology.epoch ? OP_STATUS_OK : OP_STATUS_PARTIAL;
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
	uint64_t expirations, epoch = ring->snapshot.topology.epoch;

	if (deadline_is_due(serve->config.store, now))
		expire_deadlines(serve, now);
	expirations = deadline_expirations(serve->config.store);
	if (expirations == 0 ||
	    (expirations == checked->expirations && epoch == checked->epoch && ring->unfinished == checked->unfinished))
		return;
	if (deadline_flush_overdue(serve->config.store, serve->config.worker, &ring->own))
		*checked = (struct flush_checked){ expirations, epoch, ring->unfinished };
}
