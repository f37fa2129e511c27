/* Requests of passes, the batches that carry them, and the owner's half of that. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/outq.h"
#include "base/pkt.h"
#include "forward/state.h"
#include "proto/peer/feature.h"
#include "proto/step.h"

enum { BODY_MAX = LINK_MESSAGE_MAX - CALL_RECORD_LEN - BATCH_HEAD_LEN };

_Static_assert(BODY_MAX >= BATCH_REQUEST_LEN + BATCH_NUMBER_LEN + STORED_KEY_LEN_MAX + VALUE_LEN_MAX,
    "any one request fits a message");

bool
forward_ask_init(struct forward *forward)
{
	forward->batch = malloc(LINK_MESSAGE_MAX);
	forward->lents = calloc(FORWARD_LENT_MAX, sizeof *forward->lents);
	return forward->batch && forward->lents && blocks_init(&forward->blocks, FORWARD_BLOCKS);
}

void
forward_ask_deinit(struct forward *forward)
{
	free(forward->batch);
	free(forward->lents);
	blocks_deinit(&forward->blocks);
}

/* --- pieces ------------------------------------------------------------------------------------- */

static void
give_pieces(struct forward *forward, struct forward_piece *piece)
{
	while (piece) {
		struct forward_piece *next = piece->next;

		blocks_give(&forward->blocks, piece, piece->size);
		piece = next;
	}
}

void
forward_take_back(struct forward *forward)
{
	for (uint32_t i = 0; i < FORWARD_LENT_MAX && forward->lent_count > 0; i++) {
		struct forward_lent *lent = &forward->lents[i];

		if (!lent->pieces || atomic_load_explicit(&lent->out, memory_order_acquire))
			continue;
		give_pieces(forward, lent->pieces);
		lent->pieces = NULL;
		forward->lent_count--;
	}
}

/* Large batches leave a sixteenth of the blocks to small ones. */
static struct forward_piece *
take_block(struct forward *forward, uint32_t size)
{
	uint64_t used = forward->blocks.used + blocks_rounded(size);

	if (size > blocks_rounded(FLOW_SMALL) && used > FORWARD_BLOCKS - FORWARD_BLOCKS / 16)
		return NULL;
	return blocks_take(&forward->blocks, size);
}

/* A piece for `len` bytes and what is needed to find it again; NULL: too much is kept already. */
static struct forward_piece *
take_piece(struct forward *forward, uint32_t len)
{
	uint32_t size = (uint32_t)sizeof(struct forward_piece) + len;
	struct forward_piece *piece = size <= BLOCK_MAX ? take_block(forward, size) : NULL;

	if (!piece && size <= BLOCK_MAX && forward->lent_count > 0) {
		forward_take_back(forward);
		piece = take_block(forward, size);
	}
	if (piece)
		*piece = (struct forward_piece){ .size = size };
	return piece;
}

/* --- asking --------------------------------------------------------------------------------------- */

uint32_t
forward_ask_parse(struct forward *forward, const struct forward_job *job)
{
	uint32_t count = 0;

	for (uint64_t left = job->mail->ops; left != 0; left &= left - 1)
		forward->requests[count++] = job->ask->requests[__builtin_ctzll(left)];
	return count;
}

void
forward_ask_set_status(struct forward_job *job, uint64_t ops, enum op_status status)
{
	job->told |= ops;
	for (; ops != 0; ops &= ops - 1)
		job->ask->responses[__builtin_ctzll(ops)] = (struct response){ .status = (uint8_t)status };
}

/* The request, and all that it guards. */
static uint64_t
group_at(const struct ask *ask, uint32_t i, uint64_t ops)
{
	uint32_t end = i + 1;

	for (uint32_t k = i; k < end && k < ask->count; k++)
		if ((ops >> k & 1) && ask->requests[k].op == OP_GUARD && k + 1 + ask->requests[k].length > end)
			end = k + 1 + ask->requests[k].length;
	return ops & (end >= 64 ? UINT64_MAX : (1ull << end) - 1) & ~((1ull << i) - 1);
}

static uint64_t
size_of(const struct ask *ask, uint64_t ops)
{
	uint64_t size = 0;

	for (; ops != 0; ops &= ops - 1)
		size += batch_request_size(&ask->requests[__builtin_ctzll(ops)]) + batch_number_size(&ask->requests[__builtin_ctzll(ops)]);
	return size;
}

/* The first of `ops` with all that must be in its message: its step if that fits into one, else what it guards. */
static uint64_t
first_unit(const struct ask *ask, uint64_t ops)
{
	uint32_t i = (uint32_t)__builtin_ctzll(ops);
	uint64_t group = group_at(ask, i, ops), step;

	if (!(ask->requests[i].options & REQUEST_JOINS_NEXT))
		return group;
	step = step_extend(ask->requests, ask->count, group) & ops;
	return size_of(ask, step) <= BODY_MAX ? step : group;
}

/*
 * As many as a message holds. Messages may overtake each other on the link, so the next one is asked for when this one
 * has been answered.
 */
void
forward_ask_member(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops)
{
	uint64_t batch = 0, size = 0, left = ops;
	struct forward_call *call;

	while (left != 0) {
		uint64_t group = first_unit(job->ask, left);
		uint64_t more = size_of(job->ask, group);

		if (more > BODY_MAX || forward_parts_len(job->ask, group) > LONG_TEXT_MAX) { /* what must stay together is too long */
			forward_fail(job, group, OP_STATUS_OUT_OF_MEMORY);
		} else if (size + more > BODY_MAX || forward_parts_len(job->ask, batch | group) > LONG_TEXT_MAX) {
			break;
		} else {
			batch |= group;
			size += more;
		}
		left &= ~group;
	}
	job->later |= left;
	call = batch != 0 ? forward_call_new(forward, job, member, batch) : NULL;
	if (call)
		call->parts_len = (uint32_t)forward_parts_len(job->ask, batch);
	if (call && size > FLOW_SMALL && member != forward->config.self)
		forward_flow_request(forward, call, (uint32_t)size);
	else if (call)
		forward_call_queue(forward, call);
}

bool
forward_ask_next(struct forward *forward, struct now now, struct forward_job *job)
{
	uint64_t ops = job->later;

	if (ops == 0)
		return false;
	job->later = 0;
	if (forward->ring) {
		forward_extend(forward, now, job);
		forward_ask_owners(forward, now, job, forward_ask_parse(forward, job), ops);
	} else {
		forward_fail(job, ops, OP_STATUS_BUSY_NO_TABLE);
	}
	return true;
}

struct call_record
forward_ask_compose(struct forward *forward, struct now now, const struct forward_call *call)
{
	const struct request *requests = call->job->ask->requests;
	struct writer out = writer_of(forward->batch + CALL_RECORD_LEN, LINK_MESSAGE_MAX - CALL_RECORD_LEN);
	struct call_record record = { .kind = CALL_BATCH, .hops = 1, .call = call->id,
		.epoch = forward->ring ? forward->ring->topology.epoch : 0, .ops = call->ops };

	record.flags = forward->first_job == forward->last_job ? CALL_PACED | CALL_EAGER : CALL_PACED;
	record.flags |= call->parts_len > 0 ? CALL_LONG : 0;
	batch_head_compose(&out, (uint32_t)__builtin_popcountll(call->ops), now);
	for (uint64_t left = call->ops; left != 0; left &= left - 1) {
		uint32_t i = (uint32_t)__builtin_ctzll(left);

		batch_request_compose(&out, i, &requests[i], now);
	}
	for (uint64_t left = call->ops; left != 0; left &= left - 1)
		batch_number_compose(&out, (uint32_t)__builtin_ctzll(left), &requests[__builtin_ctzll(left)]);
	CHECK(!out.failed);
	record.body = view_of(forward->batch + CALL_RECORD_LEN, (uint32_t)(out.at - forward->batch) - CALL_RECORD_LEN);
	call_record_compose(&record, forward->batch);
	return record;
}

uint64_t
forward_ask_results(struct forward *forward, struct now now, struct forward_job *job, uint64_t ops, struct view body)
{
	struct forward_piece *piece = body.len > 0 ? take_piece(forward, body.len) : NULL;
	struct batch_reader batch;
	struct response response;
	uint64_t had = 0;
	uint32_t index;

	if (!piece)
		return 0;
	piece->next = job->pieces;
	job->pieces = piece;
	memcpy(piece->bytes, body.data, body.len);
	if (!batch_open(&batch, view_of(piece->bytes, body.len), now))
		return 0;
	while (batch_response_next(&batch, &index, &response)) {
		if (!(ops & ~had & 1ull << index))
			continue;
		response.key = job->ask->requests[index].key;
		job->ask->responses[index] = response;
		had |= 1ull << index;
	}
	return had;
}

/* Without a place to say where they are, values are lost. */
static void
drop_values(struct forward *forward, struct forward_job *job)
{
	for (uint64_t left = job->mail->ops; left != 0; left &= left - 1)
		if (job->ask->responses[__builtin_ctzll(left)].value.len > 0)
			forward_results_lost(job, left & -left, OP_STATUS_BUSY_FORWARDED_REPLY);
	give_pieces(forward, job->pieces);
}

void
forward_ask_finish(struct forward *forward, struct forward_job *job)
{
	struct forward_lent *lent = forward->lents;

	if (forward->flow.favoured == job) {
		forward->flow.favoured = NULL;
		forward->flow.due_ns = 0;
	}
	if (!job->pieces)
		return;
	if (forward->lent_count == FORWARD_LENT_MAX)
		forward_take_back(forward);
	if (forward->lent_count == FORWARD_LENT_MAX) {
		drop_values(forward, job);
		job->pieces = NULL;
		return;
	}
	while (lent->pieces)
		lent++;
	lent->pieces = job->pieces;
	job->pieces = NULL;
	forward->lent_count++;
	atomic_store_explicit(&lent->out, true, memory_order_relaxed);
	job->mail->lent = &lent->out;
}

/* --- the owner's half -------------------------------------------------------------------------------- */

/* Memory for an ask of requests up to bit `count`, and the batch. */
static struct forward_ask *
ask_take(struct forward *forward, uint64_t from, const struct call_record *record, uint32_t count)
{
	uint32_t room = (uint32_t)sizeof(struct forward_ask) +
	    count * (uint32_t)(sizeof(struct request) + sizeof(struct response));
	struct forward_piece *piece = take_piece(forward, room + record->body.len);
	struct forward_ask *own;

	if (!piece)
		return NULL;
	own = (struct forward_ask *)(void *)piece->bytes;
	*own = (struct forward_ask){ .member = from, .call = record->call, .piece = piece,
		.paced = record->flags & CALL_PACED,
		.pulled = (record->flags & CALL_EAGER) || from == forward->config.self };
	own->ask.count = count;
	own->ask.requests = (struct request *)(void *)(own + 1);
	own->ask.responses = (struct response *)(void *)(own->ask.requests + count);
	own->ask.bytes = piece->bytes + room;
	own->ask.bytes_len = record->body.len;
	memset(own->ask.responses, 0, count * sizeof *own->ask.responses);
	memcpy(own->ask.bytes, record->body.data, record->body.len);
	return own;
}

/* Numbers make writes run at most once. */
static void
read_numbers(struct forward_ask *own, struct batch_reader *batch)
{
	struct request number;
	uint32_t index;

	while (batch_number_next(batch, &index, &number)) {
		struct request *request = &own->ask.requests[index];

		if (!(own->ops >> index & 1) || !op_has_trait(request->op, OP_TRAIT_WRITE))
			continue;
		request->flags |= number.flags;
		request->client = number.client;
		request->sequence = number.sequence;
		request->floor = number.floor;
		request->after = number.after;
	}
}

/* Requests by their index; false: not those that the record names. */
static bool
ask_read(struct forward_ask *own, struct now now, uint64_t ops)
{
	struct batch_reader batch;
	struct request request;

	if (!batch_open(&batch, view_of(own->ask.bytes, own->ask.bytes_len), now))
		return false;
	if (own->arrival)
		batch.long_values = view_of(own->arrival->text->bytes, own->arrival->len);
	while (batch_request_next(&batch, &request)) {
		request.text = own->arrival && batch_long_len(&request) > 0 ? own->arrival->text : NULL;
		if (!(ops & ~own->ops & 1ull << request.index))
			return false;
		own->ask.requests[request.index] = request;
		own->ops |= 1ull << request.index;
	}
	read_numbers(own, &batch);
	return !batch.in.failed && own->ops == ops;
}

void
forward_ask_give(struct forward *forward, struct forward_ask *own)
{
	for (uint64_t left = own->ops; left != 0; left &= left - 1)
		if (own->ask.responses[__builtin_ctzll(left)].pins)
			outq_unpin(own->ask.responses[__builtin_ctzll(left)].pins);
	while (own->mails) {
		struct mail *mail = own->mails;

		own->mails = mail->next_free;
		mail_pool_give(&forward->mails, mail);
	}
	if (own->arrival)
		forward_parts_drop(forward, own->arrival);
	blocks_give(&forward->blocks, own->piece, own->piece->size);
}

static bool
any_slot(const struct forward *forward, const struct call_record *record, const struct forward_ask *own)
{
	for (uint64_t left = own->ops; left != 0; left &= left - 1)
		if (forward_needs_table(forward, record, &own->ask.requests[__builtin_ctzll(left)]))
			return true;
	return false;
}

/* Each worker's part; what a guard guards goes with it. */
static void
divide(const struct forward *forward, const struct forward_ask *own, uint64_t shares[WORKER_MAX])
{
	uint64_t left = own->ops;

	memset(shares, 0, WORKER_MAX * sizeof *shares);
	while (left != 0) {
		uint32_t i = (uint32_t)__builtin_ctzll(left);
		uint64_t group = group_at(&own->ask, i, left);

		shares[forward_worker_of(forward, &own->ask.requests[i])] |= group;
		left &= ~group;
	}
}

static void
send_mail(struct forward *forward, struct forward_ask *own, const struct call_record *record, uint64_t ops, uint32_t worker)
{
	struct mail *mail = forward_slot_take(forward, own->member, record);

	for (uint64_t left = ops; left != 0; left &= left - 1)
		own->ask.responses[__builtin_ctzll(left)] = (struct response){ .status = OP_STATUS_BUSY_OWNER_QUEUE };
	if (!mail)
		return;
	mail->ask = &own->ask;
	mail->ops = ops;
	own->ask.out++;
	forward_mail_to(forward, mail, (uint8_t)worker);
}

static void ask_finish(struct forward *forward, struct now now, struct forward_ask *own);

void
forward_ask_run(struct forward *forward, struct now now, uint64_t from, const struct call_record *record)
{
	uint64_t shares[WORKER_MAX];
	struct forward_ask *own;
	enum op_status refused;

	if (record->hops > CALL_HOPS_MAX) {
		forward_refuse_call(forward, now, from, record, record->ops, OP_STATUS_STALE_EPOCH);
		return;
	}
	own = forward->ring && forward->mails.out < FORWARD_MAILS_MAX ? ask_take(forward, from, record, 64 - (uint32_t)__builtin_clzll(record->ops)) : NULL;
	if (!own) {
		forward_refuse_call(forward, now, from, record, record->ops,
		    forward->ring ? OP_STATUS_BUSY_OWNER_QUEUE : OP_STATUS_BUSY_NO_TABLE);
		return;
	}
	own->arrival = record->flags & CALL_LONG ? forward_parts_find(forward, from, record->call) : NULL;
	if (own->arrival)
		own->arrival->expiry_ns = 0;
	refused = (record->flags & CALL_LONG) && !own->arrival ? OP_STATUS_BUSY_LONG_VALUES :
	    !ask_read(own, now, record->ops) ? OP_STATUS_BAD_REQUEST :
	    forward_tables_differ(forward, record) && any_slot(forward, record, own) ? OP_STATUS_STALE_EPOCH :
	    OP_STATUS_OK;
	if (refused != OP_STATUS_OK) {
		own->ops = 0;
		forward_ask_give(forward, own);
		forward_refuse_call(forward, now, from, record, record->ops, refused);
		return;
	}
	forward->counters.run += (uint64_t)__builtin_popcountll(own->ops);
	divide(forward, own, shares);
	for (uint32_t w = 0; w < forward->config.worker_count; w++)
		if (shares[w] != 0)
			send_mail(forward, own, record, shares[w], w);
	if (own->ask.out == 0)
		ask_finish(forward, now, own);
}

void
forward_ask_ran(struct forward *forward, struct now now, struct mail *mail)
{
	struct forward_ask *own = (struct forward_ask *)mail->ask;

	own->stale |= mail->stale;
	mail->next_free = own->mails;
	own->mails = mail;
	if (--own->ask.out == 0)
		ask_finish(forward, now, own);
}

/* All of it has been run: the answer waits to be posted, or is ours. */
static void
ask_finish(struct forward *forward, struct now now, struct forward_ask *own)
{
	if (own->member == forward->config.self) {
		while (own->ops & ~own->sent) {
			struct call_record record = forward_answer_compose(forward, now, own);

			own->sent |= record.ops;
			forward_answer(forward, now, own->member, &record);
		}
		forward_ask_give(forward, own);
		return;
	}
	forward_asks_add(&forward->asks, own);
}
