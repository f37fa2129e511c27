/* key.c - commands on keys whatever their values, and flushes. */
#include "proto/resp/resp.h"

#include "base/bytes.h"

/* --- what is known of a key --------------------------------------------------------- */

/* The key stands last in those that have a subcommand. */
void
resp_parse_meta(struct resp_parse *p)
{
	struct request *request = resp_key_request(p, OP_META, p->args.at[p->command->first]);

	if (request && p->command->verb == RESP_OBJECT_FREQ)
		request->delta = 1; /* request_wants_frequency() */
}

void
resp_compose_type(struct resp_compose *c, const struct resp_run *run)
{
	if (!resp_failed(c, run->responses))
		resp_simple(&c->out,
		    run->responses->status == OP_STATUS_OK ? type_facts(resp_type_of(run->responses))->name : "none");
}

/* TTL, PTTL, EXPIRETIME, PEXPIRETIME. */
void
resp_compose_ttl(struct resp_compose *c, const struct resp_run *run)
{
	const struct response *response = run->responses;
	enum resp_verb verb = run->command->verb;
	uint64_t ms = response->expiry_ms, now = c->reply->now->wall_ms;

	if (resp_failed(c, response))
		return;
	if (response->status != OP_STATUS_OK || response->expiry_ms == 0) {
		resp_integer(&c->out, response->status == OP_STATUS_OK ? -1 : -2);
		return;
	}
	if (verb == RESP_TTL || verb == RESP_PTTL)
		ms = ms > now ? ms - now : 0;
	else
		ms = expiry_moved(ms, c->reply->now->stepped_ms);
	if (verb == RESP_TTL || verb == RESP_EXPIRETIME)
		ms = (ms + 500) / 1000;
	resp_integer(&c->out, (int64_t)ms);
}

/* A key that is missing, or a failure: answered. */
static bool
is_missing(struct resp_compose *c, const struct response *response)
{
	if (response->status == OP_STATUS_OK)
		return false;
	if (!resp_failed(c, response))
		resp_null(c);
	return true;
}

void
resp_parse_object(struct resp_parse *p)
{
	struct request *request = resp_key_request(p, OP_GET, p->args.at[2]);

	if (request)
		request->flags = REQUEST_NO_BUMP;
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

void
resp_compose_object_encoding(struct resp_compose *c, const struct resp_run *run)
{
	if (!is_missing(c, run->responses))
		resp_bulk_text(&c->out, encoding_of(run->responses->value, resp_type_of(run->responses),
		    tree_is_head(run->responses->client_flags, run->responses->value)));
}

void
resp_compose_object_freq(struct resp_compose *c, const struct resp_run *run)
{
	if (!is_missing(c, run->responses))
		resp_integer(&c->out, (int64_t)run->responses->number);
}

void
resp_compose_object_idletime(struct resp_compose *c, const struct resp_run *run)
{
	if (!is_missing(c, run->responses))
		resp_reply(c, RESP_REPLY_IDLE_LFU);
}

void
resp_compose_object_refcount(struct resp_compose *c, const struct resp_run *run)
{
	if (!is_missing(c, run->responses))
		resp_integer(&c->out, 1);
}

void
resp_parse_memory_usage(struct resp_parse *p)
{
	const struct view *args = p->args.at;
	struct request *request;
	int64_t samples;

	for (uint32_t i = 3; i < p->args.held; i += 2) {
		if (!resp_is(args[i], "samples") || i + 1 >= p->args.held) {
			resp_refuse(p, RESP_REPLY_SYNTAX);
			return;
		}
		if (!resp_number(args[i + 1], &samples)) {
			resp_refuse(p, RESP_REPLY_NOT_INTEGER);
			return;
		}
		if (samples < 0) {
			resp_refuse(p, RESP_REPLY_SYNTAX);
			return;
		}
	}
	request = resp_key_request(p, OP_META, args[2]);
	if (request)
		request->flags |= REQUEST_FLAT;
}

/* An item's header and its position in the table (store/item.h, store/keymap.h), beside its key and value. */
enum { ITEM_OVERHEAD = 28 + 28 };

void
resp_compose_memory_usage(struct resp_compose *c, const struct resp_run *run)
{
	const struct response *response = run->responses;
	/* Without pages, `number` is only a count of reads up to 3. */
	const uint64_t len = response->number > ITEM_OVERHEAD ? response->number : response->total_len;

	if (!is_missing(c, response))
		resp_integer(&c->out, (int64_t)(ITEM_OVERHEAD + run->requests->key.len + len));
}

/* --- expiries ----------------------------------------------------------------------- */

/* NX XX GT LT behind the time; refused: false. */
static bool
conditions(struct resp_parse *p, uint32_t *options)
{
	static const struct {
		const char *word;
		uint32_t option;
	} words[] = {
		{ "nx", REQUEST_TTL_NONE }, { "xx", REQUEST_TTL_SOME }, { "gt", REQUEST_TTL_LATER }, { "lt", REQUEST_TTL_EARLIER },
	};

	*options = 0;
	for (uint32_t i = 3; i < p->args.held; i++) {
		uint32_t k = 0;

		while (k < 4 && !resp_is(p->args.at[i], words[k].word))
			k++;
		if (k == 4) {
			resp_refuse(p, RESP_REPLY_BAD_OPTION);
			p->pass->requests[p->pass->count - 1].length = i;
			return false;
		}
		*options |= words[k].option;
	}
	if ((*options & REQUEST_TTL_NONE) && *options != REQUEST_TTL_NONE) {
		resp_refuse(p, RESP_REPLY_NX_AND_XX);
		return false;
	}
	if ((*options & REQUEST_TTL_LATER) && (*options & REQUEST_TTL_EARLIER)) {
		resp_refuse(p, RESP_REPLY_GT_AND_LT);
		return false;
	}
	return true;
}

/* EXPIRE, PEXPIRE, EXPIREAT, PEXPIREAT. A time that has passed deletes. */
void
resp_parse_expire(struct resp_parse *p)
{
	enum resp_verb verb = p->command->verb;
	bool seconds = verb == RESP_EXPIRE || verb == RESP_EXPIREAT;
	bool date = verb == RESP_EXPIREAT || verb == RESP_PEXPIREAT;
	int64_t base = date ? 0 : (int64_t)p->pass->now->wall_ms, when;
	struct request *request;
	uint32_t options;

	if (!conditions(p, &options))
		return;
	if (!resp_number(p->args.at[2], &when)) {
		resp_refuse(p, RESP_REPLY_NOT_INTEGER);
		return;
	}
	if ((seconds && __builtin_mul_overflow(when, 1000, &when)) || when > INT64_MAX - base) {
		resp_refuse(p, RESP_REPLY_BAD_EXPIRY);
		return;
	}
	when = date ? now_of_date(p->pass->now, when) : when + base;
	request = resp_key_request(p, OP_TOUCH, p->args.at[1]);
	if (!request)
		return;
	request->options = options | REQUEST_PAST;
	request->expiry_ms = resp_expiry_at(p, when);
}

void
resp_parse_persist(struct resp_parse *p)
{
	struct request *request = resp_key_request(p, OP_TOUCH, p->args.at[1]);

	if (request)
		request->options = REQUEST_TTL_SOME;
}

/* 1: it was done. */
void
resp_compose_done(struct resp_compose *c, const struct resp_run *run)
{
	if (!resp_failed(c, run->responses))
		resp_integer(&c->out, run->responses->status == OP_STATUS_OK);
}

/* --- all keys ----------------------------------------------------------------------- */

void
resp_parse_flush(struct resp_parse *p)
{
	const struct resp_args *args = &p->args;

	if (args->count == 1 || (args->count == 2 && (resp_is(args->at[1], "sync") || resp_is(args->at[1], "async"))))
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
