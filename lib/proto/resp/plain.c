#include "proto/resp/plain.h"

#include "proto/part.h"
#include "proto/resp/access/permit.h"
#include "proto/resp/delegate/delegation.h"
#include "proto/resp/insight/account.h"

/* "*2 $3 GET $" with its line ends. The shortest command has a key of one byte behind that. */
enum { HEAD_LEN = 14, COMMAND_LEN_MIN = HEAD_LEN + 6, DIGITS_MAX = 4 };

/* What a bulk string adds to a value that is copied. */
enum { BULK_OVERHEAD = 1 + DIGITS_MAX + 2 + 2 };

_Static_assert(OUTQ_PIN_MIN <= 10000, "the length of a value that is copied has four digits at most");

/* --- commands --------------------------------------------------------------------------------- */

static inline bool
is_at_rest(const struct stream_pass *pass, const struct resp_state *state)
{
	const struct resp_memory *memory = state->memory;

	if (state->mode != RESP_MODE_KNOWN || state->skip_bytes > 0 || state->skip_args > 0 || state->mark.arg > 0 ||
	    pass->body_done || (pass->facts->ring && pass->facts->redirect) || pass->facts->meter.pause != PAUSE_NONE)
		return false;
	return !memory || (!memory->text.bytes && !memory->spent.bytes && !memory->expanded.bytes &&
	    !memory->text_is_queue && memory->long_left == 0 && !memory->oversized && !memory->parts &&
	    memory->gather.verb == RESP_NONE);
}

/* `at` follows the '$' of an argument. Returns its end, or NULL if it is empty, cut or longer than a key may be. */
static inline const uint8_t *
read_argument(const uint8_t *at, const uint8_t *end, struct view *argument)
{
	uint32_t len, digits = 1;

	if (end - at < DIGITS_MAX + 1 || *at < '1' || *at > '9')
		return NULL;
	for (len = *at - '0'; digits < DIGITS_MAX && at[digits] >= '0' && at[digits] <= '9'; digits++)
		len = len * 10 + (at[digits] - '0');
	if (at[digits] != '\r' || len > RESP_KEY_LEN_MAX || (size_t)(end - at) < digits + 2 + len + 2)
		return NULL;
	*argument = view_of(at + digits + 2, len);
	return argument->data + len + 2;
}

/* A key that may be reserved is left to the general parser, which refuses it. */
static inline const uint8_t *
read_key(const uint8_t *at, const uint8_t *end, struct view *key)
{
	at = read_argument(at, end, key);
	return at && key->data[0] != DATABASE_MARK_FIRST ? at : NULL;
}

/* `name` has the command's name in lower case, and the line end behind it. */
static inline bool
begins_with(const uint8_t *at, const char *count, const char *name)
{
	const uint32_t lower_case = 0x202020;

	return load_le64(at) == load_le64(count) && (load_le32(at + 8) | lower_case) == load_le32(name) &&
	    at[HEAD_LEN - 1] == '$';
}

/* Returns the command's end, or NULL if it is no plain one or not whole. */
static inline const uint8_t *
read_command(const uint8_t *at, const uint8_t *end, uint32_t read_flags, struct request *request)
{
	struct view key, value;

	if (end - at < COMMAND_LEN_MIN)
		return NULL;
	if (begins_with(at, "*2\r\n$3\r\n", "get\r")) {
		at = read_key(at + HEAD_LEN, end, &key);
		if (at)
			*request = (struct request){ .key = key, .flags = read_flags, .op = OP_GET, .verb = RESP_GET };
		return at;
	}
	if (!begins_with(at, "*3\r\n$3\r\n", "set\r"))
		return NULL;
	at = read_key(at + HEAD_LEN, end, &key);
	at = at && at < end && *at == '$' ? read_argument(at + 1, end, &value) : NULL;
	if (at)
		*request = (struct request){ .key = key, .value = value, .op = OP_SET, .verb = RESP_SET };
	return at;
}

bool
resp_plain_parse(struct stream_pass *pass)
{
	const uint8_t *at = pass->input.data, *end, *next;
	uint32_t count = 0, flags;

	if (pass->input.len == 0 || !is_at_rest(pass, resp_state(pass->state)))
		return false;
	end = at + pass->input.len;
	flags = resp_plain_read_flags(resp_state(pass->state));
	for (; count < FRAME_OPS_MAX && (next = read_command(at, end, flags, &pass->requests[count])); at = next)
		pass->requests[count++].text_at = (uint32_t)(at - pass->input.data);
	pass->count = count;
	if (__builtin_expect(pass->facts->acl != NULL, 0) && !resp_permits_plain(pass)) {
		pass->count = 0;
		return false;
	}
	pass->consumed = (uint32_t)(at - pass->input.data);
	return at == end;
}

/* --- replies ---------------------------------------------------------------------------------- */

static inline uint8_t *
take_room(struct resp_out *out, uint32_t len)
{
	if (len > RESP_OUT_SIZE - out->used)
		resp_flush(out);
	return out->bytes + out->used;
}

static inline void
put_value(struct resp_out *out, struct view value)
{
	uint8_t *at = take_room(out, value.len + BULK_OVERHEAD);

	*at++ = '$';
	if (value.len >= 1000)
		*at++ = (uint8_t)('0' + value.len / 1000);
	if (value.len >= 100)
		*at++ = (uint8_t)('0' + value.len / 100 % 10);
	if (value.len >= 10)
		*at++ = (uint8_t)('0' + value.len / 10 % 10);
	*at++ = (uint8_t)('0' + value.len % 10);
	store_be16(at, '\r' << 8 | '\n');
	store_be16(at + 2 + value.len, '\r' << 8 | '\n');
	out->used = (uint32_t)(at + 4 + value.len - out->bytes);
	memcpy(at + 2, value.data, value.len);
}

static inline void
put_bytes(struct resp_out *out, const void *bytes, uint32_t len)
{
	memcpy(take_room(out, len), bytes, len);
	out->used += len;
}

/* A handler has composed its reply itself. In a cluster, WAIT needs a note of a write. */
static bool __attribute__((noinline))
compose_other(struct resp_compose *c, const struct request *request, const struct response *response)
{
	const struct insight_meter *meter = &c->reply->facts->meter;
	const uint64_t ns = meter->share_ns + response->version;

	if (request->local == RESP_REPLY_QUEUED && request->op == OP_NONE && !c->reply->facts->ring) {
		put_bytes(&c->out, "+QUEUED\r\n", 9);
		return true;
	}
	if (request->local != RESP_REPLY_SINGLE || response->status != OP_STATUS_OK || response_has_parts(response) ||
	    response->value.len - 1 >= OUTQ_PIN_MIN - 1 || (c->reply->facts->ring && request->op != OP_QUERY) ||
	    (resp_command(request->verb)->flags & (RESP_FLAG_HANDLED | RESP_FLAG_BLOCKING)) != RESP_FLAG_HANDLED ||
	    response->value.data[0] == '-' || /* it may name a limit (refusal.h) */
	    (request->op != OP_QUERY && delegation_of(request).feeds_waiters) || ns >= meter->notable_ns)
		return false;
	put_bytes(&c->out, response->value.data, response->value.len);
	resp_count_call(c, request->verb, ns);
	return true;
}

bool
resp_plain_compose(struct resp_compose *c, uint32_t i)
{
	const struct request *request = &c->reply->requests[i];
	const struct response *response = &c->reply->responses[i];
	const struct resp_memory *memory = c->state->memory;
	const struct insight_meter *meter = &c->reply->facts->meter;

	if ((request->text_at & RESP_IN_TEXT) || (c->state->shown & ~RESP_SHOWN_3) ||
	    (memory && (memory->owed > 0 || memory->unfinished)))
		return false;
	if (request->local != RESP_REPLY_COMPOSED)
		return compose_other(c, request, response);
	if (meter->share_ns >= meter->notable_ns)
		return false;
	if (response->status != OP_STATUS_OK) {
		if (response->status != OP_STATUS_NOT_FOUND || request->verb != RESP_GET)
			return false;
		resp_count_call(c, RESP_GET, meter->share_ns);
		resp_null(c);
		return true;
	}
	if (request->verb == RESP_GET && response->value.len - 1 < OUTQ_PIN_MIN - 1 && response->client_flags == 0) {
		resp_count_call(c, RESP_GET, meter->share_ns);
		put_value(&c->out, response->value);
		return true;
	}
	/* A SET with IFEQ begins with another operation. In a cluster, WAIT needs a note of the write. */
	if (request->verb != RESP_SET || request->op != OP_SET || (request->options & REQUEST_OLD) ||
	    c->reply->facts->ring)
		return false;
	resp_count_call(c, RESP_SET, meter->share_ns);
	put_bytes(&c->out, "+OK\r\n", 5);
	return true;
}
