/* key.c - commands on keys whatever their values, and on all keys: SCAN, KEYS, DBSIZE, RANDOMKEY. */
#include <stdio.h>

#include "proto/resp/resp.h"

#include "base/bytes.h"
#include "base/prng.h"
#include "proto/resp/delegate/splice.h"
#include "proto/rights.h"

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
	/* Without pages, and from an earlier release, `number` is only a count of reads up to 3. */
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

/* What a pattern begins with, whatever matches it. A reserved beginning would name another database. */
static struct view
prefix_of(struct view pattern)
{
	uint32_t len = 0;

	if (key_is_reserved(pattern))
		return view_of(NULL, 0);
	while (len < pattern.len && len < RESP_KEY_LEN_MAX && !strchr("*?[\\", pattern.data[len]) &&
	    pattern.data[len] != 0)
		len++;
	return view_of(pattern.data, len);
}

/* Clients that can get every key here see all keys. Those that are sent to each key's leader ask each node. */
static enum walk_scope
scope_of(const struct stream_facts *facts)
{
	return facts->redirect ? WALK_NODE : WALK_CLUSTER;
}

/* Asks for the walk's next page; the composer moves on. */
static struct request *
ask_page(struct resp_parse *p, enum walk_scope scope, uint32_t options, uint32_t length)
{
	struct request *request = resp_request(p, OP_KEYS);

	walk_ask(&p->state->memory->walk, p->pass->facts, scope, request);
	request->options = REQUEST_WIDE | options;
	request->length = length;
	p->state->memory->next++;
	p->stop = true;
	return request;
}

static struct request *
ask_there(struct resp_parse *p, uint32_t options, uint32_t length)
{
	return ask_page(p, scope_of(p->pass->facts), options, length);
}

/* False: that was the last page. */
static bool
move_on(struct resp_compose *c, const struct response *response)
{
	return walk_advance(&c->state->memory->walk, c->reply->facts, scope_of(c->reply->facts), response);
}

static bool
is_unanswered(const struct response *response)
{
	return response->status == OP_STATUS_OWNER_DEAD || response->status == OP_STATUS_OWNER_TIMEOUT;
}

/* An answer without the keys of an absent node would be taken for the whole, so the error names that node. */
static void
reply_walk_error(struct resp_compose *c, const struct response *response)
{
	const struct stream_facts *facts = c->reply->facts;
	uint16_t position = RING_NOBODY;
	char error[160];

	if (facts->ring && scope_of(facts) == WALK_CLUSTER && is_unanswered(response))
		position = ring_find_index(&facts->ring->topology, c->state->memory->walk.member);
	if (position == RING_NOBODY) {
		if (!resp_failed(c, response))
			resp_reply(c, RESP_REPLY_FAILED);
		return;
	}
	snprintf(error, sizeof error, response->status == OP_STATUS_OWNER_DEAD ?
	    "-CLUSTERDOWN %s is dead; its keys would be missing" :
	    "-TRYAGAIN %s did not answer in time; its keys would be missing", facts->nodes[position].name);
	refusal_count(&facts->refusals, BUSY_KEYS_MISSING);
	resp_error(c, error);
}

static enum walk_step
judge_page(struct resp_compose *c, const struct response *response)
{
	return walk_judge(&c->state->memory->walk, c->reply->facts, c->reply->now, response);
}

/* Whether the response is a page. If not, the command asks again, starts again, or has been answered by an error. */
static bool
accept_page(struct resp_compose *c, enum walk_step step, const struct response *response)
{
	struct resp_memory *memory = c->state->memory;

	if (step == WALK_PAGE || step == WALK_AGAIN)
		return step == WALK_PAGE;
	outq_clear(c->reply->blocks, &memory->gathered);
	memory->gathered_count = memory->sum = 0;
	memory->phase = memory->ends = 0;
	memory->finished = step != WALK_RESTARTED;
	if (step == WALK_TIMEOUT)
		resp_reply(c, RESP_REPLY_WALK_TIMEOUT);
	else if (step == WALK_FAILED)
		reply_walk_error(c, response);
	return false;
}

/* Gathers the keys of a page that match and are the user's. False: there is no page, as with accept_page(). */
static bool
take_page(struct resp_compose *c, enum walk_step step, const struct response *response, const struct view *pattern)
{
	struct resp_memory *memory = c->state->memory;
	struct reader in = reader_of(response->value.data, response->value.len);
	const struct acl_user *user = stream_user(c->reply->facts);
	struct glob_effort effort = { 0 };
	struct resp_out out;

	if (!accept_page(c, step, response))
		return false;
	resp_out_begin(&out, c->reply->blocks, &memory->gathered);
	while (reader_left(&in) > 0) {
		struct view key = reader_view(&in, reader_le16(&in));

		if (in.failed || (pattern && !glob_matches(*pattern, key, false, &effort)) ||
		    !acl_allows_key(user, key, ACL_ANY))
			continue;
		resp_bulk(&out, key);
		memory->gathered_count++;
	}
	resp_flush(&out);
	if (out.failed || effort.too_much) {
		outq_clear(c->reply->blocks, &memory->gathered);
		resp_reply(c, out.failed ? RESP_REPLY_TOO_MANY_KEYS : RESP_REPLY_PATTERN_TOO_SLOW);
		c->out.failed |= out.failed && (c->state->mode & RESP_MODE_NESTED); /* a limit ends the whole step */
		memory->finished = true;
		return false;
	}
	return true;
}

/* What was gathered, as an array. */
static void
put_gathered(struct resp_compose *c)
{
	struct resp_memory *memory = c->state->memory;

	memory->finished = true;
	resp_array(&c->out, memory->gathered_count);
	resp_flush(&c->out);
	if (c->out.failed || c->out.muted)
		outq_clear(c->reply->blocks, &memory->gathered);
	else
		outq_splice(c->reply->out, &memory->gathered);
}

void
resp_parse_dbsize(struct resp_parse *p)
{
	if (!resp_goes_on(p))
		resp_go_on(p);
	else if (!resp_is_over(p))
		ask_there(p, REQUEST_TALLY, 1);
}

void
resp_compose_dbsize(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;
	int64_t count;

	if (!accept_page(c, judge_page(c, run->responses), run->responses))
		return;
	memory->sum += run->responses->total_len;
	memory->finished = !move_on(c, run->responses);
	count = (int64_t)memory->sum + resp_splice_correction(c->state);
	if (memory->finished)
		resp_integer(&c->out, count > 0 ? count : 0); /* others may have deleted the transaction's new keys */
}

void
resp_parse_keys(struct resp_parse *p)
{
	if (!resp_goes_on(p))
		resp_go_on(p);
	else if (!resp_is_over(p))
		ask_there(p, 0, UINT32_MAX)->key = prefix_of(p->args.at[1]);
}

/* KEYS lists each key once, so it starts again if a growing table has moved keys between two pages of a shard. */
static enum walk_step
judge_keys_page(struct resp_compose *c, const struct response *response)
{
	struct resp_memory *memory = c->state->memory;
	enum walk_step step = judge_page(c, response);

	if (step != WALK_PAGE)
		return step;
	if (memory->walk.position != 0 && response->offset != memory->moved_below) {
		memory->walk = (struct walk){ 0 };
		return WALK_RESTARTED;
	}
	memory->moved_below = response->offset;
	return WALK_PAGE;
}

void
resp_compose_keys(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_args args;

	resp_args_of(c, run, &args);
	if (take_page(c, judge_keys_page(c, run->responses), run->responses, &args.at[1]) &&
	    !move_on(c, run->responses))
		put_gathered(c);
}

/* --- SCAN --------------------------------------------------------------------------- */

/*
 * A call looks at so many pages. While it has found nothing it goes on for SCAN_EMPTY_NS, as many clients take an empty
 * page for the end; other connections are served between the pages.
 */
enum { SCAN_ROUNDS = 16 };
#define SCAN_EMPTY_NS (100 * NS_PER_MS)

static bool
cursor_parse(struct view text, uint64_t *cursor)
{
	*cursor = 0;
	if (text.len == 0)
		return false;
	for (uint32_t i = 0; i < text.len; i++)
		if (text.data[i] < '0' || text.data[i] > '9' || __builtin_mul_overflow(*cursor, 10, cursor) ||
		    __builtin_add_overflow(*cursor, text.data[i] - '0', cursor))
			return false;
	return true;
}

static void
choose_type(struct resp_scan *scan, struct view name)
{
	for (scan->type = 0; scan->type < TYPE_COUNT && !resp_is(name, type_facts(scan->type)->name);)
		scan->type++;
	/* Earlier releases know the first two options. */
	scan->only = scan->type == TYPE_STRING ? REQUEST_STRINGS :
	    scan->type == TYPE_HASH ? REQUEST_HASHES : REQUEST_TYPED;
	scan->nothing = scan->type == TYPE_COUNT;
}

enum resp_reply_code
resp_scan_options(const struct resp_args *args, uint32_t at, struct resp_scan *scan)
{
	*scan = (struct resp_scan){ .count = 10 };
	if (!cursor_parse(args->at[at], &scan->cursor))
		return RESP_REPLY_BAD_CURSOR;
	for (uint32_t i = at + 1; i < args->held; i += 2) {
		bool more = i + 1 < args->held;

		if (more && resp_is(args->at[i], "count")) {
			if (!resp_number(args->at[i + 1], &scan->count))
				return RESP_REPLY_NOT_INTEGER;
			if (scan->count < 1)
				return RESP_REPLY_SYNTAX;
		} else if (more && resp_is(args->at[i], "match")) {
			scan->pattern = args->at[i + 1];
			scan->has_pattern = true;
		} else if (more && at == 1 && resp_is(args->at[i], "type")) {
			choose_type(scan, args->at[i + 1]);
		} else if (at == 2 && resp_is(args->at[i], "novalues")) {
			scan->no_values = true;
			i--; /* it has no argument */
		} else {
			return RESP_REPLY_SYNTAX;
		}
	}
	return RESP_REPLY_COMPOSED;
}

void
resp_parse_scan(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;
	enum resp_reply_code code;
	struct request *request;
	struct resp_scan scan;
	uint64_t left;

	if (resp_goes_on(p) && resp_is_over(p))
		return;
	code = resp_scan_options(&p->args, 1, &scan);
	if (code != RESP_REPLY_COMPOSED) {
		resp_refuse(p, code);
		return;
	}
	if (!resp_goes_on(p)) {
		if (!resp_go_on(p))
			return;
		p->state->memory->walk = walk_of_cursor(scan.cursor);
		return;
	}
	if (memory->sum == 0) /* the first page, or the first one after a restart */
		memory->sum = p->pass->now->mono_ns;
	left = (uint64_t)scan.count - (memory->gathered_count < (uint64_t)scan.count ? memory->gathered_count : 0);
	request = ask_there(p, scan.only, left < UINT32_MAX ? (uint32_t)left : UINT32_MAX);
	request->key = scan.has_pattern ? prefix_of(scan.pattern) : view_of(NULL, 0);
	request->client_flags = scan.type;
}

/* Whether a call asks for another page, when there is one. */
static bool
scan_goes_on(const struct resp_compose *c, const struct resp_scan *scan)
{
	const struct resp_memory *memory = c->state->memory;

	if (memory->gathered_count == 0 && !(c->state->mode & RESP_MODE_NESTED)) /* a step's time stands still */
		return c->reply->now->mono_ns - memory->sum < SCAN_EMPTY_NS;
	return memory->gathered_count < (uint64_t)scan->count && memory->next < SCAN_ROUNDS;
}

void
resp_compose_scan(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;
	struct resp_args args;
	struct resp_scan scan;
	enum walk_step step = judge_page(c, run->responses);
	const struct view *pattern;
	char text[24];
	bool more;

	resp_args_of(c, run, &args);
	resp_scan_options(&args, 1, &scan);
	pattern = scan.nothing ? &(struct view){ NULL, 0 } : scan.has_pattern ? &scan.pattern : NULL;
	/* Starting again at this node would not find keys that have gone to a node which the client is done with. */
	if (step == WALK_RESTARTED && scan.cursor != 0 && scope_of(c->reply->facts) == WALK_NODE) {
		outq_clear(c->reply->blocks, &memory->gathered);
		resp_reply(c, RESP_REPLY_CURSOR_OUTDATED);
		memory->finished = true;
		return;
	}
	if (!take_page(c, step, run->responses, pattern))
		return;
	more = !scan.nothing && move_on(c, run->responses);
	if (more && scan_goes_on(c, &scan))
		return;
	snprintf(text, sizeof text, "%llu", (unsigned long long)(more ? walk_cursor(&memory->walk) : 0));
	resp_array(&c->out, 2);
	resp_bulk_text(&c->out, text);
	put_gathered(c);
}

/* --- RANDOMKEY ---------------------------------------------------------------------- */

enum { TALLIES, ANYWHERE, FROM_THERE_ON };

/* A shard by its share of all keys, then a position of it, and the first key from there on. */
void
resp_parse_randomkey(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;

	if (!resp_goes_on(p)) {
		resp_go_on(p);
	} else if (resp_is_over(p)) {
		return;
	} else if (memory->phase == TALLIES) {
		ask_there(p, REQUEST_TALLY, 1);
	} else {
		struct request *request = ask_there(p, REQUEST_RANDOM, 1);

		request->version = memory->sum;
		request->offset = memory->phase == FROM_THERE_ON;
		if (memory->phase == ANYWHERE)
			request->handle = prng_first(memory->sum);
		memory->phase = FROM_THERE_ON;
	}
}

/*
 * Each shard takes the place of the one chosen so far with the chance that its keys have among all up to here. Nodes that do not
 * answer are passed over: any key will do.
 */
static void
choose_shard(struct resp_compose *c, const struct response *response)
{
	struct resp_memory *memory = c->state->memory;
	uint32_t keys = response->status == OP_STATUS_OK ? response->total_len : 0;
	enum walk_step step = judge_page(c, response);

	if (!(step == WALK_FAILED && is_unanswered(response)) && !accept_page(c, step, response))
		return;
	memory->sum += keys;
	if (keys > 0 && prng_first(c->reply->now->mono_ns ^ memory->sum) % memory->sum < keys)
		memory->chosen = memory->walk;
	if (move_on(c, response))
		return;
	if (memory->sum == 0) {
		resp_null(c);
		memory->finished = true;
		return;
	}
	memory->phase = ANYWHERE;
	memory->sum = prng_first(prng_first(c->reply->now->mono_ns) + memory->draws++); /* a step's time stands still */
	memory->walk = memory->chosen;
}

void
resp_compose_randomkey(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;

	if (memory->phase == TALLIES) {
		choose_shard(c, run->responses);
		return;
	}
	if (!take_page(c, judge_page(c, run->responses), run->responses, NULL))
		return;
	if (run->responses->number != 0)
		move_on(c, run->responses);
	else
		memory->walk.position = 0; /* once more from the start of this shard */
	if (memory->gathered_count == 1) {
		resp_flush(&c->out);
		if (c->out.muted)
			outq_clear(c->reply->blocks, &memory->gathered);
		else
			outq_splice(c->reply->out, &memory->gathered);
		memory->finished = true;
	} else if (run->responses->number == 0 && ++memory->ends == 2) {
		resp_null(c);
		memory->finished = true;
	}
}

/* --- keys of one slot --------------------------------------------------------------- */

/* CLUSTER COUNTKEYSINSLOT, GETKEYSINSLOT. */
void
resp_parse_cluster_slot_keys(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;
	int64_t slot, most = INT64_MAX;

	if (resp_refuse_without_cluster(p))
		return;
	if (!resp_number(p->args.at[2], &slot)) {
		resp_refuse(p, RESP_REPLY_NOT_INTEGER);
	} else if (slot < 0 || slot >= SLOT_COUNT) {
		resp_refuse(p, p->args.count == 4 ? RESP_REPLY_BAD_SLOT_KEYS : RESP_REPLY_BAD_SLOT);
	} else if (p->args.count == 4 && !resp_number(p->args.at[3], &most)) {
		resp_refuse(p, RESP_REPLY_NOT_INTEGER);
	} else if (most < 0) {
		resp_refuse(p, RESP_REPLY_BAD_SLOT_KEYS);
	} else if (most == 0) {
		resp_refuse(p, RESP_REPLY_EMPTY);
	} else if (!resp_goes_on(p)) {
		resp_go_on(p);
	} else if (resp_is_over(p)) {
		return;
	} else if (memory->phase == TALLIES) {
		ask_page(p, WALK_NODE, REQUEST_IN_SLOT | REQUEST_TALLY, 1)->slot = (uint16_t)slot;
	} else {
		uint64_t left = (memory->sum < (uint64_t)most ? memory->sum : (uint64_t)most) - memory->gathered_count;

		ask_page(p, WALK_NODE, REQUEST_IN_SLOT, (uint32_t)left)->slot = (uint16_t)slot;
	}
}

/* How many keys the slot has: the answer, or where the walk may end. */
static void
take_slot_count(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;

	if (!accept_page(c, judge_page(c, run->responses), run->responses))
		return;
	memory->phase = ANYWHERE;
	memory->sum = run->responses->total_len;
	if (run->command->verb != RESP_CLUSTER_COUNTKEYSINSLOT && memory->sum > 0)
		return;
	if (run->command->verb == RESP_CLUSTER_COUNTKEYSINSLOT)
		resp_integer(&c->out, (int64_t)memory->sum);
	else
		resp_array(&c->out, 0);
	memory->finished = true;
}

void
resp_compose_cluster_slot_keys(struct resp_compose *c, const struct resp_run *run)
{
	if (c->state->memory->phase == TALLIES)
		take_slot_count(c, run);
	else if (take_page(c, judge_page(c, run->responses), run->responses, NULL) &&
	    (run->responses->number == 0 || run->requests->length == run->responses->total_len ||
	    !move_on(c, run->responses)))
		put_gathered(c);
}
