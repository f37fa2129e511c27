/* hash.c - HINCRBYFLOAT. Most commands on hashes have operations of their own (proto/resp/hash.c). */
#include <math.h>

#include "serve/floats.h"
#include "serve/redis/run/reply.h"

static long double
parse_number(struct call *call, struct view text, const char *error)
{
	long double number;

	if (workspace_charge(&call->space, (uint64_t)float_work(text)) && float_parse(text, &number))
		return number;
	call_fail(call, error);
	return 0;
}

static ON_WORKER void
set_field(struct call *call, struct view name, struct view value)
{
	const uint32_t len = hash_string_size(name) + hash_string_size(value);
	uint8_t *field = workspace_take(&call->space, len, 1);

	if (!field)
		return;
	hash_put_string(hash_put_string(field, name), value);
	if (len > VALUE_LEN_MAX ||
	    call_write(call, 1, (struct request){ .op = OP_HSET, .value = view_of(field, len) }) != OP_STATUS_OK)
		call_refuse(call, RESP_REPLY_HASH_TOO_LARGE);
}

static ON_WORKER bool
find_field(struct call *call, struct view name, struct view *value)
{
	const struct found hash = call_find_typed(call, 1, TYPE_HASH);
	struct paged *paged = hash.is_paged ? paged_open(&call->space, TYPE_HASH, &hash.head) : NULL;
	struct paged_element field;

	if (!paged)
		return workspace_charge(&call->space, hash.value.len) && hash_find(hash.value, name, value);
	if (!paged_find(paged, name, &field))
		return false;
	*value = field.value;
	return true;
}

void
handle_hincrbyfloat(struct call *call)
{
	long double sum = parse_number(call, call->args[3], resp_reply_text(RESP_REPLY_NOT_FLOAT));
	struct view value;
	char text[FLOAT_LEN_MAX];

	if (isinf(sum))
		call_fail(call, "-ERR value is NaN or Infinity");
	if (find_field(call, call->args[2], &value))
		sum += parse_number(call, value, "-ERR hash value is not a float");
	if (!isfinite(sum))
		call_refuse(call, RESP_REPLY_NOT_FINITE);
	if (call_has_failed(call))
		return;
	value = view_of(text, float_compose(sum, text));
	workspace_charge(&call->space, (uint64_t)float_work(value));
	set_field(call, call->args[2], value);
	reply_bulk(call, value);
}
