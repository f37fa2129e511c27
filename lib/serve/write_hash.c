#include "serve/write_hash.h"

#include "serve/decimal.h"
#include "serve/redis/pages/hash.h"
#include "serve/redis/pages/request.h"
#include "serve/write.h"

/*
 * The new hash is built in two passes: the first computes its length, and the second writes it into its item. The first
 * pass reads all fields and finds the span of those that the request names. The second parses only that span, and
 * copies the rest as it is.
 */
struct merge {
	const struct request *request;
	struct view old;
	struct hash_index given; /* HSET, HDEL: the fields that the request names */
	uint64_t filter;         /* filter_bit() of each name in the request */
	struct view sum;         /* HINCR: the field's new value */
	uint32_t from, to, end;  /* offsets in `old`: the span, and the end of the last whole field */
	uint8_t *at;             /* output position; NULL in the first pass */
	uint32_t len;
	uint32_t counted;        /* fields that were added or removed */
};

/* Rules out most fields without hashing their names. */
static uint64_t
filter_bit(struct view name)
{
	uint32_t tail = name.len < 2 ? 0 : name.data[name.len - 1] + 11u * name.data[name.len - 2];

	return 1ull << (tail + name.len) % 64;
}

static void
put_field(struct merge *merge, struct view name, struct view value)
{
	if (merge->len > VALUE_LEN_MAX)
		return;
	merge->len += hash_string_size(name) + hash_string_size(value);
	if (merge->at)
		merge->at = hash_put_string(hash_put_string(merge->at, name), value);
}

static void
put_unchanged(struct merge *merge, uint32_t from, uint32_t to)
{
	merge->len += to - from;
	if (!merge->at || to == from)
		return;
	memcpy(merge->at, merge->old.data + from, to - from);
	merge->at += to - from;
}

/* The bit that marks a field of an HSET as written in this pass. */
static uint32_t
done_mark(const struct merge *merge)
{
	return merge->at ? 2 * HASH_MARK : HASH_MARK;
}

static bool
is_named(const struct merge *merge, struct view name)
{
	if (!(merge->filter & filter_bit(name)))
		return false;
	if (merge->request->op == OP_HINCR)
		return view_equal(name, merge->request->value);
	return *hash_index_find(&merge->given, name) != 0;
}

static void
change_field(struct merge *merge, struct view name, struct view value)
{
	uint32_t *place;

	if (merge->request->op == OP_HINCR) {
		put_field(merge, name, merge->sum);
	} else if (merge->request->op == OP_HDEL) {
		merge->counted++;
	} else {
		place = hash_index_find(&merge->given, name);
		if (!(merge->request->flags & REQUEST_ADD))
			value = hash_index_value(&merge->given, place);
		put_field(merge, name, value);
		*place |= done_mark(merge);
	}
}

/* Existing fields keep their order. */
static void
merge_old_fields(struct merge *merge)
{
	uint32_t at = merge->at ? merge->from : 0, end = merge->at ? merge->to : merge->old.len, copied = 0;
	struct view rest = view_of(at > 0 ? merge->old.data + at : merge->old.data, end - at), name, value;

	for (; hash_next(&rest, &name, &value); at = end - rest.len) {
		if (!is_named(merge, name))
			continue;
		merge->from = copied == 0 ? at : merge->from;
		put_unchanged(merge, copied, at);
		change_field(merge, name, value);
		copied = end - rest.len;
	}
	merge->to = copied;
	merge->end = merge->at ? merge->end : at;
	put_unchanged(merge, copied, merge->end);
}

static void
add_new_fields(struct merge *merge)
{
	struct view name, value;

	for (struct view rest = merge->given.list; hash_next(&rest, &name, &value);) {
		uint32_t *place = hash_index_find(&merge->given, name);

		if (*place & done_mark(merge))
			continue;
		*place |= done_mark(merge);
		put_field(merge, name, hash_index_value(&merge->given, place));
		merge->counted++;
	}
}

static void
merge_into(struct merge *merge, uint8_t *room)
{
	merge->at = room;
	merge->len = merge->counted = 0;
	merge_old_fields(merge);
	if (merge->request->op == OP_HSET)
		add_new_fields(merge);
	else if (merge->request->op == OP_HINCR && merge->to == 0)
		put_field(merge, merge->request->value, merge->sum);
}

static uint64_t
filter_of(struct view list, bool values)
{
	struct view name, value;
	uint64_t filter = 0;

	while (hash_next_string(&list, &name) && (!values || hash_next_string(&list, &value)))
		filter |= filter_bit(name);
	return filter;
}

/* After the first pass. */
static bool
needs_pages(const struct serve *serve, const struct merge *merge)
{
	const struct page_source *source = &serve->attempt->storage.source;
	const uint32_t added = merge->request->op == OP_HSET ? merge->counted : merge->to == 0;

	return serve->attempt->is_running && merge->len > paged_len_min(source) && merge->request->op != OP_HDEL &&
	    paged_is_due(source, TYPE_HASH, hash_count(merge->old) + added, merge->len, merge->request->value.len,
	    merge->old.len);
}

static ON_WORKER void
store_merged(struct serve *serve, const struct now *now, struct merge *merge, struct item *old,
    struct response *response)
{
	const struct request *request = merge->request;
	struct item *item;

	merge_into(merge, NULL);
	if (needs_pages(serve, merge)) {
		paged_write_hash(serve->attempt, request, old, response);
		return;
	}
	respond(response, OP_STATUS_OK);
	if (!old && merge->len == 0) {
		respond(response, OP_STATUS_NOT_FOUND);
	} else if (merge->len == 0) {
		shard_remove(serve->shard, old, request->digest);
	} else if (merge->counted > 0 || (request->op != OP_HDEL && !(request->flags & REQUEST_ADD))) {
		item = write_take(serve, now, request->key, merge->len, response);
		if (!item)
			return;
		item_set_client_flags(item, HASH_FLAGS);
		item_set_expiry_ms(item, request->expiry_ms != 0 || !old ? request->expiry_ms : item_expiry_ms(old));
		merge_into(merge, item_value_room(item));
		write_publish(serve, now, item, request->digest, response);
	}
	response->number = merge->counted;
}

static ON_WORKER void
add_to_field(struct serve *serve, const struct now *now, struct merge merge, struct item *old,
    struct response *response)
{
	char text[DECIMAL_LEN_MAX + 1];
	struct view value;
	int64_t number = 0;

	if (hash_find(merge.old, merge.request->value, &value) && !decimal_parse_signed(value, &number)) {
		respond(response, OP_STATUS_NOT_A_NUMBER);
	} else if (__builtin_add_overflow(number, (int64_t)merge.request->delta, &number)) {
		respond(response, OP_STATUS_BAD_RANGE);
	} else {
		merge.sum = view_of(text, decimal_compose_signed(number, text));
		store_merged(serve, now, &merge, old, response);
		response->number = (uint64_t)number;
	}
}

void
write_hash(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct item *old = shard_find(serve->shard, now, request->key, request->digest);
	struct merge merge = { .request = request, .old = old ? item_value(old) : view_of(NULL, 0) };

	if (old && serve_type_of(old) != TYPE_HASH) {
		respond(response, OP_STATUS_WRONG_TYPE);
		return;
	}
	if (!serve->attempt->is_running && paged_may_write(serve, request, old)) {
		command_execute(serve, now, request, response); /* it comes here again, under a write set */
		return;
	}
	serve_count(serve, request->op != OP_HINCR ? COUNTER_CMD_SET : old ? COUNTER_INCR_HITS : COUNTER_INCR_MISSES);
	if (old && item_is_head(old)) {
		paged_write_hash(serve->attempt, request, old, response);
	} else if (request->op == OP_HINCR) {
		merge.filter = filter_bit(request->value);
		add_to_field(serve, now, merge, old, response);
	} else {
		merge.filter = filter_of(request->value, request->op == OP_HSET);
		hash_index_build(&merge.given, serve->hash_places, request->value, request->op == OP_HSET,
		    request->digest);
		store_merged(serve, now, &merge, old, response);
	}
}
