/* Jobs of memcached datagrams: commands go to their owners in batches, and responses become the mail's answers. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/pkt.h"
#include "base/prng.h"
#include "forward/state.h"
#include "proto/memcached/memcached.h"
#include "ring/slot.h"

_Static_assert(MAIL_REPLY_MAX % _Alignof(struct answers) == 0 &&
    MAIL_REPLY_CLUSTER % _Alignof(struct answers) == 0, "answers stand behind the reply's text");

bool
forward_memcached_init(struct forward *forward)
{
	forward->loans = malloc((size_t)FORWARD_LOANS * FORWARD_LOAN_SIZE); /* pages are mapped on first use */
	return forward->loans != NULL;
}

void
forward_memcached_deinit(struct forward *forward)
{
	free(forward->loans);
}

/* The client id identifies this process instance. Numbered jobs keep their deadlines, so the first is oldest. */
static void
number_writes(struct forward *forward, const struct forward_job *job, uint32_t count)
{
	const struct forward_job *oldest = forward->first_job;

	while (oldest->sequence == 0)
		oldest = oldest->after;
	for (uint32_t i = 0; i < count; i++) {
		struct request *request = &forward->requests[i];

		if (op_has_key(request->op))
			request->slot = slot_of_key(request->key);
		if (!op_has_trait(request->op, OP_TRAIT_WRITE))
			continue;
		request->flags |= REQUEST_ONCE;
		request->client = prng_first(forward->config.self ^ forward->config.boot) | 1;
		request->sequence = job->sequence + i;
		request->floor = oldest->sequence;
	}
}

uint32_t
forward_memcached_parse(struct forward *forward, struct now now, const struct forward_job *job)
{
	struct mail *mail = job->mail;
	struct datagram datagram = { .payload = mail->payload, .payload_len = mail->payload_len,
		.service = SERVICE_MEMCACHED, .mail = mail };
	struct frame frame;
	bool whole = memcached_parse(&datagram, &now, &frame, forward->requests, FRAME_OPS_MAX, NULL);

	CHECK(whole); /* the worker has parsed it before */
	if (job->sequence != 0)
		number_writes(forward, job, frame.count);
	return frame.count;
}

/* --- answers ---------------------------------------------------------------------------------- */

void
forward_memcached_open(struct forward_job *job)
{
	struct mail *mail = job->mail;

	CHECK(mail->reply_size >= MAIL_REPLY_MAX + sizeof *job->answers);
	job->memcached = true;
	job->answers = (struct answers *)(void *)(mail->reply + MAIL_REPLY_MAX);
	job->answers->ops = 0;
	job->bytes_used = 0;
	job->bytes_size = mail->reply_size - MAIL_REPLY_MAX - (uint32_t)sizeof *job->answers;
}

void
forward_memcached_set_status(struct forward_job *job, uint64_t ops, enum op_status status)
{
	job->answers->ops |= ops;
	for (; ops != 0; ops &= ops - 1)
		job->answers->responses[__builtin_ctzll(ops)] = (struct response){ .status = (uint8_t)status };
}

void
forward_memcached_finish(const struct forward_job *job)
{
	job->mail->answers = job->answers;
}

/* Moves the answers and their values into a larger buffer, a loan. Returns false if no loan is free. */
static bool
borrow(struct forward *forward, struct forward_job *job)
{
	uint8_t *before = (uint8_t *)(job->answers + 1), *bytes;
	uint32_t i = 0;

	while (i < FORWARD_LOANS && atomic_load_explicit(&forward->lent[i], memory_order_acquire))
		i++;
	if (i == FORWARD_LOANS)
		return false;
	atomic_store_explicit(&forward->lent[i], true, memory_order_relaxed);
	job->mail->lent = &forward->lent[i];
	bytes = forward->loans + (size_t)i * FORWARD_LOAN_SIZE;
	memcpy(bytes, job->answers, sizeof *job->answers + job->bytes_used);
	job->answers = (struct answers *)(void *)bytes;
	job->bytes_size = FORWARD_LOAN_SIZE - (uint32_t)sizeof *job->answers;
	for (uint64_t ops = job->answers->ops; ops != 0; ops &= ops - 1) {
		struct response *response = &job->answers->responses[__builtin_ctzll(ops)];

		if (response->value.len > 0)
			response->value.data = bytes + sizeof *job->answers + (response->value.data - before);
	}
	return true;
}

/* Copies a value behind the answers and points *value at the copy. Without room, sets the status and returns false. */
static bool
keep_value(struct forward *forward, struct forward_job *job, uint32_t op, struct view *value)
{
	uint8_t *room;

	if (value->len > FORWARD_LOAN_SIZE - sizeof *job->answers - job->bytes_used) {
		forward_results_lost(job, 1ull << op, OP_STATUS_OUT_OF_MEMORY);
		return false;
	}
	if (value->len > job->bytes_size - job->bytes_used && (job->mail->lent || !borrow(forward, job))) {
		forward_results_lost(job, 1ull << op, OP_STATUS_BUSY_FORWARDED_REPLY);
		return false;
	}
	room = (uint8_t *)(job->answers + 1) + job->bytes_used;
	job->bytes_used += value->len;
	memcpy(room, value->data, value->len);
	value->data = room;
	return true;
}

uint64_t
forward_memcached_results(struct forward *forward, struct now now, struct forward_job *job, uint64_t ops,
    struct view body)
{
	struct batch_reader batch;
	struct response response;
	uint64_t had = 0;
	uint32_t op;

	if (!batch_open(&batch, body, now))
		return 0;
	while (batch_response_next(&batch, &op, &response)) {
		if (op >= FRAME_OPS_MAX || !(ops & ~had & 1ull << op))
			continue;
		had |= 1ull << op;
		if (response.value.len == 0)
			response.value.data = NULL;
		else if (!keep_value(forward, job, op, &response.value))
			continue;
		job->answers->ops |= 1ull << op;
		job->answers->responses[op] = response;
	}
	return had;
}

/* --- stages -------------------------------------------------------------------------------------- */

/* Sends the operations before the next flush, or the flush itself if there are none. */
static void
start_stage(struct forward *forward, struct now now, struct forward_job *job, uint32_t count)
{
	uint64_t flush = job->later & job->flushes & -(job->later & job->flushes);
	uint64_t before = job->later & (flush - 1); /* all of them if there is no flush */
	uint64_t stage = before != 0 ? before : flush;

	job->later &= ~stage;
	if (stage == flush)
		forward_ask_all(forward, job, stage);
	else
		forward_ask_owners(forward, now, job, count, stage);
}

void
forward_memcached_start(struct forward *forward, struct now now, struct forward_job *job)
{
	uint32_t count = forward_memcached_parse(forward, now, job);

	forward_note_kinds(forward, job, count);
	forward->counters.asked += (uint64_t)__builtin_popcountll(job->mail->ops);
	if (!forward->ring) {
		forward_memcached_set_status(job, job->mail->ops, OP_STATUS_BUSY_NO_TABLE);
		return;
	}
	if (forward->ring->exact && (job->mail->ops & ~job->reads & ~job->flushes))
		job->sequence = forward->sequence += FRAME_OPS_MAX;
	job->later = job->mail->ops;
	start_stage(forward, now, job, count);
}

bool
forward_memcached_next(struct forward *forward, struct now now, struct forward_job *job)
{
	while (!job->calls) {
		if (job->flush_round != 0)
			forward_flush_next(forward, now, job);
		else if (job->later != 0)
			start_stage(forward, now, job, forward_memcached_parse(forward, now, job));
		else
			return false;
	}
	return true;
}
