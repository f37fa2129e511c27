/* write_text.c - writes whose value is a text that Redis gives a meaning: signed and decimal numbers, parts of a value. */
#include <math.h>

#include "serve/write_text.h"

#include "serve/decimal.h"
#include "serve/floats.h"
#include "serve/write.h"

/* A value like the present one's, or a first one. */
static ON_WORKER struct item *
take_text(struct serve *serve, const struct now *now, const struct request *request, const struct item *old,
    uint32_t len, struct response *response)
{
	struct item *item = write_take(serve, now, request->key, len, response);

	if (item) {
		item_set_client_flags(item, old ? item_client_flags(old) : 0);
		item_set_expiry_ms(item, old ? item_expiry_ms(old) : 0);
	}
	return item;
}

static ON_WORKER void
put_text(struct serve *serve, const struct now *now, const struct request *request, const struct item *old,
    bool renew, const char *text, uint32_t len, struct response *response)
{
	struct item *item = take_text(serve, now, request, old, len, response);

	if (!item)
		return;
	if (renew)
		item_set_expiry_ms(item, request->expiry_ms);
	memcpy(item_value_room(item), text, len);
	write_publish(serve, now, item, request->digest, response);
	if (response->status == OP_STATUS_OK)
		response->value = item_value(item);
}

/* Whether a counter begins its time with this sum. */
static bool
renews(const struct request *request, const struct item *old, int64_t sum)
{
	if (request->expiry_ms == 0)
		return false;
	if (request->options & REQUEST_TTL_NONE)
		return !old || item_expiry_ms(old) == 0;
	return !(request->options & REQUEST_FIRST) || sum == (int64_t)request->delta;
}

void
write_signed(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct item *old = shard_find(serve->shard, now, request->key, request->digest);
	char text[DECIMAL_LEN_MAX + 1];
	int64_t number = 0, sum;

	serve_count(serve, old ? COUNTER_INCR_HITS : COUNTER_INCR_MISSES);
	if (!old && (request->flags & REQUEST_REPLACE)) {
		respond(response, OP_STATUS_NOT_FOUND);
		return;
	}
	if (old && (request->options & REQUEST_ANEW) && item_expiry_ms(old) == 0)
		old = NULL;
	if (write_meets_collection(old, response))
		return;
	if (old && !decimal_parse_signed(item_value(old), &number)) {
		respond(response, OP_STATUS_NOT_A_NUMBER);
		return;
	}
	if (__builtin_add_overflow(number, (int64_t)request->delta, &sum)) {
		respond(response, OP_STATUS_BAD_RANGE);
		return;
	}
	put_text(serve, now, request, old, renews(request, old, sum), text, decimal_compose_signed(sum, text), response);
	response->number = (uint64_t)sum;
}

/* --- INCRBYFLOAT -------------------------------------------------------------------- */

void
write_float(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct item *old = shard_find(serve->shard, now, request->key, request->digest);
	long double number = 0, delta;
	char text[FLOAT_LEN_MAX];

	serve_count(serve, old ? COUNTER_INCR_HITS : COUNTER_INCR_MISSES);
	if (write_meets_collection(old, response))
		return;
	if ((old && !float_parse(item_value(old), &number)) || !float_parse(request->value, &delta)) {
		respond(response, OP_STATUS_NOT_A_NUMBER);
		return;
	}
	number = float_add(number, delta);
	if (isnan(number) || isinf(number))
		respond(response, OP_STATUS_BAD_RANGE);
	else
		put_text(serve, now, request, old, false, text, float_compose(number, text), response);
}

/* --- SETRANGE ----------------------------------------------------------------------- */

void
write_range(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct item *old = shard_find(serve->shard, now, request->key, request->digest), *item;
	struct view value = request->value, before = old ? item_value(old) : view_of(NULL, 0);
	uint64_t end = (uint64_t)request->offset + value.len;
	uint32_t len = end > before.len ? (uint32_t)end : before.len;
	uint8_t *room;

	serve_count(serve, COUNTER_CMD_SET);
	if (write_meets_collection(old, response))
		return;
	if (end > VALUE_LEN_MAX || (old && item_is_string_head(old))) { /* redis/run/string_operation.h */
		respond(response, OP_STATUS_TOO_LARGE);
		return;
	}
	item = take_text(serve, now, request, old, len, response);
	if (!item)
		return;
	room = item_value_room(item);
	if (before.len > 0)
		memcpy(room, before.data, before.len);
	if (request->offset > before.len)
		memset(room + before.len, 0, request->offset - before.len);
	if (value.len > 0)
		memcpy(room + request->offset, value.data, value.len);
	write_publish(serve, now, item, request->digest, response);
}

/* --- conditions --------------------------------------------------------------------- */

/* Why a SET is not done. */
static enum op_status
set_objection(const struct request *request, const struct item *old)
{
	if ((request->options & (REQUEST_OLD | REQUEST_COMPARE)) && old && serve_type_of(old) != TYPE_STRING)
		return OP_STATUS_WRONG_TYPE;
	if ((request->flags & REQUEST_ADD) && old)
		return OP_STATUS_NOT_STORED;
	if ((request->flags & REQUEST_REPLACE) && !old)
		return OP_STATUS_NOT_STORED;
	if ((request->options & REQUEST_COMPARE) && old && !view_equal(item_value(old), request->value))
		return OP_STATUS_EXISTS;
	return OP_STATUS_OK;
}

/* With OLD the answer is about what was there: has_item tells whether there was something. */
static void
respond_old(struct response *response, const struct item *old, enum op_status status)
{
	if (old) {
		respond_item(response, old);
		response->value = item_value(old);
	} else {
		respond(response, OP_STATUS_OK);
	}
	response->status = (uint8_t)status;
}

void
write_set_old(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct item *old = shard_find(serve->shard, now, request->key, request->digest);
	enum op_status status = set_objection(request, old);

	serve_count(serve, COUNTER_CMD_SET);
	if (status == OP_STATUS_OK) {
		write_value(serve, now, request,
		    (request->options & REQUEST_KEEP_TTL) && old ? item_expiry_ms(old) : request->expiry_ms, response);
		status = response->status;
	} else {
		if (request->options & REQUEST_ITEM)
			shard_give(serve->shard, request->item);
		respond(response, status);
	}
	if ((request->options & REQUEST_OLD) && (status == OP_STATUS_OK || status == OP_STATUS_NOT_STORED))
		respond_old(response, old, status);
}

void
write_delete_old(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct item *old = shard_find(serve->shard, now, request->key, request->digest);

	serve_count(serve, COUNTER_CMD_DELETE);
	if (write_meets_collection(old, response))
		return;
	if (!old) {
		serve_count(serve, COUNTER_DELETE_MISSES);
		respond(response, OP_STATUS_NOT_FOUND);
	} else if ((request->options & REQUEST_COMPARE) && !view_equal(item_value(old), request->value)) {
		respond(response, OP_STATUS_EXISTS);
	} else {
		serve_count(serve, COUNTER_DELETE_HITS);
		respond(response, OP_STATUS_OK);
		if (request->options & REQUEST_OLD)
			respond_old(response, old, OP_STATUS_OK);
		shard_remove(serve->shard, old, request->digest);
	}
}

/* Whether the present expiry allows the new one; 0 is none. GT and LT take none for the latest, as Redis does. */
static bool
ttl_allows(uint32_t options, uint64_t present, uint64_t expiry)
{
	if ((options & REQUEST_TTL_NONE) && present != 0)
		return false;
	if ((options & REQUEST_TTL_SOME) && present == 0)
		return false;
	if ((options & REQUEST_TTL_LATER) && (present == 0 || expiry <= present))
		return false;
	return !(options & REQUEST_TTL_EARLIER) || present == 0 || expiry < present;
}

/* The present expiry, moved by so many milliseconds. */
static uint64_t
extended(uint64_t present, int64_t more_ms)
{
	int64_t sum;

	return expiry_at(__builtin_add_overflow((int64_t)present, more_ms, &sum) ? INT64_MAX : sum);
}

void
write_touch_if(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct item *old = shard_find(serve->shard, now, request->key, request->digest);
	uint64_t present = old ? item_expiry_ms(old) : 0, expiry = request->expiry_ms;

	serve_count(serve, COUNTER_CMD_TOUCH);
	if ((request->op == OP_GAT || (request->options & REQUEST_COMPARE)) && write_meets_collection(old, response))
		return;
	if (request->options & REQUEST_TTL_ADD)
		expiry = extended(present, (int64_t)expiry);
	if (!old) {
		serve_count(serve, COUNTER_TOUCH_MISSES);
		respond(response, OP_STATUS_NOT_FOUND);
	} else if ((request->options & REQUEST_COMPARE) && !view_equal(item_value(old), request->value)) {
		respond(response, OP_STATUS_EXISTS);
	} else if (!ttl_allows(request->options, present, expiry)) {
		respond(response, OP_STATUS_NOT_STORED);
	} else if (expiry != 0 && (int64_t)expiry <= (int64_t)now->wall_ms) {
		serve_count(serve, COUNTER_TOUCH_HITS);
		respond_old(response, old, OP_STATUS_OK);
		shard_remove(serve->shard, old, request->digest);
	} else {
		write_touch(serve, now, request, old, expiry, response);
	}
}
