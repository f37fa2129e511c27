/*
 * pop.c - commands that take elements from an end of a list or a sorted set.
 *
 * A blocking one never waits here. Its connection repeats it (proto/resp/delegate/blocking.h).
 */
#include <math.h>

#include "proto/resp/delegate/blocking.h"
#include "serve/floats.h"
#include "serve/redis/run/attempt.h"
#include "serve/redis/run/reply.h"

/* Where a command takes from. */
struct source {
	bool from_end;       /* the right one, or the highest score */
	uint32_t key, end;   /* the arguments that name keys; find_source() moves `key` to the one that has elements */
	int64_t timeout_ms;
};

static ON_WORKER struct collection *
open_source(struct call *call, const struct source *source)
{
	if (call->type == TYPE_LIST)
		call->event = source->from_end ? KEY_EVENT_RPOP : KEY_EVENT_LPOP;
	else
		call->event = source->from_end ? KEY_EVENT_ZPOPMAX : KEY_EVENT_ZPOPMIN;
	return call_open(call, source->key, call->type);
}

/* Removes up to `wanted` elements, and returns an iterator over them. */
static struct collection_iterator
take(struct collection *from, const struct source *source, int64_t wanted)
{
	const uint32_t count = wanted < from->count ? (uint32_t)wanted : from->count;
	const uint32_t first = source->from_end ? from->count - count : 0;
	const struct collection_iterator taken =
	    collection_iterate(from, (struct ranks){ first, first + count }, source->from_end);
	struct element element;

	for (struct collection_iterator left = taken; collection_next(&left, &element);)
		if (from->type == TYPE_LIST)
			collection_remove_at(from, from->last_rank);
		else
			collection_remove(from, element.member);
	return taken;
}

static struct element
take_one(struct collection *from, const struct source *source)
{
	struct collection_iterator taken = take(from, source, 1);
	struct element element = { view_text(""), .score = 0 };

	collection_next(&taken, &element);
	return element;
}

/* --- one key ---------------------------------------------------------------------------------- */

/* LPOP, RPOP. */
void
handle_lpop(struct call *call)
{
	const struct source source = { call->verb == RESP_RPOP, .key = 1 };
	const bool has_count = call->count > 2;
	struct collection *list;
	int64_t count;

	if (call->count > 3)
		call_fail(call, source.from_end ? "-ERR wrong number of arguments for 'rpop' command" :
		    "-ERR wrong number of arguments for 'lpop' command");
	count = has_count ? call_count(call, 2) : 1;
	list = open_source(call, &source);
	if (list->count == 0)
		(has_count ? reply_null_array : reply_null)(call);
	else if (has_count)
		reply_elements(call, take(list, &source, count), FORM_MEMBERS);
	else
		reply_content(call, (struct element[]){ take_one(list, &source) });
}

/* ZPOPMIN, ZPOPMAX. */
void
handle_zpop(struct call *call)
{
	const struct source source = { call->verb == RESP_ZPOPMAX, .key = 1 };
	const bool has_count = call->count > 2;
	int64_t count;

	if (call->count > 3)
		call_refuse(call, RESP_REPLY_SYNTAX);
	count = has_count ? call_count(call, 2) : 1;
	reply_elements(call, take(open_source(call, &source), &source, count),
	    has_count ? reply_paired_form(call) : FORM_FLAT);
}

/* --- the first of several keys that has elements ---------------------------------------------- */

static bool
is_blocking(const struct call *call)
{
	return resp_command(call->verb)->flags & RESP_FLAG_BLOCKING;
}

static int64_t
parse_timeout(struct call *call, uint32_t arg)
{
	long double seconds = 0, ms;

	if (!workspace_charge(&call->space, (uint64_t)float_work(call->args[arg])) ||
	    !float_parse(call->args[arg], &seconds))
		call_fail(call, "-ERR timeout is not a float or out of range");
	ms = ceill(float_multiply(seconds, 1000));
	if (ms < 0)
		call_fail(call, "-ERR timeout is negative");
	if (ms > (long double)INT64_MAX)
		call_fail(call, "-ERR timeout is out of range");
	return call_has_failed(call) ? 0 : (int64_t)ms;
}

/* Returns false if there is nothing to take. The reply is written then, by `reply_nothing` unless it may wait. */
static ON_WORKER bool
find_source(struct call *call, struct source *source, void (*reply_nothing)(struct call *))
{
	struct attempt *attempt = call->attempt;
	const enum waiter_try try = is_blocking(call) ? attempt->delegation.try : TRY_NONE;
	const uint32_t first = source->key;
	bool has_other_type = false;

	for (uint32_t key = first; try != TRY_NONE && key < source->end; key++)
		call_mark_queue(call, key);
	for (; source->key < source->end && !call_has_failed(call); source->key++) {
		const struct found found =
		    try > TRY_FIRST ? call_find(call, source->key) : call_find_typed(call, source->key, call->type);

		has_other_type |= found.exists;
		if (found.type != call->type)
			continue;
		if (try == TRY_LOOK)
			reply_integer(call, TRY_HAS_SEEN);
		return try != TRY_LOOK;
	}
	if (try == TRY_NONE || call_has_failed(call)) {
		reply_nothing(call);
		return false;
	}
	for (uint32_t key = first; attempt->serve->waiters.table && key < source->end; key++)
		awaited_renew(&attempt->serve->pubsub, attempt->now, call->args[key]);
	reply_integer(call, has_other_type ? TRY_HAS_OTHER_TYPE : source->timeout_ms);
	return false;
}

static ON_WORKER void
pop_one_with_key(struct call *call, bool from_end)
{
	struct source source = { from_end, 1, call->count - 1, parse_timeout(call, call->count - 1) };
	struct element element;

	if (!find_source(call, &source, reply_null_array))
		return;
	element = take_one(open_source(call, &source), &source);
	reply_array(call, call->type == TYPE_LIST ? 2 : 3);
	reply_bulk(call, call->args[source.key]);
	reply_element(call, &element, call->type == TYPE_LIST ? FORM_MEMBERS : FORM_FLAT);
}

/* BLPOP, BRPOP. */
void
handle_blpop(struct call *call)
{
	pop_one_with_key(call, call->verb == RESP_BRPOP);
}

/* BZPOPMIN, BZPOPMAX. */
void
handle_bzpop(struct call *call)
{
	pop_one_with_key(call, call->verb == RESP_BZPOPMAX);
}

/* Returns whether the argument is the second word. */
static bool
parse_end(struct call *call, uint32_t arg, const char *front, const char *end)
{
	if (!call_is(call, arg, front) && !call_is(call, arg, end))
		call_refuse(call, RESP_REPLY_SYNTAX);
	return call_is(call, arg, end);
}

static ON_WORKER void
pop_many_with_key(struct call *call, const char *front, const char *end)
{
	const uint32_t first = is_blocking(call) ? 3 : 2;
	const int64_t keys = call_at_least(call, first - 1, 1, "-ERR numkeys should be greater than 0");
	struct source source = { .key = first, .end = keys < call->count ? first + (uint32_t)keys : call->count };
	const bool has_count = call_is(call, source.end + 1, "count") && source.end + 2 < call->count;
	int64_t count = 1;

	source.from_end = parse_end(call, source.end, front, end);
	if (has_count)
		count = call_at_least(call, source.end + 2, 1, "-ERR count should be greater than 0");
	if (call->count != source.end + (has_count ? 3 : 1))
		call_refuse(call, RESP_REPLY_SYNTAX);
	if (is_blocking(call))
		source.timeout_ms = parse_timeout(call, 1);
	if (!find_source(call, &source, reply_null_array))
		return;
	reply_array(call, 2);
	reply_bulk(call, call->args[source.key]);
	reply_elements(call, take(open_source(call, &source), &source, count),
	    call->type == TYPE_LIST ? FORM_MEMBERS : FORM_PAIRS);
}

/* LMPOP, BLMPOP. */
void
handle_lmpop(struct call *call)
{
	pop_many_with_key(call, "left", "right");
}

/* ZMPOP, BZMPOP. */
void
handle_zmpop(struct call *call)
{
	pop_many_with_key(call, "min", "max");
}

/* LMOVE, RPOPLPUSH, BLMOVE, BRPOPLPUSH. */
void
handle_lmove(struct call *call)
{
	const bool names_ends = call->verb == RESP_LMOVE || call->verb == RESP_BLMOVE;
	struct source source = { !names_ends || parse_end(call, 3, "left", "right"), .key = 1, .end = 2 };
	const bool to_end = names_ends && parse_end(call, 4, "left", "right");
	struct collection *from, *to;
	struct element element;
	uint32_t rank;

	if (is_blocking(call))
		source.timeout_ms = parse_timeout(call, call->count - 1);
	if (!find_source(call, &source, reply_null))
		return;
	/* The destination is opened first, because Redis reports the push before the pop. */
	call->event = to_end ? KEY_EVENT_RPUSH : KEY_EVENT_LPUSH;
	from = to = call_open(call, 2, TYPE_LIST);
	rank = to_end ? to->count : 0;
	if (view_equal(call->args[1], call->args[2]))
		call_add_event(call, source.from_end ? KEY_EVENT_RPOP : KEY_EVENT_LPOP);
	else
		from = open_source(call, &source);
	element = take_one(from, &source);
	reply_content(call, &element); /* first, because it finds out at once if the reply needs more room */
	if (!call->out.failed)
		collection_insert(to, rank, element_bytes(&element));
}
