#include "serve/ask.h"

#include "base/check.h"
#include "base/mutation.h"
#include "proto/step.h"
#include "serve/ask_plan.h"
#include "serve/batch.h"
#include "serve/body.h"
#include "serve/flush.h"
#include "serve/level.h"
#include "serve/offer.h"
#include "serve/pipeline.h"
#include "serve/read.h"
#include "serve/room.h"
#include "serve/route.h"
#include "serve/state.h"

static uint64_t
first_bits(uint32_t count)
{
	return count == 64 ? UINT64_MAX : (1ull << count) - 1;
}

void
ask_line_add(struct ask_line *line, struct ask *ask)
{
	ask->next = NULL;
	if (line->last)
		line->last->next = ask;
	else
		line->first = ask;
	line->last = ask;
}

struct ask *
ask_line_take(struct ask_line *line)
{
	struct ask *ask = line->first;

	line->first = ask->next;
	if (!line->first)
		line->last = NULL;
	return ask;
}

static void
send_mail(struct serve *serve, struct burst *burst, struct ask *ask, uint64_t ops, uint32_t to)
{
	struct datagram datagram = { .payload = ask->state.bytes, .service = SERVICE_ASK };
	struct mail *mail = mail_take(&serve->mails, &datagram);

	CHECK(mail);
	mail->ask = ask;
	mail->ops = ops;
	mail->near = to != MAIL_CORE;
	serve->asks.near += mail->near;
	ask->out++;
	ask->ops |= ops;
	for (uint64_t left = ops; left != 0; left &= left - 1)
		respond(&ask->responses[__builtin_ctzll(left)], OP_STATUS_BUSY_NOT_RUN); /* until it is answered */
	counter_add(serve->config.counters, to == MAIL_CORE ? COUNTER_FORWARD_SENT : COUNTER_MAIL_SENT,
	    (uint64_t)__builtin_popcountll(ops));
	outbox_add(&burst->outbox, mail, to);
}

static void
answer(struct ask *ask, uint64_t ops, enum op_status status)
{
	ask->answered |= ops;
	for (; ops != 0; ops &= ops - 1)
		respond(&ask->responses[__builtin_ctzll(ops)], status);
}

/* A mail for each place. False: not as many are free. */
static bool
mail_plan(struct serve *serve, struct burst *burst, struct ask *ask, const struct plan *plan)
{
	uint32_t slots = (uint32_t)__builtin_popcount(plan->workers) + (plan->core != 0);

	if (serve->commit_wait && plan->workers != 0 && serve->asks.near >= ASKS_NEAR_MAX)
		return false;
	if (MAILS_MAX - serve->mails.out < slots || (plan->core != 0 && serve->mails.out >= MAIL_FOREIGN_MAX))
		return false;
	for (uint64_t left = plan->nobody; left != 0; left &= left - 1)
		answer(ask, left & -left, plan->status[__builtin_ctzll(left)]);
	if (plan->workers != 0) {
		digest_keys(serve->config.store, ask->requests, ask->count);
		for (uint32_t i = 0; i < ask->count; i++)
			ask->requests[i].flags |= REQUEST_HAS_DIGEST;
		offers_build(serve, ask, plan);
	}
	for (uint32_t left = plan->workers; left != 0; left &= left - 1)
		send_mail(serve, burst, ask, plan->at[__builtin_ctz(left)], (uint32_t)__builtin_ctz(left));
	if (plan->core != 0)
		send_mail(serve, burst, ask, plan->core, MAIL_CORE);
	return true;
}

/* What a flush's stage needs: first all before it, then itself. The bits to plan for; 0: no flush is left. */
static uint64_t
stage_of(const struct ask *ask, bool *flush)
{
	uint64_t left = first_bits(ask->count) & ~ask->answered, before = 0;

	*flush = false;
	for (uint32_t i = 0; i < ask->count; i++) {
		if (!(left >> i & 1))
			continue;
		if (ask->requests[i].op == OP_FLUSH) {
			*flush = before == 0;
			return *flush ? 1ull << i : before;
		}
		if (op_has_key(ask->requests[i].op) || op_is_write(ask->requests[i].op) || op_is_shard_job(ask->requests[i].op))
			before |= 1ull << i;
	}
	return 0;
}

/* A flush is run here when the others have done so. */
static ON_WORKER void
flush(struct serve *serve, const struct now *now, struct ask *ask, uint64_t bit, enum op_status status)
{
	enum op_status here = flush_execute(serve, now, &ask->requests[__builtin_ctzll(bit)], ask->flush_epoch);

	serve_count(serve, COUNTER_CMD_FLUSH);
	if (serve->copied && !ask->flushed) {
		ask->flushed = true;
		ask->flushed_epoch = serve->ring->snapshot.topology.epoch;
	}
	ask->flushed |= serve->config.persistence != NULL;
	answer(ask, bit, status == OP_STATUS_OK ? here : status);
}

/* No owner may know any more that these writes were executed, so another try could execute them twice. */
static ON_WORKER void __attribute__((noinline))
give_up_forgotten(const struct serve *serve, struct ask *ask)
{
	if (!serve->ring || serve->ring->snapshot.revived_epoch <= ask->epoch)
		return;
	answer(ask, ask->unsure & ~ask->answered, OP_STATUS_OWNER_TIMEOUT);
	ask->repeats = ASK_REPEATS_MAX;
}

/* Whether an answer says that nothing was executed, and that it might be a moment later. */
static bool
is_refusal(uint8_t status)
{
	return op_status_is_busy(status) || status == OP_STATUS_OWNER_DEAD || status == OP_STATUS_STALE_EPOCH ||
	    status == OP_STATUS_NOT_JOINED;
}

/* A write whose outcome is unknown may still be on its way, and must not undo one of a later stage. */
static void
give_up_behind_lost(struct ask *ask)
{
	for (uint64_t left = ask->answered; left != 0; left &= left - 1) {
		const uint32_t i = (uint32_t)__builtin_ctzll(left);
		const uint8_t status = ask->responses[i].status;

		if (!op_is_write(ask->requests[i].op) ||
		    (status != OP_STATUS_OWNER_TIMEOUT && !((ask->unsure >> i & 1) && is_refusal(status))))
			continue;
		for (uint32_t k = i + 1; k < ask->count; k++)
			if (!(ask->answered >> k & 1) && op_is_write(ask->requests[k].op) &&
			    ask->requests[k].slot == ask->requests[i].slot)
				answer(ask, 1ull << k, OP_STATUS_BUSY_BEHIND_FAILURE);
	}
}

/* What is to be asked for next; flushes of a node by itself are run on the way. False: nothing. */
static ON_WORKER bool
plan_next(struct serve *serve, const struct now *now, struct ask *ask, struct plan *plan)
{
	uint64_t stage;
	bool alone;

	if (__builtin_expect(ask->unsure != 0, 0))
		give_up_forgotten(serve, ask);
	if (serve->copied && mapping_has_one_slot() && ask->place != ASK_AHEAD &&
	    (first_bits(ask->count) & ~ask->answered) != 0)
		give_up_behind_lost(ask);
	while (!serve_has_one_writer(serve) && (stage = stage_of(ask, &alone)) != 0) {
		if (plan_make(serve, ask->requests, ask->count, stage, true, plan))
			return true;
		CHECK(alone); /* of anything else somebody is asked */
		flush(serve, now, ask, stage, OP_STATUS_OK);
	}
	return plan_make(serve, ask->requests, ask->count, first_bits(ask->count) & ~ask->answered, ask->waits, plan);
}

void
ask_finish(struct serve *serve, struct burst *burst, struct ask *ask)
{
	if (ask->abandoned) {
		ask_release(serve, ask);
		return;
	}
	ask->ready = true;
	if (ask->service == SERVICE_MEMCACHED) {
		ask_line_add(&serve->datagram_passes.ready, ask);
		return;
	}
	CHECK(burst->resumed_count < sizeof burst->resumed / sizeof *burst->resumed);
	burst->resumed[burst->resumed_count++] = ask->id;
}

/* Who wants one of the few mails for other nodes does not hold up the rest. */
static struct ask_line *
line_of(struct serve *serve, const struct plan *plan)
{
	return plan->core != 0 ? &serve->asks.foreign : &serve->asks.local;
}

static ON_WORKER void
start_line(struct serve *serve, struct burst *burst, struct ask_line *line)
{
	while (line->first && burst->resumed_count < BURST_MAX) {
		struct ask *ask = line->first;
		struct plan plan;
		bool left = !ask->abandoned && plan_next(serve, &burst->now, ask, &plan);

		if (left && !mail_plan(serve, burst, ask, &plan))
			return;
		ask_line_take(line);
		if (!left)
			ask_finish(serve, burst, ask);
		else if (ask->out == 0) /* the ring is gone: on with what else there is */
			ask_line_add(line, ask);
	}
}

void
asks_start(struct serve *serve, struct burst *burst)
{
	start_line(serve, burst, &serve->asks.local);
	start_line(serve, burst, &serve->asks.foreign);
}

/* --- at home ---------------------------------------------------------------------------------- */

static struct view
moved(struct view view, struct view from, const uint8_t *to)
{
	if (view.len == 0 || (uintptr_t)view.data - (uintptr_t)from.data >= from.len)
		return view;
	return view_of(to + (view.data - from.data), view.len);
}

struct ask *
ask_take(struct blocks *blocks, struct view input, const struct request *requests, uint32_t count)
{
	uint32_t size = (uint32_t)sizeof(struct ask) + count * (uint32_t)(sizeof(struct request) + sizeof(struct response));
	struct ask *ask = blocks_take(blocks, size);

	if (!ask)
		return NULL;
	*ask = (struct ask){ .blocks = blocks, .count = count, .size = size,
		.bytes_len = input.len, .requests = (struct request *)(void *)(ask + 1) };
	ask->responses = (struct response *)(void *)(ask->requests + count);
	ask->bytes = input.len > 0 && input.len <= BLOCK_MAX ? blocks_take(blocks, input.len) : NULL;
	if (input.len > 0 && !ask->bytes) {
		blocks_give(blocks, ask, size);
		return NULL;
	}
	if (input.len > 0)
		memcpy(ask->bytes, input.data, input.len);
	memset(ask->responses, 0, count * sizeof *ask->responses);
	for (uint32_t i = 0; i < count; i++) {
		ask->requests[i] = requests[i];
		ask->requests[i].key = moved(requests[i].key, input, ask->bytes);
		ask->requests[i].value = moved(requests[i].value, input, ask->bytes);
	}
	return ask;
}

/* Nobody can be asked. Reads that this worker can do are run. */
static void
refuse(struct burst *burst, const struct plan *plan, uint32_t count, enum op_status why)
{
	uint64_t refused = plan->core | plan->nobody | (plan->later & plan->foreign);

	for (uint32_t w = 0; w < WORKER_MAX; w++)
		refused |= plan->at[w] & ~plan->reads;
	for (uint32_t i = 0; i < count; i++) {
		if (!(refused >> i & 1))
			continue;
		burst->requests[burst->request_count + i].op = OP_ANSWERED;
		respond(&burst->responses[burst->request_count + i], plan->nobody >> i & 1 ? plan->status[i] : why);
	}
}

struct ask *
ask_of_pass(const struct asker *asker, struct view input, const struct request *requests,
    const struct response *responses, uint32_t count)
{
	struct ask *ask = ask_take(asker->blocks, input, requests, count);

	if (!ask)
		return NULL;
	ask->id = asker->id;
	ask->service = asker->service;
	for (uint32_t i = 0; i < count; i++) {
		ask->requests[i].index = (uint8_t)i;
		if (requests[i].op == OP_ANSWERED) { /* the parser's own, and what serve has answered in its place */
			ask->answered |= 1ull << i;
			ask->responses[i] = responses[i];
		}
	}
	return ask;
}

/* Datagrams that wait for other nodes, or for their turn, leave some mails to other clients. */
static uint32_t
datagrams_max(const struct plan *plan, bool deferred)
{
	return deferred ? MAILS_MAX / 2 : plan->core != 0 ? MAIL_FOREIGN_MAX : MAILS_MAX;
}

struct ask *
ask_pass(struct serve *serve, struct burst *burst, const struct asker *asker, struct view input, uint32_t count,
    uint32_t held, bool deferred)
{
	struct request *requests = burst->requests + burst->request_count;
	bool waits = deferred || room_lacks(serve, &burst->now, requests + held, count - held);
	struct plan plan;
	struct ask *ask;

	if (serve->config.worker_count == 1 && !serve->config.ring && !waits)
		return NULL;
	if (serve_read_level(serve) != LEVEL_DEFAULT)
		level_set_reads(serve_read_level(serve), requests, count);
	plan_make(serve, requests, count, first_bits(count), waits, &plan);
	if (!plan_look_up(serve, requests, count, &plan) && plan.later == 0)
		return NULL;
	if (asker->service == SERVICE_MEMCACHED && serve->asks.datagrams >= datagrams_max(&plan, deferred)) {
		refuse(burst, &plan, count, deferred ? OP_STATUS_BUSY_WRITE_QUEUE : OP_STATUS_BUSY_WORKER_QUEUE);
		return NULL;
	}
	ask = plan.core != 0 || plan.workers != 0 || plan.later != 0 ?
	    ask_of_pass(asker, input, requests, burst->responses + burst->request_count, count) : NULL;
	if (!ask) {
		refuse(burst, &plan, count, OP_STATUS_BUSY_CONNECTION_MEMORY);
		return NULL;
	}
	ask->is_counted = asker->service == SERVICE_MEMCACHED;
	serve->asks.datagrams += ask->is_counted;
	ask->waits = waits;
	ask_line_add(line_of(serve, &plan), ask);
	return ask;
}

void
ask_lose(struct response *response, const struct request *request, enum op_status busy)
{
	respond(response, op_is_write(request->op) || request->op == OP_FLUSH ? OP_STATUS_OWNER_TIMEOUT : busy);
}

/* The responses of `ops` that have the value of response i. Only long values are shared, as by pipelined HGETs. */
static uint64_t
find_sharers(const struct ask *ask, uint32_t i, uint64_t ops)
{
	enum { SHARED_MIN = 1024 };
	struct view value = ask->responses[i].value;
	uint64_t same = ops & 1ull << i;

	for (; value.len >= SHARED_MIN && ops != 0; ops &= ops - 1) {
		const struct response *other = &ask->responses[__builtin_ctzll(ops)];

		if (other->value.data == value.data && other->value.len == value.len && !other->pins)
			same |= ops & -ops;
	}
	return same;
}

/* Values that stand in memory which others wait for move to blocks; those in items stay. */
static void
copy_values(struct ask *ask, uint64_t ops)
{
	for (uint64_t left = ops & ~ask->copied; left != 0; left &= left - 1) {
		uint32_t i = (uint32_t)__builtin_ctzll(left);
		struct response *response = &ask->responses[i];
		uint8_t *bytes;

		if (response->pins || response->value.len == 0 || (ask->copied >> i & 1))
			continue;
		bytes = blocks_take(ask->blocks, response->value.len);
		if (!bytes) {
			ask_lose(response, &ask->requests[i], OP_STATUS_BUSY_CONNECTION_MEMORY);
			continue;
		}
		memcpy(bytes, response->value.data, response->value.len);
		for (uint64_t same = find_sharers(ask, i, left); same != 0; same &= same - 1) {
			ask->responses[__builtin_ctzll(same)].value.data = bytes;
			ask->copied |= same & -same;
		}
	}
}

/* Only a value that stands in the item it was found in is kept by the item's pins. */
static bool
stands_in_item(const struct response *response)
{
	const struct item *item;

	if (!response->pins)
		return false;
	item = (const struct item *)(const void *)((const uint8_t *)response->pins - offsetof(struct item, pins));
	return response->value.data >= item->bytes &&
	    response->value.data < item->bytes + item_key_len(item) + item->value_len;
}

void
ask_keep(struct ask *ask, const struct response *responses, uint64_t ops)
{
	for (uint64_t left = ops; left != 0; left &= left - 1) {
		uint32_t i = (uint32_t)__builtin_ctzll(left);
		struct response *kept = &ask->responses[i];

		*kept = responses[i];
		kept->key = ask->requests[i].key;
		if (!stands_in_item(kept) || !outq_pin(kept->pins))
			kept->pins = NULL;
		if (ask->requests[i].op != OP_NONE && ask->requests[i].op != OP_ANSWERED)
			ask->ops |= left & -left;
	}
	ask->answered |= ops;
	copy_values(ask, ops);
}

/* Lets go of a response's value. */
static void
drop_value(struct ask *ask, uint32_t i)
{
	struct response *response = &ask->responses[i];

	if (response->pins)
		outq_unpin(response->pins);
	if ((ask->copied >> i & 1) && find_sharers(ask, i, ask->copied) == 1ull << i)
		blocks_give(ask->blocks, (void *)(uintptr_t)response->value.data, response->value.len);
	ask->copied &= ~(1ull << i);
}

void
ask_time_out(struct ask *ask)
{
	for (uint64_t left = ask->ops; left != 0; left &= left - 1) {
		uint32_t i = (uint32_t)__builtin_ctzll(left);

		drop_value(ask, i);
		ask_lose(&ask->responses[i], &ask->requests[i], OP_STATUS_BUSY_NOT_CONFIRMED);
	}
}

static void
end_loan(struct ask *ask)
{
	if (ask->lent)
		atomic_store_explicit(ask->lent, false, memory_order_release);
	ask->lent = NULL;
}

/*
 * The mail is free; what the core has lent with it stays until the replies are composed, or others are asked. A second loan
 * comes when slots moved to other nodes while workers had them: it ends at once.
 */
static void
unload(struct serve *serve, struct ask *ask, struct mail *mail)
{
	if (mail->reply_len > 0 || (mail->lent && ask->lent))
		copy_values(ask, mail->ops | mail->ran);
	if (mail->lent && !ask->lent) {
		ask->lent = mail->lent;
		mail->lent = NULL;
	}
	mail_give(&serve->mails, mail);
}

void
ask_home(struct serve *serve, struct burst *burst, struct mail *mail)
{
	struct ask *ask = mail->ask;
	uint64_t ops = ask->ops;

	CHECK(ask->out > 0 && mail->done);
	serve->asks.near -= mail->near;
	ask->flush_epoch = mail->near ? ask->flush_epoch : mail->flush_epoch;
	unload(serve, ask, mail);
	if (--ask->out > 0)
		return;
	if (ask->has_offers)
		offers_settle(serve, ask);
	for (uint64_t left = ops; left != 0; left &= left - 1) {
		uint32_t i = (uint32_t)__builtin_ctzll(left);

		if (ask->requests[i].op == OP_FLUSH && !serve_has_one_writer(serve))
			flush(serve, &burst->now, ask, left & -left, ask->responses[i].status);
	}
	if (ask->place == ASK_AHEAD) { /* early writes stay unanswered, and are asked for again in their turn */
		const uint64_t early = pipeline_find_early(ask, ops);

		counter_add(serve->config.counters, COUNTER_WRITES_EARLY, (uint64_t)__builtin_popcountll(early));
		ops &= ~early;
	}
	ask->answered |= ops;
	ask->ops = 0;
	if (!ask_repeat(serve, ask))
		ask_finish(serve, burst, ask);
}

void
ask_return_loan(struct ask *ask)
{
	if (ask->lent)
		copy_values(ask, ask->answered);
	end_loan(ask);
}

/* Queues the ask for another attempt. It returns the control core's memory first, as the wait may be long. */
static void
wait_again(struct ask_line *line, struct ask *ask)
{
	ask_return_loan(ask);
	ask->ops = 0;
	ask->ready = false;
	ask_line_add(line, ask);
}

void
ask_doubt(const struct ask *ask, struct response *responses)
{
	for (uint64_t left = ask->unsure; left != 0; left &= left - 1) {
		struct response *response = &responses[__builtin_ctzll(left)];

		/* A former leader may hold the write uncommitted, and may lead again. */
		if (is_refusal(response->status) || level_has_refused(response->status) ||
		    response->status == OP_STATUS_OVER_LIMIT || response->status == OP_STATUS_BAD_REQUEST)
			respond(response, OP_STATUS_OWNER_TIMEOUT);
	}
}

/* A guard changes nothing. One that is alone in its pass is asked again as a read is, and one with others has their number. */
static bool
is_reading(const struct request *request)
{
	return op_has_trait(request->op, OP_TRAIT_READ | OP_TRAIT_QUERY) ||
	    (request->op == OP_GUARD && request->length == 0);
}

static bool
is_writing(const struct request *request)
{
	return op_is_write(request->op) && !is_reading(request);
}

/* An answer that says nothing: a write's outcome is not known, or a read met a change of leader. */
static bool
is_lost(const struct serve *serve, const struct ask *ask, uint32_t i)
{
	const struct request *request = &ask->requests[i];
	uint8_t status = ask->responses[i].status;

	if (is_reading(request))
		return status == OP_STATUS_OWNER_TIMEOUT ||
		    (op_status_is_busy(status) && !route_is_ours(serve, request->slot));
	return (request->flags & REQUEST_ONCE) && !(request->options & REQUEST_ITEM) &&
	    (status == OP_STATUS_OWNER_TIMEOUT || ((ask->unsure >> i & 1) && is_refusal(status)));
}

/* Whether a request behind i has written to its slot; those of `but` do not count. */
static bool
is_followed(const struct ask *ask, uint32_t i, uint64_t but)
{
	for (uint32_t k = i + 1; k < ask->count; k++) {
		const struct request *request = &ask->requests[k];

		if (request->op == OP_FLUSH || (is_writing(request) && request->slot == ask->requests[i].slot &&
		    ((ask->answered & ~but) >> k & 1)))
			return true;
	}
	return false;
}

/*
 * A write is asked for again, which may have been executed or not. Reads behind it are, too. But if there is another write behind such a read, that one may have been
 * executed as well, and nobody can tell what was there before.
 */
static uint64_t
reads_behind(struct ask *ask, uint32_t i)
{
	uint64_t again = 0;

	for (uint32_t k = i + 1; k < ask->count; k++) {
		if (!is_reading(&ask->requests[k]) || ask->requests[k].slot != ask->requests[i].slot || !(ask->answered >> k & 1))
			continue;
		drop_value(ask, k);
		respond(&ask->responses[k], OP_STATUS_BUSY_BEHIND_FAILURE);
		again |= (uint64_t)!is_followed(ask, k, 0) << k;
	}
	return again;
}

/* A guard and what it guards are asked for again together. So if one of these answers is lost, all are. */
static void
lose_groups(const struct serve *serve, struct ask *ask)
{
	for (uint32_t i = 0; i < ask->count; i++) {
		const struct request *guard = &ask->requests[i];
		uint32_t end = i + 1 + guard->length < ask->count ? i + 1 + guard->length : ask->count;
		bool lost = false;

		if (guard->op != OP_GUARD || !(guard->flags & REQUEST_ONCE))
			continue;
		for (uint32_t k = i; k < end; k++)
			lost |= (ask->answered >> k & 1) && (ask->requests[k].flags & REQUEST_ONCE) && is_lost(serve, ask, k);
		for (uint32_t k = i; lost && k < end; k++) {
			if (!(ask->requests[k].flags & REQUEST_ONCE))
				continue;
			drop_value(ask, k);
			respond(&ask->responses[k], k == i && MUTATED(&serve->config, GUARDS_LEFT_OUT) ? OP_STATUS_OK : OP_STATUS_OWNER_TIMEOUT);
		}
	}
}

/* What is to be asked for again, from the last to the first: the requests of a slot run in their order. */
static uint64_t
find_lost(const struct serve *serve, struct ask *ask)
{
	uint64_t again = 0;

	for (uint32_t i = ask->count; i-- > 0;) {
		bool read = is_reading(&ask->requests[i]);

		if (!(ask->answered >> i & 1) || !is_lost(serve, ask, i) || is_followed(ask, i, read ? 0 : again))
			continue;
		again |= 1ull << i;
		if (read)
			continue;
		ask->unsure |= 1ull << i;
		ask->requests[i].sequence += MUTATED(&serve->config, REPEATED_ANEW) ? 1u << 20 : 0;
		again |= reads_behind(ask, i);
	}
	return again;
}

/* Large answers arrive in parts. If one is lost, the other reads of its step are repeated with it. */
static uint64_t
drop_joined_reads(struct ask *ask, uint64_t again)
{
	uint64_t joined = step_extend(ask->requests, ask->count, again) & ask->answered & ~again, dropped = 0;

	for (; joined != 0; joined &= joined - 1) {
		uint32_t i = (uint32_t)__builtin_ctzll(joined);

		if (!op_is_read(ask->requests[i].op) || is_followed(ask, i, 0))
			continue;
		drop_value(ask, i);
		respond(&ask->responses[i], OP_STATUS_BUSY_BEHIND_FAILURE);
		dropped |= 1ull << i;
	}
	return dropped;
}

/* Repeated later, a read of a step with writes could return what another client has written since. */
static uint64_t
find_reads_among_writes(const struct ask *ask)
{
	uint64_t reads = 0, writes = 0;

	for (uint32_t i = 0; i < ask->count; i++) {
		reads |= (uint64_t)op_is_read(ask->requests[i].op) << i;
		writes |= (uint64_t)is_writing(&ask->requests[i]) << i;
	}
	return step_extend(ask->requests, ask->count, writes) & reads;
}

bool
ask_repeat(struct serve *serve, struct ask *ask)
{
	uint64_t again;

	if (ask->abandoned || !serve->ring || !serve->ring->snapshot.exact || ask->repeats == ASK_REPEATS_MAX)
		return false;
	lose_groups(serve, ask);
	again = find_lost(serve, ask);
	if (again != 0)
		again = (again | drop_joined_reads(ask, again)) & ~find_reads_among_writes(ask);
	if (again == 0)
		return false;
	ask->repeats++;
	ask->answered &= ~again;
	wait_again(&serve->asks.foreign, ask);
	return true;
}

/* A flush that was staged under a former table may have been lost with a slot, though it counts as committed. */
static bool
is_flush_in_doubt(const struct serve *serve, const struct ask *ask, uint32_t i)
{
	return ask->flushed && ask->requests[i].op == OP_FLUSH && ask->responses[i].status == OP_STATUS_OK &&
	    serve->ring && serve->ring->snapshot.topology.epoch != ask->flushed_epoch;
}

/* The frame leaves these requests unanswered, like reads that must be repeated (isolation.h). */
static void
put_off(struct request *requests, struct response *responses, uint64_t ops)
{
	for (; ops != 0; ops &= ops - 1) {
		struct request *request = &requests[__builtin_ctzll(ops)];

		if (request->op == OP_NONE)
			continue;
		request->op = OP_ANSWERED;
		request->flags |= REQUEST_FOREIGN;
		respond(&responses[__builtin_ctzll(ops)], OP_STATUS_BUSY_CONNECTION_MEMORY); /* if it cannot wait */
	}
}

bool
ask_restore(struct serve *serve, struct burst *burst, struct ask *ask)
{
	struct request *requests = burst->requests + burst->request_count;
	struct response *responses = burst->responses + burst->request_count;
	struct plan plan;

	if (__builtin_expect(serve->steps.is_running, 0)) /* it may have begun while others were asked */
		ask->waits |= step_queue_delays(serve, ask->requests, ask->count);
	if (plan_next(serve, &burst->now, ask, &plan) || plan_look_up(serve, ask->requests, ask->count, &plan)) {
		wait_again(line_of(serve, &plan), ask);
		return false;
	}
	memcpy(requests, ask->requests, ask->count * sizeof *requests);
	for (uint64_t left = ask->answered; left != 0; left &= left - 1) {
		uint32_t i = (uint32_t)__builtin_ctzll(left);

		responses[i] = ask->responses[i];
		if (is_flush_in_doubt(serve, ask, i))
			respond(&responses[i], OP_STATUS_PARTIAL);
		if (responses[i].status == OP_STATUS_OWNER_DEAD && ask->service != SERVICE_RESP)
			read_dead(serve, &requests[i], &responses[i]);
		requests[i].op = OP_ANSWERED;
	}
	ask->has_later = plan.later != 0;
	if (__builtin_expect(ask->has_later, 0))
		put_off(requests, responses, plan.later & first_bits(ask->count) & ~ask->answered);
	return true;
}

void
ask_release(struct serve *serve, struct ask *ask)
{
	struct blocks *blocks = ask->blocks;

	CHECK(ask->out == 0);
	serve->asks.datagrams -= ask->is_counted;
	if (ask->abandoned && ask->place != ASK_AHEAD)
		stream_abandon(serve, ask);
	for (uint32_t i = 0; i < ask->count; i++)
		drop_value(ask, i);
	end_loan(ask);
	if (ask->abandoned)
		numbers_settle(&serve->numbers, ask->requests, ask->count);
	if (ask->abandoned && ask->place != ASK_AHEAD)
		stream_leave(serve, ask->service, &ask->state, ask->body);
	else if (ask->body)
		body_release(serve, blocks, ask->body);
	if (ask->slots)
		blocks_give(blocks, ask->slots, ask->slots_size);
	if (ask->bytes)
		blocks_give(blocks, ask->bytes, ask->bytes_len);
	blocks_give(blocks, ask, ask->size);
}

/* --- where asked ------------------------------------------------------------------------------- */

/* The range of requests that has those of the mail. */
static uint32_t
span_of(const struct mail *mail, uint32_t *first)
{
	*first = mail->ops != 0 ? (uint32_t)__builtin_ctzll(mail->ops) : 0;
	return mail->ops != 0 ? 64 - (uint32_t)__builtin_clzll(mail->ops) - *first : 0;
}

void
ask_prefetch(const struct mail *mail)
{
	uint32_t first;
	const uint32_t count = span_of(mail, &first);

	if (mail->done)
		prefetch_read_all(mail->ask->responses + first, count * sizeof(struct response));
	else
		prefetch_read_all(mail->ask->requests + first, count * sizeof(struct request));
}

void
ask_prefetch_answers(const struct mail *mail)
{
	uint32_t first;
	const uint32_t count = span_of(mail, &first);

	prefetch_write_all(mail->ask->responses + first, count * sizeof(struct response));
}

void
ask_parse(struct burst *burst, struct frame *frame)
{
	const struct mail *mail = frame->datagram->mail;
	struct request *requests = burst->requests + frame->first;

	frame->boot = mail->ask->boot;
	frame->count = 0;
	for (uint64_t left = mail->ops; left != 0; left &= left - 1)
		requests[frame->count++] = mail->ask->requests[__builtin_ctzll(left)];
}

/* The response outlives the burst: its value is pinned, or copied. */
static void
keep(struct mail *mail, struct response *kept, const struct response *response, const struct request *request)
{
	*kept = *response;
	kept->key = request->key;
	kept->pins = NULL;
	if (response->value.len == 0) {
		kept->value = view_of(NULL, 0);
	} else if (stands_in_item(response) && outq_pin(response->pins)) {
		kept->pins = response->pins;
	} else if (response->value.len <= mail->reply_size - mail->reply_len) {
		memcpy(mail->reply + mail->reply_len, response->value.data, response->value.len);
		kept->value.data = mail->reply + mail->reply_len;
		mail->reply_len += response->value.len;
	} else {
		ask_lose(kept, request, OP_STATUS_BUSY_REPLY_SPACE);
	}
}

void
ask_answer(struct burst *burst, const struct frame *frame)
{
	struct mail *mail = frame->datagram->mail;
	const struct request *requests = burst->requests + frame->first;
	const struct response *responses = burst->responses + frame->first;

	for (uint32_t i = 0; i < frame->count; i++) {
		uint32_t at = requests[i].index;

		if (!(requests[i].flags & REQUEST_FOREIGN))
			keep(mail, &mail->ask->responses[at], &responses[i], &mail->ask->requests[at]);
	}
}
