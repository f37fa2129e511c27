/* key.c - commands on keys whatever their values, and on all keys: SCAN, KEYS, DBSIZE, RANDOMKEY. */
#include <stdio.h>

#include "proto/resp/resp.h"

#include "base/bytes.h"
#include "base/prng.h"

/* --- what is known of a key --------------------------------------------------------- */

/* The key stands last in those that have a subcommand. */
void
resp_parse_meta(struct resp_parse *p)
{
	resp_key_request(p, OP_META, p->args.at[p->command->first]);
}

void
resp_compose_type(struct resp_compose *c, const struct resp_run *run)
{
	if (!resp_failed(c, run->responses))
		resp_simple(&c->out, resp_is_hash(run->responses) ? "hash" : run->responses->status == OP_STATUS_OK ? "string" : "none");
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

/* What Redis would choose for this value when it is SET: it says what kind of value it is. */
void
resp_compose_object_encoding(struct resp_compose *c, const struct resp_run *run)
{
	struct view value = run->responses->value;
	int64_t number;

	if (is_missing(c, run->responses))
		return;
	resp_bulk_text(&c->out, resp_is_hash(run->responses) ? "listpack" : resp_number(value, &number) ? "int" : value.len <= 44 ? "embstr" : "raw");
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
	resp_key_request(p, OP_META, args[2]);
}

/* An item's header and its position in the table (store/item.h, store/keymap.h), beside its key and value. */
enum { ITEM_OVERHEAD = 28 + 28 };

void
resp_compose_memory_usage(struct resp_compose *c, const struct resp_run *run)
{
	if (!is_missing(c, run->responses))
		resp_integer(&c->out, ITEM_OVERHEAD + (int64_t)run->requests->key.len + run->responses->total_len);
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
		resp_request(p, OP_FLUSH);
	else
		resp_refuse(p, RESP_REPLY_SYNTAX);
}

void
resp_compose_flush(struct resp_compose *c, const struct resp_run *run)
{
	if (!resp_failed(c, run->responses))
		resp_simple(&c->out, "OK");
}

/* What a pattern begins with, whatever matches it. */
static struct view
prefix_of(struct view pattern)
{
	uint32_t len = 0;

	while (len < pattern.len && !strchr("*?[\\", pattern.data[len]) && pattern.data[len] != 0)
		len++;
	return view_of(pattern.data, len);
}

/* A page of keys of a shard of this node, from where the walk is; the composer moves on. */
static struct request *
ask_page(struct resp_parse *p, uint32_t slot, uint32_t options, uint32_t length)
{
	struct request *request = resp_request(p, OP_KEYS);

	request->slot = (uint16_t)slot;
	request->handle = p->state->memory->cursor;
	request->options = REQUEST_WIDE | options;
	request->length = length;
	p->state->memory->next++;
	p->stop = true;
	return request;
}

/* Who can get every key here is told of every key. Clients that are sent to each key's owner ask each node for its own. */
static bool
covers_cluster(const struct stream_facts *facts)
{
	return facts->ring && !facts->redirect;
}

/*
 * A page of the shard where the walk is, whichever member's. When that member is gone it goes on at the next one; behind the last
 * nothing is asked, and the composer finds an empty page.
 */
static struct request *
ask_there(struct resp_parse *p, uint32_t options, uint32_t length)
{
	const struct stream_facts *facts = p->pass->facts;
	struct resp_memory *memory = p->state->memory;
	struct request *request;
	uint16_t position;

	if (!covers_cluster(facts))
		return ask_page(p, memory->shard, options, length);
	position = stream_member_from(facts, memory->member);
	if (position != RING_NOBODY && facts->ring->topology.members[position].index != memory->member) {
		memory->member = facts->ring->topology.members[position].index;
		memory->shard = 0;
		memory->cursor = 0;
	}
	request = ask_page(p, memory->shard, options, length);
	if (position == RING_NOBODY)
		request->op = OP_NONE;
	else if (position != facts->self)
		request->delta = facts->ring->topology.members[position].id;
	return request;
}

/* The shard has been gone through: on to the next one, or the next member. False: that was the last. */
static bool
move_on(struct resp_compose *c, const struct response *response)
{
	struct resp_memory *memory = c->state->memory;

	memory->cursor = 0;
	if (++memory->shard < response->client_flags)
		return true;
	memory->shard = 0;
	memory->member++;
	return covers_cluster(c->reply->facts) && stream_member_from(c->reply->facts, memory->member) != RING_NOBODY;
}

/*
 * A cursor is a position in a shard of a member; 0 is the first one's beginning, and the end. It has 46 bits: some clients take it for a
 * double.
 */
enum { CURSOR_SHARD_SHIFT = 32, CURSOR_MEMBER_SHIFT = 36 };
_Static_assert(WORKER_MAX <= 1 << (CURSOR_MEMBER_SHIFT - CURSOR_SHARD_SHIFT), "a shard has so many bits");

static uint64_t
cursor_of(const struct resp_memory *memory)
{
	return (uint64_t)memory->member << CURSOR_MEMBER_SHIFT | (uint64_t)memory->shard << CURSOR_SHARD_SHIFT | memory->cursor;
}

static void
go_to(struct resp_memory *memory, uint64_t cursor)
{
	memory->cursor = (uint32_t)cursor;
	memory->shard = (uint32_t)(cursor >> CURSOR_SHARD_SHIFT) % WORKER_MAX;
	memory->member = (uint32_t)(cursor >> CURSOR_MEMBER_SHIFT);
}

/* An answer without the keys of a node that is absent would be taken for the whole. False: it is no failure. */
static bool
walk_failed(struct resp_compose *c, const struct response *response)
{
	const struct stream_facts *facts = c->reply->facts;
	uint16_t position = covers_cluster(facts) ? stream_member_from(facts, c->state->memory->member) : RING_NOBODY;
	bool dead = response->status == OP_STATUS_OWNER_DEAD;

	if (position == RING_NOBODY || (!dead && response->status != OP_STATUS_OWNER_TIMEOUT))
		return resp_failed(c, response);
	resp_format(&c->out, dead ? "-CLUSTERDOWN %s is dead; its keys would be missing\r\n" :
	    "-TRYAGAIN %s did not answer in time; its keys would be missing\r\n", facts->nodes[position].name);
	return true;
}

/* How the composer of a walk takes its next step from a page. */
enum page { PAGE_TAKEN, PAGE_AGAIN, PAGE_FAILED };

static enum page
take_page(struct resp_compose *c, const struct response *response, const struct view *pattern)
{
	struct resp_memory *memory = c->state->memory;
	struct reader in = reader_of(response->value.data, response->value.len);
	struct resp_effort effort = { 0 };
	struct resp_out out;

	if (response->status == OP_STATUS_BUSY)
		return PAGE_AGAIN;
	if (response->status == OP_STATUS_BAD_RANGE) {
		memory->cursor = 0; /* a cursor that is none: nothing is there */
		return PAGE_TAKEN;
	}
	if (walk_failed(c, response)) {
		outq_clear(c->reply->blocks, &memory->gathered);
		memory->finished = true;
		return PAGE_FAILED;
	}
	resp_out_begin(&out, c->reply->blocks, &memory->gathered);
	while (reader_left(&in) > 0) {
		struct view key = reader_view(&in, reader_le16(&in));

		if (in.failed || (pattern && !resp_glob(*pattern, key, false, &effort)))
			continue;
		resp_bulk(&out, key);
		memory->gathered_count++;
	}
	resp_flush(&out);
	if (out.failed || effort.too_much) {
		outq_clear(c->reply->blocks, &memory->gathered);
		resp_reply(c, out.failed ? RESP_REPLY_TOO_MANY_KEYS : RESP_REPLY_PATTERN_TOO_SLOW);
		memory->finished = true;
		return PAGE_FAILED;
	}
	memory->cursor = response->number;
	return PAGE_TAKEN;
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

	if (run->responses->status == OP_STATUS_BUSY)
		return;
	memory->finished = true;
	if (walk_failed(c, run->responses))
		return;
	memory->sum += run->responses->total_len;
	if (move_on(c, run->responses))
		memory->finished = false;
	else
		resp_integer(&c->out, (int64_t)memory->sum);
}

void
resp_parse_keys(struct resp_parse *p)
{
	if (!resp_goes_on(p))
		resp_go_on(p);
	else if (!resp_is_over(p))
		ask_there(p, 0, UINT32_MAX)->key = prefix_of(p->args.at[1]);
}

void
resp_compose_keys(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_args args;

	resp_args_of(c, run, &args);
	if (take_page(c, run->responses, &args.at[1]) == PAGE_TAKEN && c->state->memory->cursor == 0 && !move_on(c, run->responses))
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
			scan->only = resp_is(args->at[i + 1], "string") ? REQUEST_STRINGS : resp_is(args->at[i + 1], "hash") ? REQUEST_HASHES : 0;
			scan->nothing = scan->only == 0;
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
		go_to(p->state->memory, scan.cursor);
		p->state->memory->sum = p->pass->now->mono_ns;
		return;
	}
	left = (uint64_t)scan.count - (memory->gathered_count < (uint64_t)scan.count ? memory->gathered_count : 0);
	ask_there(p, scan.only, left < UINT32_MAX ? (uint32_t)left : UINT32_MAX)->key =
	    scan.has_pattern ? prefix_of(scan.pattern) : view_of(NULL, 0);
}

/* Whether a call asks for another page, when there is one. */
static bool
scan_goes_on(const struct resp_compose *c, const struct resp_scan *scan)
{
	const struct resp_memory *memory = c->state->memory;

	if (memory->gathered_count == 0)
		return c->reply->now->mono_ns - memory->sum < SCAN_EMPTY_NS;
	return memory->gathered_count < (uint64_t)scan->count && memory->next < SCAN_ROUNDS;
}

void
resp_compose_scan(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;
	struct resp_args args;
	struct resp_scan scan;
	char text[24];
	bool more;

	resp_args_of(c, run, &args);
	resp_scan_options(&args, 1, &scan);
	if (take_page(c, run->responses, scan.nothing ? &(struct view){ NULL, 0 } : scan.has_pattern ? &scan.pattern : NULL) !=
	    PAGE_TAKEN)
		return;
	more = !scan.nothing && (memory->cursor != 0 || move_on(c, run->responses));
	if (more && scan_goes_on(c, &scan))
		return;
	snprintf(text, sizeof text, "%llu", (unsigned long long)(more ? cursor_of(memory) : 0));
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

	if (response->status == OP_STATUS_BUSY)
		return;
	memory->sum += keys;
	if (keys > 0 && prng_first(c->reply->now->mono_ns ^ memory->sum) % memory->sum < keys)
		memory->chosen = cursor_of(memory);
	if (move_on(c, response))
		return;
	if (memory->sum == 0) {
		resp_null(c);
		memory->finished = true;
		return;
	}
	memory->phase = ANYWHERE;
	memory->sum = prng_first(c->reply->now->mono_ns);
	go_to(memory, memory->chosen);
}

void
resp_compose_randomkey(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;

	if (memory->phase == TALLIES) {
		choose_shard(c, run->responses);
		return;
	}
	if (take_page(c, run->responses, NULL) != PAGE_TAKEN)
		return;
	if (memory->gathered_count == 1) {
		resp_flush(&c->out);
		if (c->out.muted)
			outq_clear(c->reply->blocks, &memory->gathered);
		else
			outq_splice(c->reply->out, &memory->gathered);
		memory->finished = true;
	} else if (memory->cursor == 0 && ++memory->ends == 2) {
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
		ask_page(p, (uint32_t)slot, REQUEST_IN_SLOT | REQUEST_TALLY, 1);
	} else {
		uint64_t left = (memory->sum < (uint64_t)most ? memory->sum : (uint64_t)most) - memory->gathered_count;

		ask_page(p, (uint32_t)slot, REQUEST_IN_SLOT, (uint32_t)left);
	}
}

/* How many keys the slot has: the answer, or where the walk may end. */
static void
take_slot_count(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;

	if (run->responses->status == OP_STATUS_BUSY)
		return;
	memory->phase = ANYWHERE;
	memory->sum = run->responses->total_len;
	if (resp_failed(c, run->responses))
		memory->finished = true;
	else if (run->command->verb != RESP_CLUSTER_COUNTKEYSINSLOT && memory->sum > 0)
		return;
	else if (run->command->verb == RESP_CLUSTER_COUNTKEYSINSLOT)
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
	else if (take_page(c, run->responses, NULL) == PAGE_TAKEN &&
	    (c->state->memory->cursor == 0 || run->requests->length == run->responses->total_len))
		put_gathered(c);
}
