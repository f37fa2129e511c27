/* The owner's half: frames of other nodes as mails for our workers. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/mutation.h"
#include "base/pkt.h"
#include "forward/state.h"
#include "proto/native/native.h"
#include "ring/slot.h"

struct mail *
forward_slot_take(struct forward *forward, uint64_t from, const struct call_record *record)
{
	struct mail *mail = mail_pool_take(&forward->mails);

	if (!mail)
		return NULL;
	mail->forwarded = true;
	mail->service = record->kind == CALL_BATCH ? SERVICE_ASK : SERVICE_NATIVE;
	if (record->kind != CALL_BATCH) {
		mail->payload_len = (uint16_t)record->body.len;
		memcpy(mail->payload, record->body.data, record->body.len);
	}
	((struct forward_frame *)mail)->member = from;
	((struct forward_frame *)mail)->call = record->call;
	return mail;
}

/* A member that asks so much that its refusals find no room runs into its timeout. */
static void
refuse(struct forward *forward, uint64_t member, uint64_t call, uint64_t ops, enum op_status status)
{
	forward->counters.refused += (uint64_t)__builtin_popcountll(ops);
	forward_notify(forward, (struct forward_notice){ .member = member, .call = call, .ops = ops,
	    .kind = CALL_ANSWER, .status = (uint8_t)status });
}

void
forward_refuse_call(struct forward *forward, struct now now, uint64_t from, const struct call_record *record, uint64_t ops,
    enum op_status status)
{
	if (from == forward->config.self)
		forward_answer(forward, now, from, &(struct call_record){ .kind = record->kind + 1, .status = (uint8_t)status,
			.call = record->call, .ops = ops });
	else
		refuse(forward, from, record->call, ops, status);
}

bool
forward_tables_differ(const struct forward *forward, const struct call_record *record)
{
	return forward->ring && record->epoch != forward->ring->topology.epoch;
}

bool
forward_needs_table(const struct forward *forward, const struct call_record *record, const struct request *request)
{
	if (request->op == OP_FLUSH)
		return forward->ring->table.copied;
	return op_has_key(request->op) && record->epoch > forward->ring->topology.epoch;
}

uint32_t
forward_worker_of(const struct forward *forward, const struct request *request)
{
	if (MUTATED(&forward->config, FIRST_WORKER_ONLY))
		return 0;
	if (op_has_key(request->op)) /* a worker sees through a slot that is not the key's, as with any client's */
		return (request->flags & REQUEST_TRUST_SLOT ? request->slot : slot_of_key(request->key)) % forward->config.worker_count;
	return op_is_write(request->op) || op_is_shard_job(request->op) ? slot_worker(request->slot, forward->config.worker_count) : 0;
}

static bool
any_slot(const struct forward *forward, const struct call_record *record, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if (forward_needs_table(forward, record, &forward->requests[i]))
			return true;
	return false;
}

/* Which operations each worker is to run. */
static uint64_t
divide(const struct forward *forward, uint32_t count, uint64_t shares[WORKER_MAX])
{
	uint64_t all = 0;

	memset(shares, 0, WORKER_MAX * sizeof *shares);
	for (uint32_t i = 0; i < count; i++) {
		uint64_t bit = 1ull << forward->requests[i].index;

		shares[forward_worker_of(forward, &forward->requests[i])] |= bit;
		all |= bit;
	}
	return all;
}

/* A mail a worker; the first one is there already. */
static void
mail_shares(struct forward *forward, struct now now, uint64_t from, const struct call_record *record,
    struct mail *mail, const uint64_t shares[WORKER_MAX])
{
	for (uint32_t w = 0; w < forward->config.worker_count; w++) {
		if (shares[w] == 0)
			continue;
		if (!mail)
			mail = forward_slot_take(forward, from, record);
		if (!mail) {
			forward_refuse_call(forward, now, from, record, shares[w], OP_STATUS_BUSY_OWNER_QUEUE);
			continue;
		}
		mail->ops = shares[w];
		forward_mail_to(forward, mail, (uint8_t)w);
		mail = NULL;
	}
}

void
forward_run(struct forward *forward, struct now now, uint64_t from, const struct call_record *record)
{
	uint64_t shares[WORKER_MAX], found = 0;
	struct mail *mail;
	uint32_t count;

	if (record->hops > CALL_HOPS_MAX) {
		forward_refuse_call(forward, now, from, record, record->ops, OP_STATUS_STALE_EPOCH);
		return;
	}
	mail = forward->ring ? forward_slot_take(forward, from, record) : NULL;
	if (!mail) {
		forward_refuse_call(forward, now, from, record, record->ops,
		    forward->ring ? OP_STATUS_BUSY_OWNER_QUEUE : OP_STATUS_BUSY_NO_TABLE);
		return;
	}
	mail->ops = record->ops;
	if (forward_parse(forward, now, mail, &count)) {
		if (forward_tables_differ(forward, record) && any_slot(forward, record, count)) {
			mail_pool_give(&forward->mails, mail);
			forward_refuse_call(forward, now, from, record, record->ops, OP_STATUS_STALE_EPOCH);
			return;
		}
		found = divide(forward, count, shares);
	}
	forward->counters.run += (uint64_t)__builtin_popcountll(found);
	if (found == 0)
		mail_pool_give(&forward->mails, mail);
	else
		mail_shares(forward, now, from, record, mail, shares);
	if (found != record->ops)
		forward_refuse_call(forward, now, from, record, record->ops & ~found, OP_STATUS_BAD_REQUEST);
}

void
forward_ran(struct forward *forward, struct now now, struct mail *mail)
{
	const struct forward_frame *own = (const struct forward_frame *)mail;
	struct call_record record;

	if (mail->missed != 0) {
		forward_repair_hold(forward, mail);
		return;
	}
	if (mail->ask) {
		forward_ask_ran(forward, now, mail);
		return;
	}
	if (own->member != forward->config.self) {
		mail_line_add(&forward->home, mail);
		return;
	}
	record = (struct call_record){ .kind = CALL_ANSWER, .call = own->call, .ops = mail->ops, .stale = mail->stale,
		.body = view_of(mail->reply, mail->reply_len) };
	mail_pool_give(&forward->mails, mail);
	forward_answer(forward, now, own->member, &record);
}
