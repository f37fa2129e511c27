/* reply.c - pieces of replies: types of RESP2 and RESP3, errors, values. */
#include <stdarg.h>
#include <stdio.h>

#include "proto/large_string.h"
#include "proto/resp/access/permit.h"
#include "proto/resp/delegate/parts.h"
#include "proto/resp/keys.h"
#include "proto/resp/commands/missing.h"
#include "proto/resp/refusal.h"
#include "proto/resp/sentinel/port.h"
#include "proto/resp/writing.h"
#include "ring/slot.h"

void
resp_out_begin(struct resp_out *out, struct blocks *blocks, struct outq *queue)
{
	out->blocks = blocks;
	out->queue = queue;
	out->failed = out->muted = false;
	out->used = 0;
}

void
resp_flush(struct resp_out *out)
{
	if (out->used > 0 && !out->failed)
		out->failed = !outq_put(out->blocks, out->queue, out->bytes, out->used);
	out->used = 0;
}

void
resp_put(struct resp_out *out, const void *bytes, uint32_t len)
{
	if (out->muted || out->failed || len == 0)
		return;
	if (len > RESP_OUT_SIZE - out->used)
		resp_flush(out);
	if (len > RESP_OUT_SIZE) {
		out->failed = out->failed || !outq_put(out->blocks, out->queue, bytes, len);
		return;
	}
	memcpy(out->bytes + out->used, bytes, len);
	out->used += len;
}

void
resp_text(struct resp_out *out, const char *text)
{
	resp_put(out, text, (uint32_t)strlen(text));
}

void
resp_format(struct resp_out *out, const char *format, ...)
{
	char text[1024];
	va_list args;
	int len;

	va_start(args, format);
	len = vsnprintf(text, sizeof text, format, args);
	va_end(args);
	if (len > 0)
		resp_put(out, text, (uint32_t)len < sizeof text ? (uint32_t)len : (uint32_t)sizeof text - 1);
}

/* A type's byte, a number, CRLF. */
static void
head(struct resp_out *out, char type, int64_t number)
{
	struct writer room;

	if (out->muted || out->failed)
		return;
	if (RESP_OUT_SIZE - out->used < RESP_HEAD_LEN_MAX)
		resp_flush(out);
	room = writer_of(out->bytes + out->used, RESP_HEAD_LEN_MAX);
	resp_write_head(&room, type, number);
	out->used = (uint32_t)(room.at - out->bytes);
}

void
resp_integer(struct resp_out *out, int64_t number)
{
	head(out, ':', number);
}

void
resp_simple(struct resp_out *out, const char *text)
{
	resp_text(out, "+");
	resp_text(out, text);
	resp_text(out, "\r\n");
}

void
resp_bulk(struct resp_out *out, struct view bytes)
{
	head(out, '$', bytes.len);
	resp_put(out, bytes.data, bytes.len);
	resp_text(out, "\r\n");
}

void
resp_bulk_text(struct resp_out *out, const char *text)
{
	resp_bulk(out, view_text(text));
}

void
resp_bulk_number(struct resp_out *out, uint64_t number)
{
	char text[24];

	snprintf(text, sizeof text, "%llu", (unsigned long long)number);
	resp_bulk_text(out, text);
}

void
resp_array(struct resp_out *out, uint64_t count)
{
	head(out, '*', (int64_t)count);
}

void
resp_push(struct resp_out *out, bool resp3, uint32_t count, const char *kind)
{
	head(out, resp3 ? '>' : '*', (int64_t)count);
	resp_bulk_text(out, kind);
}

void
resp_map(struct resp_compose *c, uint64_t pairs)
{
	head(&c->out, c->resp3 ? '%' : '*', (int64_t)(c->resp3 ? pairs : 2 * pairs));
}

void
resp_set(struct resp_compose *c, uint64_t count)
{
	head(&c->out, c->resp3 ? '~' : '*', (int64_t)count);
}

void
resp_null(struct resp_compose *c)
{
	resp_text(&c->out, c->resp3 ? "_\r\n" : "$-1\r\n");
}

void
resp_null_array(struct resp_compose *c)
{
	resp_text(&c->out, c->resp3 ? "_\r\n" : "*-1\r\n");
}

bool
resp_refer(struct resp_out *out, struct view bytes, uint16_t *pins)
{
	if (out->muted || !outq_pin(pins))
		return false;
	resp_flush(out);
	if (out->failed || !outq_put_pinned(out->blocks, out->queue, bytes, pins)) {
		outq_unpin(pins);
		out->failed = true;
	}
	return true;
}

void
resp_value(struct resp_compose *c, const struct response *response)
{
	if (response_is_large_string(response)) {
		head(&c->out, '$', response->offset);
		resp_put_large_string(c, response);
	} else {
		head(&c->out, '$', response->value.len);
		resp_put_value(&c->out, response);
	}
	resp_text(&c->out, "\r\n");
}

void
resp_verbatim(struct resp_compose *c, struct resp_out *from)
{
	resp_flush(from);
	c->out.failed |= from->failed;
	if (c->out.failed || c->out.muted) {
		outq_clear(from->blocks, from->queue);
		return;
	}
	if (c->resp3) {
		head(&c->out, '=', from->queue->len + 4);
		resp_text(&c->out, "txt:");
	} else {
		head(&c->out, '$', from->queue->len);
	}
	resp_flush(&c->out);
	if (!c->out.failed)
		outq_splice(c->out.queue, from->queue);
	else
		outq_clear(from->blocks, from->queue);
	resp_text(&c->out, "\r\n");
}

void
resp_put_gathered(struct resp_compose *c, struct resp_out *elements, uint64_t count)
{
	resp_flush(elements);
	if (elements->failed) {
		resp_reply(c, RESP_REPLY_NO_BLOCK);
	} else if (!c->out.muted) {
		resp_array(&c->out, count);
		resp_flush(&c->out);
		outq_splice(c->out.queue, elements->queue);
	}
	outq_clear(elements->blocks, elements->queue);
}

void
resp_sent(struct resp_out *out, struct view text, uint32_t most)
{
	char clean[160];
	uint32_t len = (uint32_t)strnlen((const char *)text.data, text.len < most ? text.len : most);

	if (len > sizeof clean)
		len = sizeof clean;
	for (uint32_t i = 0; i < len; i++)
		clean[i] = text.data[i] == '\r' || text.data[i] == '\n' ? ' ' : (char)text.data[i];
	resp_put(out, clean, len);
}

/* Ends the error for a command that the node lacks on purpose. Returns false for any other command. */
static bool
put_advice(struct resp_out *out, const struct resp_args *args)
{
	const char *advice = resp_advice_for(args->at[0], args->held > 1 ? args->at[1] : view_text(""));

	if (advice)
		resp_format(out, "'; %s\r\n", advice);
	return advice != NULL;
}

static void
unknown_command(struct resp_out *out, const struct resp_args *args)
{
	uint32_t len = 0;

	resp_text(out, "-ERR unknown command '");
	resp_sent(out, args->at[0], 128);
	if (put_advice(out, args))
		return;
	resp_text(out, "', with args beginning with: ");
	for (uint32_t i = 1; i < args->held && len < 128; i++) {
		uint32_t most = 128 - len;
		uint32_t had = (uint32_t)strnlen((const char *)args->at[i].data, args->at[i].len < most ? args->at[i].len : most);

		resp_text(out, "'");
		resp_sent(out, args->at[i], most);
		resp_text(out, "' ");
		len += had + 3;
	}
	resp_text(out, "\r\n");
}

void
resp_upper(struct resp_out *out, const char *name)
{
	for (; *name && *name != '|'; name++) {
		char c = *name >= 'a' && *name <= 'z' ? (char)(*name - 32) : *name;

		resp_put(out, &c, 1);
	}
}

static void
moved(struct resp_compose *c, const struct resp_args *args, const struct resp_command *command)
{
	const struct stream_facts *facts = c->reply->facts;
	uint32_t first = resp_first_key(command, args);
	uint16_t slot = first > 0 ? slot_of_key(args->at[first]) : 0;
	const struct stream_node *node = resp_elsewhere(facts, slot, false);
	char host[RESP_HOST_SIZE];

	if (!node) {
		resp_reply(c, RESP_REPLY_STALE); /* the ring has moved between parsing and now */
		return;
	}
	resp_format(&c->out, "-MOVED %u %s:%u\r\n", slot, resp_endpoint(node, host), stream_port(facts, node));
}

static void
put_naming(struct resp_out *out, const char *error, struct view name)
{
	const uint32_t len = (uint32_t)strcspn(error, "%");

	resp_put(out, error, len);
	resp_sent(out, name, 128);
	resp_format(out, "%s\r\n", error + len + 1);
}

/* Replies that name what was sent. */
static void
named(struct resp_compose *c, const struct resp_run *run, enum resp_reply_code code)
{
	struct resp_out *out = &c->out;
	struct resp_args args;
	uint32_t last;

	if (code == RESP_REPLY_NOT_DOLLAR) {
		char got = (char)run->requests->length;

		resp_format(out, "-ERR Protocol error: expected '$', got '%c'\r\n", got == '\r' || got == '\n' ? ' ' : got);
		return;
	}
	resp_args_of(c, run, &args);
	last = run->requests->length < args.held ? run->requests->length : 0;
	switch (code) {
	case RESP_REPLY_UNKNOWN:
		unknown_command(out, &args);
		break;
	case RESP_REPLY_UNKNOWN_SUB:
	case RESP_REPLY_SUB_ARITY:
		resp_text(out, code == RESP_REPLY_UNKNOWN_SUB ? "-ERR unknown subcommand '" :
		    "-ERR unknown subcommand or wrong number of arguments for '");
		resp_sent(out, args.at[1], 128);
		if (put_advice(out, &args))
			break;
		resp_text(out, "'. Try ");
		resp_upper(out, run->command->name);
		resp_text(out, " HELP.\r\n");
		break;
	case RESP_REPLY_ARITY:
	case RESP_REPLY_BAD_EXPIRY:
	case RESP_REPLY_BAD_OPTION:
		put_naming(out, resp_reply_text(code) + 1,
		    code == RESP_REPLY_BAD_OPTION ? args.at[last] : view_text(run->command->name));
		break;
	case RESP_REPLY_SILENT:
		resp_format(out, "-ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context\r\n",
		    run->command->name);
		break;
	case RESP_REPLY_SENTINEL:
		sentinel_compose(c, &args);
		break;
	case RESP_REPLY_MOVED:
		moved(c, &args, run->command);
		break;
	default:
		resp_text(out, code == RESP_REPLY_UNKNOWN_NODE ? "-ERR Unknown node " :
		    code == RESP_REPLY_UNKNOWN_USER ? "-ERR No such user '" :
		    code == RESP_REPLY_BAD_HELLO ? "-ERR Syntax error in HELLO option '" :
		    code == RESP_REPLY_BAD_SETINFO ? "-ERR Unrecognized option '" : "-ERR Unknown client type '");
		resp_sent(out, args.at[last], 128);
		resp_text(out, code == RESP_REPLY_UNKNOWN_NODE ? "\r\n" : "'\r\n");
		break;
	}
}

static const char *const texts[RESP_REPLY_COUNT] = {
#define RESP_REPLY(suffix, text) [RESP_REPLY_##suffix] = text,
#include "proto/resp/reply.def"
#undef RESP_REPLY
};

const char *
resp_reply_text(enum resp_reply_code code)
{
	return texts[code];
}

void
resp_reply(struct resp_compose *c, enum resp_reply_code code)
{
	if (code == RESP_REPLY_OWNER_TIMEOUT && !resp_may_write(c->run))
		code = RESP_REPLY_READ_TIMEOUT;
	if (code == RESP_REPLY_NULL_BULK) {
		resp_null(c);
	} else if (code == RESP_REPLY_NULL_ARRAY) {
		resp_null_array(c);
	} else if (texts[code][0] == '-') {
		resp_note_error(c, code);
		resp_error(c, texts[code]);
	} else {
		resp_text(&c->out, texts[code]);
		resp_text(&c->out, "\r\n");
	}
}

void
resp_reply_naming(struct resp_compose *c, const struct resp_run *run, enum resp_reply_code code)
{
	if (texts[code][0] == '%' && code != RESP_REPLY_NULL_BULK && code != RESP_REPLY_NULL_ARRAY)
		named(c, run, code);
	else
		resp_reply(c, code);
}

static bool
refuses_value(enum resp_reply_code code)
{
	return code == RESP_REPLY_TOO_LARGE || code == RESP_REPLY_STRING_NO_ROOM ||
	    code == RESP_REPLY_TEXT_TOO_LONG || code == RESP_REPLY_TEXT_NO_MEMORY;
}

void
resp_compose_reply(struct resp_compose *c, const struct resp_run *run)
{
	enum resp_reply_code code = run->requests->local;

	/* An oversized SET has tried to delete the old value. */
	if (refuses_value(code) && run->requests->key.len > 0 &&
	    resp_error_of(run->responses->status) != RESP_REPLY_COUNT)
		code = RESP_REPLY_TOO_LARGE_KEPT;
	if (code == RESP_REPLY_DENIED)
		resp_compose_denied(c, run);
	else
		resp_reply_naming(c, run, code);
}

enum resp_reply_code
resp_error_of(uint8_t status)
{
	switch (status) {
	case OP_STATUS_OK:
	case OP_STATUS_NOT_FOUND:
	case OP_STATUS_EXISTS:
	case OP_STATUS_NOT_STORED:
	case OP_STATUS_CHANGED:
		return RESP_REPLY_COUNT;
	case OP_STATUS_TOO_LARGE:
		return RESP_REPLY_TOO_LARGE;
	case OP_STATUS_OVER_LIMIT: /* delegated requests have composers that say more */
		return RESP_REPLY_STRING_NO_ROOM;
	case OP_STATUS_BAD_KEY:
		return RESP_REPLY_BAD_KEY;
	case OP_STATUS_NOT_A_NUMBER:
		return RESP_REPLY_NOT_INTEGER;
	case OP_STATUS_WRONG_TYPE:
		return RESP_REPLY_WRONG_TYPE;
	case OP_STATUS_OUT_OF_MEMORY:
		return RESP_REPLY_NO_MEMORY;
	case OP_STATUS_BUSY:
		return RESP_REPLY_BUSY;
#define BUSY(suffix, ...) case OP_STATUS_BUSY_##suffix: return RESP_REPLY_BUSY_##suffix;
#define UNAVAILABLE(...)
#include "base/busy.def"
	case OP_STATUS_NOT_JOINED:
		return RESP_REPLY_NOT_JOINED;
	case OP_STATUS_HAS_LEFT:
		return RESP_REPLY_HAS_LEFT;
	case OP_STATUS_NO_MAJORITY:
		return RESP_REPLY_NO_MAJORITY;
	case OP_STATUS_DISPUTED:
		return RESP_REPLY_DISPUTED;
	case OP_STATUS_DORMANT:
		return RESP_REPLY_DORMANT;
	case OP_STATUS_OWNER_DEAD:
		return RESP_REPLY_OWNER_DEAD;
	case OP_STATUS_OWNER_TIMEOUT:
	case OP_STATUS_OUTCOME_UNKNOWN:
		return RESP_REPLY_OWNER_TIMEOUT;
	case OP_STATUS_STALE_EPOCH:
	case OP_STATUS_WRONG_SLOT:
		return RESP_REPLY_STALE;
	case OP_STATUS_NO_QUORUM:
		return RESP_REPLY_NO_QUORUM;
	case OP_STATUS_NOT_ALL_IN_SYNC:
		return RESP_REPLY_NOT_ALL_IN_SYNC;
	case OP_STATUS_DISK_FAILED:
		return RESP_REPLY_DISK_FAILED;
	case OP_STATUS_PARTIAL:
		return RESP_REPLY_PARTIAL;
	default:
		return RESP_REPLY_FAILED;
	}
}

bool
resp_failed(struct resp_compose *c, const struct response *response)
{
	enum resp_reply_code code = resp_error_of(response->status);

	if (code == RESP_REPLY_COUNT)
		return false;
	resp_reply(c, code);
	return true;
}
