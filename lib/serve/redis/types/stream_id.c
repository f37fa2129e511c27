/* stream_id.c - the ids of stream entries as arguments. */
#include "serve/redis/types/stream.h"

enum { ID_TEXT_MAX = 127, WORK_PER_ID = 48 };

static const char invalid_id[] = "-ERR Invalid stream ID specified as stream command argument";

/* Like Redis, this accepts leading blanks, a plus sign and leading zeros. */
static bool
parse_part(struct view text, uint64_t *number)
{
	uint32_t at = 0;

	while (at < text.len && (text.data[at] == ' ' || (text.data[at] >= '\t' && text.data[at] <= '\r')))
		at++;
	at += at < text.len && text.data[at] == '+';
	*number = 0;
	if (at == text.len)
		return false;
	for (; at < text.len; at++)
		if (text.data[at] < '0' || text.data[at] > '9' || __builtin_mul_overflow(*number, 10, number) ||
		    __builtin_add_overflow(*number, text.data[at] - '0', number))
			return false;
	return true;
}

bool
stream_parse_id(struct view text, uint64_t sequence, struct xid *id)
{
	const uint8_t *dash = text.len - 1 < ID_TEXT_MAX ? memchr(text.data, '-', text.len) : NULL;
	const uint32_t len = dash ? (uint32_t)(dash - text.data) : text.len;

	*id = (struct xid){ 0, sequence };
	return text.len <= ID_TEXT_MAX && parse_part(view_of(text.data, len), &id->ms) &&
	    (!dash || parse_part(view_after(text, len + 1), &id->sequence));
}

struct xid
stream_id_at(struct call *call, uint32_t arg)
{
	struct xid id;

	if (!stream_parse_id(call->args[arg], 0, &id))
		call_fail(call, invalid_id);
	return id;
}

/* `sequence` is that of an id without one. Returns whether the id is to be left out. */
static bool
parse_end(struct call *call, uint32_t arg, uint64_t sequence, struct xid *id)
{
	const struct view text = call->args[arg];
	const bool is_open = text.len > 1 && text.data[0] == '(';

	if (stream_is_sign(call, arg, '-') || stream_is_sign(call, arg, '+'))
		*id = text.data[0] == '-' ? XID_MIN : XID_MAX;
	else if (!stream_parse_id(view_after(text, is_open), sequence, id))
		call_fail(call, invalid_id);
	return is_open;
}

struct xid
stream_start_at(struct call *call, uint32_t arg)
{
	struct xid id;

	if (!parse_end(call, arg, 0, &id))
		return id;
	if (xid_equal(id, XID_MAX))
		call_fail(call, "-ERR invalid start ID for the interval");
	return xid_next(id);
}

struct xid
stream_end_at(struct call *call, uint32_t arg)
{
	struct xid id;

	if (!parse_end(call, arg, UINT64_MAX, &id))
		return id;
	if (xid_equal(id, XID_MIN))
		call_fail(call, "-ERR invalid end ID for the interval");
	return xid_previous(id);
}

struct xid *
stream_ids_at(struct call *call, uint32_t first, uint32_t end)
{
	struct xid *ids = workspace_take(&call->space, end - first, sizeof *ids);

	for (uint32_t i = first; i < end && workspace_charge(&call->space, WORK_PER_ID); i++)
		ids[i - first] = stream_id_at(call, i);
	return call_has_failed(call) ? NULL : ids;
}
