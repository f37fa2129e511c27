#include "serve/write.h"

#include <string.h>

#include "base/check.h"
#include "base/mutation.h"
#include "serve/decimal.h"
#include "serve/level.h"
#include "serve/notify/blocked.h"
#include "serve/offer.h"
#include "serve/read.h"
#include "serve/redis/run/command.h"
#include "serve/replica_read.h"
#include "serve/write_meta.h"
#include "serve/write_text.h"

enum op_status
write_allowed(struct serve *serve, const struct request *request, const struct item *present)
{
	if (request->flags & REQUEST_CAS) {
		if (!present) {
			serve_count(serve, COUNTER_CAS_MISSES);
			return OP_STATUS_NOT_FOUND;
		}
		if (!item_is_known_as(present, request->version)) {
			serve_count(serve, COUNTER_CAS_BADVAL);
			return OP_STATUS_EXISTS;
		}
		serve_count(serve, COUNTER_CAS_HITS);
	}
	if ((request->flags & REQUEST_ADD) && present)
		return OP_STATUS_NOT_STORED;
	if ((request->flags & REQUEST_REPLACE) && !present)
		return OP_STATUS_NOT_STORED;
	return OP_STATUS_OK;
}

bool
write_meets_collection(const struct item *present, struct response *response)
{
	if (!present || serve_type_of(present) == TYPE_STRING)
		return false;
	respond(response, OP_STATUS_WRONG_TYPE);
	return true;
}

/* Returns the item if it was taken. Otherwise answers with the reason. */
static inline struct item *
check_taken(struct serve *serve, enum store_result result, struct item *item, struct response *response)
{
	switch (result) {
	case STORE_OK:
		return item;
	case STORE_TOO_LARGE:
		serve_count(serve, COUNTER_TOO_LARGE);
		respond(response, OP_STATUS_TOO_LARGE);
		return NULL;
	default:
		serve_count(serve, COUNTER_NO_MEMORY);
		respond(response, OP_STATUS_OUT_OF_MEMORY);
		return NULL;
	}
}

struct item *
write_take(struct serve *serve, const struct now *now, struct view key, uint32_t value_len,
    struct response *response)
{
	struct item *item;
	enum store_result result = shard_take(serve->shard, now, key, value_len, &item);

	return check_taken(serve, result, item, response);
}

static ON_WORKER struct item * __attribute__((noinline))
take_offer(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct offer *offer = request->offer;
	struct item *item = offer->item;

	CHECK(item && offer->shard == serve->shard && offer->value_len == request->value.len);
	item = check_taken(serve, shard_adopt(serve->shard, now, item), item, response);
	if (item)
		offer->item = NULL;
	return item;
}

struct item *
write_take_value(struct serve *serve, const struct now *now, const struct request *request, uint64_t expiry_ms,
    struct response *response)
{
	enum store_result result;
	struct item *item;

	if (request->options & REQUEST_ITEM)
		return request->item;
	if (__builtin_expect(request->flags & REQUEST_OFFERS_ITEM, 0))
		return take_offer(serve, now, request, response);
	if (expiry_ms == 0 && request->client_flags == 0)
		result = shard_take_plain(serve->shard, now, request->key, request->value.len, &item);
	else
		result = shard_take(serve->shard, now, request->key, request->value.len, &item);
	if (result == STORE_OK && request->value.len > 0)
		memcpy(item_value_room(item), request->value.data, request->value.len);
	return check_taken(serve, result, item, response);
}

void
write_publish(struct serve *serve, const struct now *now, struct item *item, uint64_t digest,
    struct response *response)
{
	const uint32_t flags = item_client_flags(item);

	/* An import can bring a hash with dates as a value, but it must get pages (serve/redis/run/hash_operation.h). */
	if (__builtin_expect(flags == DATED_HASH_FLAGS, 0) && value_is_dated_hash(flags, item_value(item))) {
		shard_give(serve->shard, item);
		respond(response, OP_STATUS_BAD_REQUEST);
	} else if (shard_publish(serve->shard, now, item, digest) == STORE_OK) {
		respond_item(response, item);
		response->number = 0;
	} else {
		serve_count(serve, COUNTER_NO_MEMORY);
		respond(response, OP_STATUS_OUT_OF_MEMORY);
	}
}

/* Few writes have a CAS value of their own. So their item is made like any other, and moved to one with room for it here. */
static ON_WORKER struct item * __attribute__((noinline, cold))
move_to_extra(struct serve *serve, const struct now *now, struct item *plain, uint64_t cas, struct response *response)
{
	struct item *item;

	if (shard_take_extra(serve->shard, now, item_key(plain), plain->value_len, cas, &item) == STORE_OK) {
		memcpy(item, plain, item_len(plain));
		item_set_client_flags(item, item_client_flags(plain));
		item_set_expiry_ms(item, item_expiry_ms(plain));
		item->mark |= ITEM_EXTRA;
	} else {
		serve_count(serve, COUNTER_NO_MEMORY);
		respond(response, OP_STATUS_OUT_OF_MEMORY);
	}
	shard_give(serve->shard, plain);
	return item;
}

struct item *
write_publish_as(struct serve *serve, const struct now *now, struct item *item, uint64_t digest, uint64_t cas, struct response *response)
{
	if (__builtin_expect(cas != 0, 0))
		item = move_to_extra(serve, now, item, cas, response);
	if (item)
		write_publish(serve, now, item, digest, response);
	return response->status == OP_STATUS_OK ? item : NULL;
}

bool
write_refusal_deletes(const struct serve *serve, const struct item *old)
{
	return old && stream_refusal_deletes(&serve->facts.facts) &&
	    !shard_is_protected(serve->shard, item_key(old), item_client_flags(old), item_expiry_ms(old));
}

static ON_WORKER const struct item *
forget(struct serve *serve, const struct now *now, struct view key, uint64_t digest)
{
	struct item *item = shard_find(serve->shard, now, key, digest);

	if (!write_refusal_deletes(serve, item))
		return NULL;
	shard_remove(serve->shard, item, digest);
	return item;
}

void
write_forget(struct serve *serve, const struct now *now, struct view key, uint64_t digest)
{
	const struct item *before = forget(serve, now, key, digest);

	if (before && serve->keyspace.flags != 0)
		keyspace_after(serve, now, &(struct request){ .op = OP_DELETE, .key = key, .digest = digest }, before,
		    OP_STATUS_OK);
}

void
write_replicate_miss(struct serve *serve, const struct now *now, struct view key, uint64_t digest, uint64_t written,
    struct response *response)
{
	if (shard_written(serve->shard) != written || shard_find(serve->shard, now, key, digest))
		return;
	if (!shard_remove_absent(serve->shard, key, digest))
		respond(response, OP_STATUS_BUSY_WRITE_BACKLOG);
}

void
write_value(struct serve *serve, const struct now *now, const struct request *request, uint64_t expiry_ms,
    struct response *response)
{
	struct item *item = write_take_value(serve, now, request, expiry_ms, response);

	if (item) {
		if (__builtin_expect(request->client_flags != 0, 0))
			blocked_before_store(serve, now, request);
		item_set_client_flags(item, request->client_flags);
		item_set_expiry_ms(item, expiry_ms);
		write_publish_as(serve, now, item, request->digest, request_new_cas(request), response);
	}
	if (response->status != OP_STATUS_OK)
		forget(serve, now, request->key, request->digest);
}

static ON_WORKER struct item *
find(struct serve *serve, const struct now *now, const struct request *request)
{
	return shard_find(serve->shard, now, request->key, request->digest);
}

/* The rest of its command is run if the key is as it was when somebody looked. */
static ON_WORKER void
guard(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct item *item = find(serve, now, request);
	bool same = request->options & REQUEST_COMPARE ? item && view_equal(item_value(item), request->value) :
	    request->version == (item ? item->version : 0);

	if (same && item && (request->flags & REQUEST_ADD))
		respond(response, item_claim(item) ? OP_STATUS_OK : OP_STATUS_NOT_STORED);
	else if (!(request->options & REQUEST_COMPARE) || !write_meets_collection(item, response))
		respond(response, same ? OP_STATUS_OK : OP_STATUS_CHANGED);
}

static ON_WORKER void
set(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	if ((request->options & REQUEST_STALE) && write_meta_set_stale(serve, now, request, response))
		return;
	serve_count(serve, COUNTER_CMD_SET);
	if (request->flags & (REQUEST_ADD | REQUEST_REPLACE | REQUEST_CAS)) {
		enum op_status status = write_allowed(serve, request, find(serve, now, request));

		if (status != OP_STATUS_OK) {
			if (request->options & REQUEST_ITEM)
				shard_give(serve->shard, request->item);
			respond(response, status);
			return;
		}
	}
	write_value(serve, now, request, request->expiry_ms, response);
}

static ON_WORKER void
delete(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct item *item = find(serve, now, request);

	serve_count(serve, COUNTER_CMD_DELETE);
	if (!item) {
		serve_count(serve, COUNTER_DELETE_MISSES);
		respond(response, OP_STATUS_NOT_FOUND);
	} else if ((request->flags & REQUEST_CAS) && !item_is_known_as(item, request->version)) {
		respond(response, OP_STATUS_EXISTS);
	} else if (request->options & REQUEST_EMPTY) {
		write_meta_empty(serve, now, request, response);
	} else if (request->options & REQUEST_STALE) {
		write_meta_mark_stale(serve, now, request, item, response);
	} else {
		serve_count(serve, COUNTER_DELETE_HITS);
		shard_remove(serve->shard, item, request->digest);
		respond(response, OP_STATUS_OK);
	}
}

struct item *
write_take_like(struct serve *serve, const struct now *now, const struct item *old, uint32_t value_len,
    struct response *response)
{
	struct item *item = write_take(serve, now, item_key(old), value_len, response);

	if (item) {
		item_set_client_flags(item, item_client_flags(old));
		item_set_expiry_ms(item, item_expiry_ms(old));
	}
	return item;
}

void
write_touch(struct serve *serve, const struct now *now, const struct request *request, struct item *old,
    uint64_t expiry_ms, struct response *response)
{
	struct item *item;

	if (item_expiry_ms(old) == expiry_ms) {
		item_read(old);
		respond_item(response, old);
		response->number = 0;
		item = old;
	} else {
		item = write_take_like(serve, now, old, old->value_len, response);
		if (!item)
			return;
		item_set_expiry_ms(item, expiry_ms);
		item_keep_state(item, old, ITEM_STATES, ITEM_FETCHED); /* a touch is a read, says memcached */
		memcpy(item_value_room(item), item_value(old).data, old->value_len);
		item = write_publish_as(serve, now, item, request->digest, item_own_cas(old), response);
	}
	if (!item)
		return;
	serve_count(serve, COUNTER_TOUCH_HITS);
	read_for_memcached(now, request, item, response);
	if (request->op == OP_GAT) {
		item_read(item);
		response->value = item_value(item);
	}
}

static ON_WORKER void
touch(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct item *old = find(serve, now, request);

	serve_count(serve, COUNTER_CMD_TOUCH);
	if (!old) {
		serve_count(serve, COUNTER_TOUCH_MISSES);
		respond(response, OP_STATUS_NOT_FOUND);
		return;
	}
	write_touch(serve, now, request, old, request->expiry_ms, response);
}

/* INCR or DECR of a missing key that is to be created. */
static ON_WORKER void
create_number(struct serve *serve, const struct now *now, const struct request *request,
    struct response *response)
{
	char text[DECIMAL_LEN_MAX];
	uint32_t len = decimal_compose(request->initial, text);
	struct item *item = write_take(serve, now, request->key, len, response);

	if (!item)
		return;
	item_set_client_flags(item, 0);
	item_set_expiry_ms(item, request->expiry_ms);
	memcpy(item_value_room(item), text, len);
	write_publish_as(serve, now, item, request->digest, request_new_cas(request), response);
	response->number = request->initial;
}

/* memcached's arithmetic: INCR wraps at 2^64, DECR stops at 0. */
static uint64_t
counted(const struct request *request, uint64_t number)
{
	if (request->op == OP_INCR)
		return number + request->delta;
	return number > request->delta ? number - request->delta : 0;
}

static ON_WORKER void
put_number(struct serve *serve, const struct now *now, const struct request *request,
    const struct item *old, uint64_t number, struct response *response)
{
	char text[DECIMAL_LEN_MAX];
	uint32_t len = decimal_compose(number, text), room = len;
	struct item *item;

	if ((request->flags & REQUEST_KEEP_WIDTH) && room < old->value_len)
		room = old->value_len;
	item = write_take_like(serve, now, old, room, response);
	if (!item)
		return;
	if (room == old->value_len) /* memcached writes over the old number then */
		item_keep_state(item, old, ITEM_STATES, 0);
	if (request->options & REQUEST_RENEW)
		item_set_expiry_ms(item, request->handle);
	memcpy(item_value_room(item), text, len);
	memset(item_value_room(item) + len, ' ', room - len);
	write_publish_as(serve, now, item, request->digest, request_new_cas(request), response);
	response->number = number;
	response->state = 0;
}

static ON_WORKER void
count(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct item *old = find(serve, now, request);
	bool up = request->op == OP_INCR;
	uint64_t number;

	if (!old) {
		serve_count(serve, up ? COUNTER_INCR_MISSES : COUNTER_DECR_MISSES);
		if (request->flags & REQUEST_CREATE)
			create_number(serve, now, request, response);
		else
			respond(response, OP_STATUS_NOT_FOUND);
	} else if ((request->flags & REQUEST_CAS) && !item_is_known_as(old, request->version) && old->value_len > 0) {
		respond(response, OP_STATUS_EXISTS);
	} else if (!decimal_parse(item_value(old), &number)) {
		respond(response, OP_STATUS_NOT_A_NUMBER);
	} else {
		serve_count(serve, up ? COUNTER_INCR_HITS : COUNTER_DECR_HITS);
		put_number(serve, now, request, old, counted(request, number), response);
	}
}

static ON_WORKER void
join(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct item *old = find(serve, now, request), *item;
	struct view added = request->value;
	bool append = request->op == OP_APPEND;

	serve_count(serve, COUNTER_CMD_SET);
	if (!old && (request->options & REQUEST_CREATE_EMPTY)) {
		write_value(serve, now, request, request->expiry_ms, response);
		return;
	}
	if (!old || serve_type_of(old) != TYPE_STRING) {
		respond(response, OP_STATUS_NOT_STORED);
		return;
	}
	if ((request->flags & REQUEST_CAS) && !item_is_known_as(old, request->version)) {
		respond(response, OP_STATUS_EXISTS);
		return;
	}
	if (item_is_string_head(old)) { /* see redis/run/string_operation.h */
		respond(response, OP_STATUS_TOO_LARGE);
		return;
	}
	item = write_take_like(serve, now, old, old->value_len + added.len, response);
	if (!item)
		return;
	memcpy(item_value_room(item) + (append ? 0 : added.len), item_value(old).data, old->value_len);
	if (added.len > 0)
		memcpy(item_value_room(item) + (append ? old->value_len : 0), added.data, added.len);
	write_publish_as(serve, now, item, request->digest, request_new_cas(request), response);
}

static ON_WORKER void
dispatch(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	switch (request->op) {
	case OP_SET:
		if (request->options & WRITE_SET_OLD)
			write_set_old(serve, now, request, response);
		else
			set(serve, now, request, response);
		break;
	case OP_DELETE:
		if (request->options & WRITE_DELETE_OLD)
			write_delete_old(serve, now, request, response);
		else
			delete(serve, now, request, response);
		break;
	case OP_TOUCH:
	case OP_GAT:
		if (request->flags & REQUEST_STATE) {
			write_meta_get(serve, now, request, response);
			break;
		}
		if (request->options & WRITE_TOUCH_IF) {
			write_touch_if(serve, now, request, response);
			break;
		}
		touch(serve, now, request, response);
		break;
	case OP_INCR:
	case OP_DECR:
		if (request->options & REQUEST_SIGNED)
			write_signed(serve, now, request, response);
		else if (request->options & REQUEST_FLOAT)
			write_float(serve, now, request, response);
		else
			count(serve, now, request, response);
		break;
	case OP_SETRANGE:
		write_range(serve, now, request, response);
		break;
	case OP_GUARD:
		guard(serve, now, request, response);
		break;
	case OP_COMMAND:
	case OP_HSET:
	case OP_HDEL:
	case OP_HINCR:
		command_execute(serve, now, request, response);
		break;
	case OP_APPEND:
	case OP_PREPEND:
		join(serve, now, request, response);
		break;
	default:
		CHECK(!"a write that nobody wrote the code for");
	}
}

static ON_WORKER void __attribute__((noinline))
dispatch_with_events(struct serve *serve, const struct now *now, const struct request *request,
    struct response *response)
{
	const struct item *before = keyspace_before(serve, now, request);

	dispatch(serve, now, request, response);
	keyspace_after(serve, now, request, before, response->status);
}

void
write_execute(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	if (__builtin_expect(serve->keyspace.flags != 0, 0) && !op_writes_in_attempt(request->op))
		dispatch_with_events(serve, now, request, response);
	else
		dispatch(serve, now, request, response);
}

void __attribute__((noinline))
write_execute_staged(struct serve *serve, const struct now *now, const struct request *request,
    struct response *response)
{
	uint64_t written = shard_written(serve->shard);

	write_execute(serve, now, request, response);
	if (op_writes_in_attempt(request->op))
		return; /* each of its writes has come through here */
	if (request->op == OP_GUARD && level_is_frozen(serve, request->slot))
		return; /* a staged removal would cost the slot its eligible replicas, even if the writes are refused */
	if (__builtin_expect(response->status == OP_STATUS_EXISTS, 0) && (request->flags & REQUEST_CAS))
		replica_mend_version(serve, now, request, response);
	if (request->op == OP_DELETE || !MUTATED(&serve->config, MISS_NOT_REPLICATED))
		write_replicate_miss(serve, now, request->key, request->digest, written, response);
}
