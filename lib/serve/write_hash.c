#include "serve/write_hash.h"

#include "serve/decimal.h"
#include "serve/write.h"

/* A new hash is made twice: first only to know its length, then in its item. */
struct merge {
	const struct request *request;
	struct view old;
	struct hash_index given; /* HSET, HDEL: what the request names */
	struct view sum;         /* HINCR: the field's new value */
	uint8_t *at;             /* NULL: the first time */
	uint32_t len;
	uint32_t counted;        /* fields that were added or removed */
};

static void
put_field(struct merge *merge, struct view name, struct view value)
{
	if (merge->len > VALUE_LEN_MAX)
		return;
	merge->len += hash_string_size(name) + hash_string_size(value);
	if (merge->at)
		merge->at = hash_put_string(hash_put_string(merge->at, name), value);
}

/* Fields keep their places, and new ones follow. */
static void
merge_set(struct merge *merge)
{
	uint32_t done = merge->at ? 2 * HASH_MARK : HASH_MARK, *place;
	bool replaces = !(merge->request->flags & REQUEST_ADD);
	struct view name, value;

	for (struct view rest = merge->old; hash_next(&rest, &name, &value);) {
		place = hash_index_find(&merge->given, name);
		put_field(merge, name, *place && replaces ? hash_index_value(&merge->given, place) : value);
		*place |= *place ? done : 0;
	}
	for (struct view rest = merge->given.list; hash_next(&rest, &name, &value);) {
		place = hash_index_find(&merge->given, name);
		if (*place & done)
			continue;
		*place |= done;
		put_field(merge, name, hash_index_value(&merge->given, place));
		merge->counted++;
	}
}

static void
merge_delete(struct merge *merge)
{
	struct view name, value;

	for (struct view rest = merge->old; hash_next(&rest, &name, &value);) {
		if (*hash_index_find(&merge->given, name))
			merge->counted++;
		else
			put_field(merge, name, value);
	}
}

static void
merge_sum(struct merge *merge)
{
	struct view name, value;
	bool found = false;

	for (struct view rest = merge->old; hash_next(&rest, &name, &value);) {
		bool meant = view_equal(name, merge->request->value);

		put_field(merge, name, meant ? merge->sum : value);
		found |= meant;
	}
	if (!found)
		put_field(merge, merge->request->value, merge->sum);
}

static void
merge_into(struct merge *merge, uint8_t *room)
{
	merge->at = room;
	merge->len = merge->counted = 0;
	if (merge->request->op == OP_HSET)
		merge_set(merge);
	else if (merge->request->op == OP_HDEL)
		merge_delete(merge);
	else
		merge_sum(merge);
}

static ON_WORKER void
store_merged(struct serve *serve, const struct now *now, struct merge *merge, struct item *old, struct response *response)
{
	const struct request *request = merge->request;
	struct item *item;

	merge_into(merge, NULL);
	respond(response, OP_STATUS_OK);
	if (!old && merge->len == 0) {
		write_remove_absent(serve, request, response);
	} else if (merge->len == 0) {
		shard_remove(serve->shard, old, request->digest);
	} else if (merge->counted > 0 || (request->op != OP_HDEL && !(request->flags & REQUEST_ADD))) {
		item = write_take(serve, now, request->key, merge->len, response);
		if (!item)
			return;
		item->client_flags = HASH_FLAGS;
		item_set_expiry_ms(item, request->expiry_ms != 0 || !old ? request->expiry_ms : item_expiry_ms(old));
		merge_into(merge, item->bytes + item->key_len);
		write_publish(serve, now, item, request->digest, response);
	}
	response->number = merge->counted;
}

static ON_WORKER void
add_to_field(struct serve *serve, const struct now *now, struct merge merge, struct item *old, struct response *response)
{
	char text[DECIMAL_LEN_MAX + 1];
	struct view value;
	int64_t number = 0;

	serve_count(serve, old ? COUNTER_INCR_HITS : COUNTER_INCR_MISSES);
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

	if (old && old->client_flags != HASH_FLAGS) {
		respond(response, OP_STATUS_WRONG_TYPE);
	} else if (request->op == OP_HINCR) {
		add_to_field(serve, now, merge, old, response);
	} else {
		serve_count(serve, COUNTER_CMD_SET);
		hash_index_build(&merge.given, serve->hash_places, request->value, request->op == OP_HSET, request->digest);
		store_merged(serve, now, &merge, old, response);
	}
}
