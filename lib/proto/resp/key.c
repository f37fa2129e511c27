/* key.c - commands on keys whatever their values (operation.h), and flushes. */
#include "proto/resp/operation.h"

/* --- what is known of a key --------------------------------------------------------- */

enum resp_reply_code
resp_ask_meta(const struct resp_args *, const struct now *, struct request *request)
{
	request->op = OP_META;
	request->delta = request->verb == RESP_OBJECT_FREQ; /* request_wants_frequency() */
	return RESP_REPLY_COMPOSED;
}

struct resp_answer
resp_answer_type(const struct request *, const struct response *response, const struct now *)
{
	return (struct resp_answer){ ANSWER_STATUS,
		.text = response->status == OP_STATUS_OK ? type_facts(resp_type_of(response))->name : "none" };
}

/* TTL, PTTL, EXPIRETIME, PEXPIRETIME. */
struct resp_answer
resp_answer_ttl(const struct request *request, const struct response *response, const struct now *now)
{
	const enum resp_verb verb = request->verb;
	uint64_t ms = response->expiry_ms;

	if (response->status != OP_STATUS_OK || ms == 0)
		return answer_integer(response->status == OP_STATUS_OK ? -1 : -2);
	if (verb == RESP_TTL || verb == RESP_PTTL)
		ms = ms > now->wall_ms ? ms - now->wall_ms : 0;
	else
		ms = expiry_moved(ms, now->stepped_ms);
	if (verb == RESP_TTL || verb == RESP_EXPIRETIME)
		ms = (ms + 500) / 1000;
	return answer_integer((int64_t)ms);
}

enum resp_reply_code
resp_ask_encoding(const struct resp_args *, const struct now *, struct request *request)
{
	request->op = OP_GET;
	request->flags = REQUEST_NO_BUMP;
	return RESP_REPLY_COMPOSED;
}

/* Redis keeps a collection of more members, or a longer one, in its general form. */
enum { INTSET_COUNT_MAX = 512, LISTPACK_COUNT_MAX = 128, LISTPACK_MEMBER_MAX = 64, EMBEDDED_LEN_MAX = 44 };

static bool
is_compact(struct view value, enum value_type type, bool as_integers)
{
	struct workspace space = { 0 };
	struct packed packed = type_open_packed(&space, type, value);
	bool fits = packed.count <= (as_integers ? INTSET_COUNT_MAX : LISTPACK_COUNT_MAX);
	int64_t number;

	for (uint32_t rank = 0; fits && rank < packed.count; rank++) {
		struct view member = packed_at(&packed, rank).member;

		fits = as_integers ? resp_number(member, &number) : member.len <= LISTPACK_MEMBER_MAX;
	}
	return fits || !type_has(type, TRAIT_MEMBERS);
}

/* What Redis would choose if it were given this value at once. */
static const char *
encoding_of(struct view value, enum value_type type, bool is_paged)
{
	int64_t number;

	if (type == TYPE_STRING && resp_number(value, &number))
		return "int";
	if (type == TYPE_SET && !is_paged && is_compact(value, type, true))
		return "intset";
	if (!is_paged && (type == TYPE_STRING ? value.len <= EMBEDDED_LEN_MAX : is_compact(value, type, false)))
		return type_facts(type)->small_encoding;
	return type_facts(type)->large_encoding;
}

struct resp_answer
resp_answer_encoding(const struct request *, const struct response *response, const struct now *)
{
	if (response->status != OP_STATUS_OK)
		return answer_null();
	return (struct resp_answer){ ANSWER_TEXT, .text = encoding_of(response->value, resp_type_of(response),
	    tree_is_head(response->client_flags, response->value)) };
}

/* OBJECT FREQ, IDLETIME, REFCOUNT. */
struct resp_answer
resp_answer_object(const struct request *request, const struct response *response, const struct now *)
{
	if (response->status != OP_STATUS_OK)
		return answer_null();
	if (request->verb == RESP_OBJECT_IDLETIME)
		return answer_error(RESP_REPLY_IDLE_LFU);
	return answer_integer(request->verb == RESP_OBJECT_FREQ ? (int64_t)response->number : 1);
}

enum resp_reply_code
resp_ask_memory_usage(const struct resp_args *args, const struct now *, struct request *request)
{
	int64_t samples;

	for (uint32_t i = 3; i < args->held; i += 2) {
		if (!resp_is(args->at[i], "samples") || i + 1 >= args->held)
			return RESP_REPLY_SYNTAX;
		if (!resp_number(args->at[i + 1], &samples))
			return RESP_REPLY_NOT_INTEGER;
		if (samples < 0)
			return RESP_REPLY_SYNTAX;
	}
	request->op = OP_META;
	request->flags = REQUEST_FLAT;
	return RESP_REPLY_COMPOSED;
}

/* An item's header and its position in the table (store/item.h, store/keymap.h), beside its key and value. */
enum { ITEM_OVERHEAD = 28 + 28 };

struct resp_answer
resp_answer_memory_usage(const struct request *request, const struct response *response, const struct now *)
{
	/* Without pages, `number` is only a count of reads up to 3. */
	const uint64_t len = response->number > ITEM_OVERHEAD ? response->number : response->total_len;

	if (response->status != OP_STATUS_OK)
		return answer_null();
	return answer_integer((int64_t)(ITEM_OVERHEAD + request->key.len + len));
}

/* --- expiries ----------------------------------------------------------------------- */

/* NX XX GT LT behind the time. */
static enum resp_reply_code
read_conditions(const struct resp_args *args, struct request *request)
{
	static const struct {
		const char *word;
		uint32_t option;
	} words[] = {
		{ "nx", REQUEST_TTL_NONE }, { "xx", REQUEST_TTL_SOME }, { "gt", REQUEST_TTL_LATER }, { "lt", REQUEST_TTL_EARLIER },
	};

	for (uint32_t i = 3; i < args->held; i++) {
		uint32_t k = 0;

		while (k < 4 && !resp_is(args->at[i], words[k].word))
			k++;
		if (k == 4) {
			request->length = i;
			return RESP_REPLY_BAD_OPTION;
		}
		request->options |= words[k].option;
	}
	if ((request->options & REQUEST_TTL_NONE) && request->options != REQUEST_TTL_NONE)
		return RESP_REPLY_NX_AND_XX;
	return (request->options & REQUEST_TTL_LATER) && (request->options & REQUEST_TTL_EARLIER) ?
	    RESP_REPLY_GT_AND_LT : RESP_REPLY_COMPOSED;
}

/* EXPIRE, PEXPIRE, EXPIREAT, PEXPIREAT. A time that has passed deletes. */
enum resp_reply_code
resp_ask_expire(const struct resp_args *args, const struct now *now, struct request *request)
{
	const enum resp_verb verb = request->verb;
	const bool seconds = verb == RESP_EXPIRE || verb == RESP_EXPIREAT;
	const bool date = verb == RESP_EXPIREAT || verb == RESP_PEXPIREAT;
	const enum resp_reply_code code = read_conditions(args, request);
	int64_t base = date ? 0 : (int64_t)now->wall_ms, when;

	if (code != RESP_REPLY_COMPOSED)
		return code;
	if (!resp_number(args->at[2], &when))
		return RESP_REPLY_NOT_INTEGER;
	if ((seconds && __builtin_mul_overflow(when, 1000, &when)) || when > INT64_MAX - base)
		return RESP_REPLY_BAD_EXPIRY;
	when = date ? now_of_date(now, when) : when + base;
	request->op = OP_TOUCH;
	request->options |= REQUEST_PAST;
	/* 1 stands for all times that have passed, because the clock of the key's owner may be behind ours. */
	request->expiry_ms = when <= (int64_t)now->wall_ms ? 1 : expiry_at(when);
	return RESP_REPLY_COMPOSED;
}

enum resp_reply_code
resp_ask_persist(const struct resp_args *, const struct now *, struct request *request)
{
	request->op = OP_TOUCH;
	request->options = REQUEST_TTL_SOME;
	return RESP_REPLY_COMPOSED;
}

/* 1: it was done. */
struct resp_answer
resp_answer_done(const struct request *, const struct response *response, const struct now *)
{
	return answer_integer(response->status == OP_STATUS_OK);
}

/* --- all keys ----------------------------------------------------------------------- */

bool
resp_has_flush_options(const struct resp_args *args, uint32_t at)
{
	return args->count == at ||
	    (args->count == at + 1 && (resp_is(args->at[at], "sync") || resp_is(args->at[at], "async")));
}

void
resp_parse_flush(struct resp_parse *p)
{
	if (resp_has_flush_options(&p->args, 1))
		resp_request(p, OP_FLUSH)->client_flags =
		    p->command->verb == RESP_FLUSHDB ? scope_of_database(p->state->database) : SCOPE_ALL;
	else
		resp_refuse(p, RESP_REPLY_SYNTAX);
}

void
resp_compose_flush(struct resp_compose *c, const struct resp_run *run)
{
	if (!resp_failed(c, run->responses))
		resp_simple(&c->out, "OK");
}
