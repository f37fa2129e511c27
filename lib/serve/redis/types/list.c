/*
 * list.c - commands on the elements of a list, except those that take one (pop.c).
 *
 * Encodings: a small list is one value with a table of where its elements end (collection/packed.h). A large one is a
 *   tree that counts its elements (collection/paged.h).
 */
#include "serve/redis/run/reply.h"

/* LPUSH, RPUSH, LPUSHX, RPUSHX. */
void
handle_push(struct call *call)
{
	const bool is_left = call->verb == RESP_LPUSH || call->verb == RESP_LPUSHX;
	const bool creates = call->verb == RESP_LPUSH || call->verb == RESP_RPUSH;
	struct collection *list = call_open(call, 1, TYPE_LIST);
	const uint32_t end = list->count;

	for (uint32_t i = 2; i < call->count && (creates || end > 0); i++)
		collection_insert(list, is_left ? 0 : end, call->args[is_left ? call->count + 1 - i : i]);
	reply_integer(call, list->count);
}

/* --- by position ------------------------------------------------------------------------------ */

/* The element whose index is argument 2, or none. */
static struct ranks
find_index(struct call *call, const struct collection *list)
{
	const int64_t index = call_integer(call, 2);

	return ranks_between(index, index, list->count);
}

void
handle_lindex(struct call *call)
{
	struct collection *list = call_open(call, 1, TYPE_LIST);
	const struct ranks one = list->count > 0 ? find_index(call, list) : (struct ranks){ 0 };

	if (one.from < one.to)
		reply_range(call, collection_iterate(list, one, false), FORM_MEMBERS);
	else
		reply_null(call);
}

void
handle_lset(struct call *call)
{
	struct collection *list = call_open(call, 1, TYPE_LIST);
	struct ranks one;

	if (list->count == 0)
		call_refuse(call, RESP_REPLY_NO_SUCH_KEY);
	one = find_index(call, list);
	if (one.from == one.to)
		call_fail(call, "-ERR index out of range");
	collection_remove_at(list, one.from);
	collection_insert(list, one.from, call->args[3]);
	reply_ok(call);
}

/* The elements between the indexes in arguments 2 and 3. */
static ON_WORKER struct collection_iterator
open_range(struct call *call)
{
	const int64_t start = call_integer(call, 2), stop = call_integer(call, 3);
	struct collection *list = call_open(call, 1, TYPE_LIST);

	return collection_iterate(list, ranks_between(start, stop, list->count), false);
}

void
handle_lrange(struct call *call)
{
	reply_elements(call, open_range(call), FORM_MEMBERS);
}

void
handle_ltrim(struct call *call)
{
	const struct collection_iterator kept = open_range(call);
	struct collection *list = kept.collection;
	const uint32_t count = list->count;

	list->has_changed = count > 0; /* in Redis, even a trim of nothing has an event, and fails a WATCH */
	collection_remove_ranges(list, (struct ranks){ 0, kept.left.from }, (struct ranks){ kept.left.to, count });
	reply_ok(call);
}

/* --- by value --------------------------------------------------------------------------------- */

/* Over at most `most` elements from one end; 0 is no limit. */
static struct collection_iterator
iterate_from_end(struct collection *list, bool from_right, uint64_t most)
{
	const uint32_t count = most == 0 || most > list->count ? list->count : (uint32_t)most;
	const uint32_t from = from_right ? list->count - count : 0;

	return collection_iterate(list, (struct ranks){ from, from + count }, from_right);
}

/* The rank of the match is the list's last_rank. */
static bool
next_match(struct call *call, struct collection_iterator *elements, struct view wanted)
{
	struct element element;

	while (collection_next(elements, &element))
		if (element.member.len == wanted.len && (element_overflow(&element) ?
		    overflow_equals(element.overflow, wanted) :
		    workspace_charge(&call->space, wanted.len / 8) && view_equal(element.member, wanted)))
			return true;
	return false;
}

/* A number whose sign is a direction. */
static int64_t
parse_signed(struct call *call, uint32_t arg)
{
	const int64_t number = call_integer(call, arg);

	if (number == INT64_MIN)
		call_fail(call, "-ERR value is out of range, value must between -9223372036854775807 and "
		    "9223372036854775807");
	return number;
}

static uint64_t
magnitude(int64_t number)
{
	return number < 0 ? -(uint64_t)number : (uint64_t)number;
}

void
handle_linsert(struct call *call)
{
	const bool is_after = call_is(call, 2, "after");
	struct collection_iterator elements;
	struct collection *list;

	if (!is_after && !call_is(call, 2, "before"))
		call_refuse(call, RESP_REPLY_SYNTAX);
	list = call_open(call, 1, TYPE_LIST);
	elements = collection_iterate_all(list);
	if (!next_match(call, &elements, call->args[3])) {
		reply_integer(call, list->count > 0 ? -1 : 0);
		return;
	}
	collection_insert(list, list->last_rank + is_after, call->args[4]);
	reply_integer(call, list->count);
}

void
handle_lrem(struct call *call)
{
	const int64_t count = parse_signed(call, 2);
	struct collection *list = call_open(call, 1, TYPE_LIST);
	struct collection_iterator elements = iterate_from_end(list, count < 0, 0);
	uint64_t removed = 0;

	for (; (count == 0 || removed < magnitude(count)) && next_match(call, &elements, call->args[3]); removed++)
		collection_remove_at(list, list->last_rank);
	reply_integer(call, (int64_t)removed);
}

struct lpos {
	int64_t rank, maxlen;
	int64_t count; /* -1: the reply is no array */
};

static struct lpos
parse_lpos(struct call *call)
{
	struct lpos lpos = { .rank = 1, .count = -1 };

	for (uint32_t i = 3; i < call->count && !call_has_failed(call); i += 2) {
		const bool has_value = i + 1 < call->count;

		if (has_value && call_is(call, i, "rank"))
			lpos.rank = parse_signed(call, i + 1);
		else if (has_value && call_is(call, i, "count"))
			lpos.count = call_at_least(call, i + 1, 0, "-ERR COUNT can't be negative");
		else if (has_value && call_is(call, i, "maxlen"))
			lpos.maxlen = call_at_least(call, i + 1, 0, "-ERR MAXLEN can't be negative");
		else
			call_refuse(call, RESP_REPLY_SYNTAX);
		if (lpos.rank == 0)
			call_fail(call, "-ERR RANK can't be zero: use 1 to start from the first match, 2 from the "
			    "second ... or use negative to start from the end of the list");
	}
	return lpos;
}

void
handle_lpos(struct call *call)
{
	const struct lpos lpos = parse_lpos(call);
	const uint64_t wanted = lpos.count == 0 ? UINT64_MAX : magnitude(lpos.count);
	struct collection *list = call_open(call, 1, TYPE_LIST);
	struct collection_iterator elements = iterate_from_end(list, lpos.rank < 0, (uint64_t)lpos.maxlen), counted;
	uint64_t found = 0;

	for (uint64_t match = 1; match < magnitude(lpos.rank) && next_match(call, &elements, call->args[2]);)
		match++;
	for (counted = elements; found < wanted && next_match(call, &counted, call->args[2]);)
		found++;
	if (lpos.count >= 0)
		reply_array(call, (int64_t)found);
	else if (found == 0)
		reply_null(call);
	for (; found > 0 && next_match(call, &elements, call->args[2]); found--)
		reply_integer(call, list->last_rank);
}
