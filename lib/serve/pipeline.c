#include "serve/pipeline.h"

#include "base/check.h"
#include "base/mutation.h"
#include "proto/peer/feature.h"
#include "proto/step.h"
#include "serve/route.h"

/* Operations whose responses have no long value. The protocol decides about OP_COMMAND. */
#define PLAIN_OPS (1ull << OP_SET | 1ull << OP_DELETE | 1ull << OP_TOUCH | 1ull << OP_INCR | 1ull << OP_DECR | \
    1ull << OP_APPEND | 1ull << OP_PREPEND | 1ull << OP_COMMAND)

_Static_assert(NUMBERS_MAX - 1 <= UINT16_MAX, "request.after reaches every unsettled number");

/* --- which passes ----------------------------------------------------------------------------- */

static bool
leaders_keep_order(const struct serve *serve)
{
	return serve->copied && serve->ring->snapshot.exact;
}

/* Notices and messages have their own order with replies, which looks only at one pass. */
static bool
gets_notices(const struct serve *serve, const struct turn *turn)
{
	return serve->notifies && (turn->listens || serve->tracks.trackers[turn->id.index].at);
}

bool
pipeline_admits(const struct serve *serve, const struct turn *turn, const struct stream *stream,
    const struct stream_pass *pass)
{
	const struct stream_protocol *protocol = serve->config.protocols[stream->service];
	const struct stream_body *body = stream->body;

	if (!leaders_keep_order(serve) || gets_notices(serve, turn) || (body && body->parsed && !body->block))
		return false;
	for (struct request *request = pass->requests; request < pass->requests + pass->count; request++) {
		if (!(PLAIN_OPS >> request->op & 1) || !(request->flags & REQUEST_ONCE) ||
		    (request->options & REQUEST_OLD) || request->value.len > VALUE_LEN_MAX)
			return false;
		route_find_slot(request);
		/* A step is executed as a whole, but a leader refuses early writes slot by slot. */
		if (request > pass->requests && (request[-1].options & REQUEST_JOINS_NEXT) &&
		    request[-1].slot != request->slot)
			return false;
	}
	return !pass->settle || (protocol->may_go_ahead && protocol->may_go_ahead(pass));
}

/* A leader that forgets an unsettled result refuses all lower numbers. With one slot, all workers share one table. */
static uint64_t
numbers_max(const struct serve *serve)
{
	const uint64_t sharers =
	    mapping_has_one_slot() ? (uint64_t)serve->ring->snapshot.topology.count * serve->config.worker_count : 1;

	return ONCE_RESULTS / (sharers > 2 ? 4 * sharers : 8);
}

static uint32_t *
mails_in_use(struct serve *serve)
{
	return serve->config.relays ? &serve->config.relays->pipeline_mails : &serve->streams.pipeline_mails;
}

/* A pass takes a mail for each worker of each leader. If all nodes send as much, each leader gets that many. */
static uint8_t
mails_of(const struct serve *serve, const struct ask *ask)
{
	const uint32_t mails = serve->copied ? (serve->ring->snapshot.topology.count - 1u) * serve->writer_count : 1;

	return (uint8_t)(mails < ask->count ? mails : ask->count);
}

bool
pipeline_has_room(struct serve *serve, const struct ask *first)
{
	uint32_t passes = 0, bytes = 0;

	if (!leaders_keep_order(serve) ||
	    __atomic_load_n(mails_in_use(serve), __ATOMIC_RELAXED) >= PIPELINE_MAILS_MAX ||
	    serve->numbers.next - serve->numbers.floor >= numbers_max(serve) ||
	    first->blocks->used > first->blocks->region_size / 8)
		return false;
	for (const struct ask *ask = first; ask; ask = ask->behind, passes++) {
		/* Writes behind early ones would be early too. */
		if (ask->place == ASK_PARKED || pipeline_has_early_writes(ask))
			return false;
		bytes += ask->bytes_len + (ask->body ? ask->body->len : 0);
	}
	return passes < PIPELINE_PASSES_MAX && bytes < PIPELINE_BYTES_MAX;
}

/* --- predecessors ----------------------------------------------------------------------------- */

static void
name_predecessor(struct request *request, uint64_t sequence)
{
	CHECK(sequence < request->sequence && request->sequence - sequence < NUMBERS_MAX);
	request->flags |= REQUEST_AFTER;
	request->after = (uint16_t)(request->sequence - sequence);
}

/* The numbers of a plain pass are consecutive. */
static void
name_predecessors(struct ask *ask, const struct ask *head)
{
	struct slot_set slots = { 0 };

	for (uint32_t i = 0, k; i < ask->count; i++) {
		if (slot_set_has(&slots, ask->slots[i])) {
			for (k = i - 1; ask->slots[k] != ask->slots[i];)
				k--;
			name_predecessor(&ask->requests[i], ask->requests[k].sequence);
		}
		slot_set_add(&slots, ask->slots[i]);
	}
	for (const struct ask *earlier = head; earlier; earlier = earlier->behind) {
		if (earlier->ready && !pipeline_has_early_writes(earlier))
			continue;
		for (uint32_t k = 0, i; k < earlier->count; k++) {
			if (!slot_set_has(&slots, earlier->slots[k]))
				continue;
			for (i = 0; ask->slots[i] != earlier->slots[k];)
				i++;
			name_predecessor(&ask->requests[i], earlier->requests->sequence + k);
		}
	}
}

uint64_t
pipeline_find_early(const struct ask *ask, uint64_t ops)
{
	uint64_t early = 0;

	for (; ops != 0; ops &= ops - 1) {
		const uint8_t status = ask->responses[__builtin_ctzll(ops)].status;

		if (status == OP_STATUS_BUSY_PREDECESSOR || (op_status_is_busy(status) && !ask->was_head))
			early |= ops & -ops;
	}
	return early;
}

/* The first unanswered write then has no predecessor, so each try makes progress. */
void
pipeline_renew(const struct serve *serve, struct ask *head)
{
	head->was_head = true;
	for (uint32_t i = 0; i < head->count; i++) {
		struct request *request = &head->requests[i];

		if ((request->flags & REQUEST_AFTER) &&
		    (request->after > i || (head->answered >> (i - request->after) & 1) || !leaders_keep_order(serve)))
			request->flags &= ~(uint32_t)REQUEST_AFTER;
		/* A late copy of a predecessor that has timed out must not run after this write. */
		request->floor = serve->numbers.floor;
	}
}

/* --- the queue -------------------------------------------------------------------------------- */

static void
append(struct serve *serve, struct stream *stream, struct ask *ask, enum ask_place place)
{
	struct ask **end = &stream->ask;

	ask->mails = *end ? mails_of(serve, ask) : 0;
	__atomic_fetch_add(mails_in_use(serve), ask->mails, __ATOMIC_RELAXED);
	while (*end)
		end = &(*end)->behind;
	ask->place = (uint8_t)place;
	*end = ask;
}

struct ask *
pipeline_take(struct serve *serve, struct stream *stream)
{
	struct ask *head = stream->ask;

	stream->ask = head->behind;
	head->behind = NULL;
	if (stream->ask) {
		__atomic_fetch_sub(mails_in_use(serve), stream->ask->mails, __ATOMIC_RELAXED);
		stream->ask->mails = 0;
	}
	return head;
}

static bool
has_foreign_key(const struct ask *ask, const struct request *request)
{
	return (uintptr_t)request->key.data - (uintptr_t)ask->bytes >= ask->bytes_len;
}

/* Lists the slots, and copies the keys that stand in the parser's memory, as those with a database's prefix do. */
static bool
detach(struct ask *ask)
{
	uint32_t size = ask->count * (uint32_t)sizeof *ask->slots;
	uint8_t *at;

	for (uint32_t i = 0; i < ask->count; i++)
		size += has_foreign_key(ask, &ask->requests[i]) ? ask->requests[i].key.len : 0;
	ask->slots = size <= BLOCK_MAX ? blocks_take(ask->blocks, size) : NULL;
	if (!ask->slots)
		return false;
	ask->slots_size = size;
	at = (uint8_t *)(ask->slots + ask->count);
	for (uint32_t i = 0; i < ask->count; i++) {
		struct request *request = &ask->requests[i];

		ask->slots[i] = request->slot;
		if (!has_foreign_key(ask, request))
			continue;
		request->key.data = memcpy(at, request->key.data, request->key.len);
		at += request->key.len;
	}
	return true;
}

struct ask *
pipeline_send(struct serve *serve, const struct turn *turn, struct stream *stream, const struct stream_pass *pass)
{
	const struct asker asker = asker_of_turn(turn);
	struct ask *ask =
	    ask_of_pass(&asker, view_of(pass->input.data, pass->consumed), pass->requests, NULL, pass->count);

	if (!ask)
		return NULL;
	if (!detach(ask)) {
		ask_release(serve, ask);
		return NULL;
	}
	name_predecessors(ask, MUTATED(&serve->config, PASSES_UNORDERED) ? NULL : stream->ask);
	if (stream->body && stream->body->parsed) {
		ask->body = stream->body;
		stream->body = NULL;
	}
	ask->waits = true; /* this worker's own writes also go by mail, so that nothing is left to run at the end */
	append(serve, stream, ask, ASK_AHEAD);
	ask_line_add(&serve->asks.foreign, ask); /* one line for all passes, so that they leave in order */
	counter_add(serve->config.counters, COUNTER_PASSES_AHEAD, stream->ask != ask);
	return ask;
}

struct ask *
pipeline_park(struct serve *serve, const struct burst *burst, const struct turn *turn, struct stream *stream,
    const struct stream_pass *pass)
{
	const struct asker asker = asker_of_turn(turn);
	struct ask *ask = ask_of_pass(&asker, view_of(pass->input.data, pass->consumed), pass->requests,
	    burst->responses + burst->request_count, pass->count);

	if (!ask)
		return NULL;
	ask->ready = true;
	append(serve, stream, ask, ASK_PARKED);
	return ask;
}
