/*
 * hash.c - commands that set the fields of a hash. See also hash_read.c, members.c, random.c and hash_expiry.c.
 *
 * Encodings: a small hash is one value of names and values in RESP's own form (collection/hash.h). A large one is a
 *   tree by name (collection/paged.h).
 */
#include <math.h>

#include "serve/decimal.h"
#include "serve/floats.h"
#include "serve/redis/run/reply.h"

/* HSET, HMSET, HSETNX key field value [field value ...] */
void
handle_hset(struct call *call)
{
	struct collection *hash;
	struct element present;
	int64_t added = 0;

	if (call->count % 2 != 0)
		call_fail(call, call->verb == RESP_HMSET ? "-ERR wrong number of arguments for 'hmset' command" :
		    "-ERR wrong number of arguments for 'hset' command");
	hash = call_open_members(call, 1, TYPE_HASH);
	for (uint32_t i = 2; i + 1 < call->count; i += 2) {
		if (call->verb == RESP_HSETNX && collection_find_field(hash, call->args[i], &present))
			continue;
		if (collection_put_field(hash, call->args[i], call->args[i + 1]))
			added++;
		else
			collection_set_expiry(hash, call->args[i], 0);
	}
	if (call->verb == RESP_HMSET)
		reply_ok(call);
	else
		reply_integer(call, added);
}

/* No number is as long as a value with overflow pages, except where pages are tiny. */
static struct view
number_text(const struct element *value)
{
	CHECK(value->member.data || value->member.len == 0 || value->overflow); /* its bytes are somewhere */
	if (element_overflow(value) && value->member.len > PAGED_ELEMENT_MAX / 2)
		return view_text("");
	return element_bytes(value);
}

/* HINCRBY key field increment */
void
handle_hincrby(struct call *call)
{
	const int64_t increment = call_integer(call, 3);
	struct collection *hash = call_open_members(call, 1, TYPE_HASH);
	char *text = workspace_take(&call->space, DECIMAL_LEN_MAX + 1, 1);
	struct element value;
	int64_t sum = 0;

	if (collection_find_field(hash, call->args[2], &value) && !decimal_parse_signed(number_text(&value), &sum))
		call_refuse(call, RESP_REPLY_FIELD_NOT_INTEGER);
	if (__builtin_add_overflow(sum, increment, &sum))
		call_refuse(call, RESP_REPLY_OVERFLOW);
	if (text)
		collection_put_field(hash, call->args[2], view_of(text, decimal_compose_signed(sum, text)));
	reply_integer(call, sum);
}

static long double
parse_float(struct call *call, struct view text, const char *error)
{
	long double number;

	if (workspace_charge(&call->space, (uint64_t)float_work(text)) && float_parse(text, &number))
		return number;
	call_fail(call, error);
	return 0;
}

/* HINCRBYFLOAT key field increment */
void
handle_hincrbyfloat(struct call *call)
{
	long double sum = parse_float(call, call->args[3], resp_reply_text(RESP_REPLY_NOT_FLOAT));
	struct collection *hash;
	struct element old;
	struct view value;
	char *text;

	if (isinf(sum))
		call_fail(call, "-ERR value is NaN or Infinity");
	hash = call_open_members(call, 1, TYPE_HASH);
	if (collection_find_field(hash, call->args[2], &old))
		sum = float_add(sum, parse_float(call, number_text(&old), "-ERR hash value is not a float"));
	if (!isfinite(sum))
		call_refuse(call, RESP_REPLY_NOT_FINITE);
	text = workspace_take(&call->space, FLOAT_LEN_MAX, 1);
	if (!text)
		return;
	value = view_of(text, float_compose(sum, text));
	workspace_charge(&call->space, (uint64_t)float_work(value));
	collection_put_field(hash, call->args[2], value);
	reply_bulk(call, value);
}
