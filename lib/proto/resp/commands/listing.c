/* listing.c - commands that walk through the shards: DBSIZE, KEYS, SCAN, RANDOMKEY, and those on a slot's keys. */
#include <stdio.h>

#include "base/prng.h"
#include "proto/resp/delegate/splice.h"
#include "proto/rights.h"
#include "ring/slot.h"

/* --- pages -------------------------------------------------------------------------- */

/* A reserved beginning would name another database. */
struct view
resp_pattern_prefix(struct view pattern)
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

/* --- gathering keys ----------------------------------------------------------------- */

/* A stretch of work that adds keys to those gathered. */
struct gathering {
	const struct view *pattern; /* or NULL */
	const struct acl_user *user;
	struct glob_effort effort;
	struct resp_out out;
};

static void
begin_gathering(struct resp_compose *c, struct gathering *g, const struct view *pattern)
{
	g->pattern = pattern;
	g->user = stream_user(c->reply->facts);
	g->effort = (struct glob_effort){ 0 };
	resp_out_begin(&g->out, c->reply->blocks, &c->state->memory->gathered);
}

/* Takes a key if it matches and is the user's. */
static void
gather(struct resp_compose *c, struct gathering *g, struct view key)
{
	if ((g->pattern && !glob_selects(*g->pattern, key, &g->effort)) || !acl_allows_key(g->user, key, ACL_ANY))
		return;
	resp_bulk(&g->out, key);
	c->state->memory->gathered_count++;
}

/* False: the command has been answered by an error. */
static bool
end_gathering(struct resp_compose *c, struct gathering *g)
{
	resp_flush(&g->out);
	if (!g->out.failed && !g->effort.too_much)
		return true;
	outq_clear(c->reply->blocks, &c->state->memory->gathered);
	resp_reply(c, g->out.failed ? RESP_REPLY_TOO_MANY_KEYS : RESP_REPLY_PATTERN_TOO_SLOW);
	c->state->memory->finished = true;
	return false;
}

/* Gathers the keys of a page, but for those of take_changed(). False: there is no page, as with accept_page(). */
static bool
take_page(struct resp_compose *c, enum walk_step step, const struct response *response, const struct view *pattern)
{
	const struct changed_keys *changed = resp_splice_changed_keys(c->state);
	const struct resp_memory *memory = c->state->memory;
	struct reader in = reader_of(response->value.data, response->value.len);
	struct gathering g;

	if (!accept_page(c, step, response))
		return false;
	begin_gathering(c, &g, pattern);
	while (reader_left(&in) > 0 && !(memory->going == RESP_RANDOMKEY && memory->gathered_count > 0)) {
		struct view key = reader_view(&in, reader_le16(&in));

		if (!in.failed && !changed_keys_has(changed, key))
			gather(c, &g, key);
	}
	return end_gathering(c, &g);
}

/* Which of the keys that the transaction changes later a listing wants. All zero: each one that existed. */
struct selection {
	const struct view *pattern;
	bool has_type, has_slot;
	bool must_remain;
	uint8_t type;
	uint16_t slot;
	uint32_t first; /* the search begins at this index, and wraps around */
	uint64_t most;  /* keys gathered in all, unless 0 */
};

static bool
is_selected(const struct selection *wanted, struct changed_key key)
{
	return key.before != CHANGED_KEY_MISSING && (!wanted->has_type || key.before == wanted->type) &&
	    (!wanted->must_remain || key.after != CHANGED_KEY_MISSING) &&
	    (!wanted->has_slot || slot_of_key(key.name) == wanted->slot);
}

/* False: the command has been answered by an error. */
static bool
take_changed(struct resp_compose *c, struct selection wanted)
{
	const struct changed_keys *changed = resp_splice_changed_keys(c->state);
	const uint64_t most = wanted.most != 0 ? wanted.most : UINT64_MAX;
	struct gathering g;

	begin_gathering(c, &g, wanted.pattern);
	for (uint32_t i = 0; i < changed->count && c->state->memory->gathered_count < most; i++) {
		const struct changed_key key = changed_keys_at(changed, (wanted.first + i) % changed->count);

		if (is_selected(&wanted, key))
			gather(c, &g, key.name);
	}
	return end_gathering(c, &g);
}

/* Takes the transaction's later writes back from the count of a slot's keys, or with SLOT_COUNT of all keys. */
static uint64_t
count_before_changes(const struct resp_compose *c, uint64_t count, uint32_t slot)
{
	const struct changed_keys *changed = resp_splice_changed_keys(c->state);
	uint64_t before = 0;

	for (uint32_t i = 0; i < changed->count; i++) {
		const struct changed_key key = changed_keys_at(changed, i);

		if (slot != SLOT_COUNT && slot_of_key(key.name) != slot)
			continue;
		before += key.before != CHANGED_KEY_MISSING;
		count -= key.after != CHANGED_KEY_MISSING && count > 0; /* others may have deleted the key since */
	}
	return count + before;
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

/* --- DBSIZE and KEYS ---------------------------------------------------------------- */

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
		ask_there(p, 0, UINT32_MAX)->key = resp_pattern_prefix(p->args.at[1]);
}

/* KEYS lists each key once, so it starts again if a growing table has moved keys between two pages of a shard. */
static enum walk_step
judge_keys_page(struct resp_compose *c, const struct response *response)
{
	struct resp_memory *memory = c->state->memory;
	enum walk_step step = judge_page(c, response);

	if (step != WALK_PAGE)
		return step;
	if (walk_position(&memory->walk) != 0 && response->offset != memory->moved_below) {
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
	    !move_on(c, run->responses) && take_changed(c, (struct selection){ .pattern = &args.at[1] }))
		put_gathered(c);
}

/* --- SCAN --------------------------------------------------------------------------- */

/*
 * While a call has found nothing it goes on for so long, as many clients take an empty page for the end. Other
 * connections are served between the pages.
 */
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
		p->state->memory->walk = walk_of_cursor(scan.cursor, p->pass->facts->one_writer);
		return;
	}
	if (memory->sum == 0) /* the first page, or the first one after a restart */
		memory->sum = p->pass->now->mono_ns;
	left = (uint64_t)scan.count - (memory->gathered_count < (uint64_t)scan.count ? memory->gathered_count : 0);
	request = ask_there(p, scan.only, left < UINT32_MAX ? (uint32_t)left : UINT32_MAX);
	request->key = scan.has_pattern ? resp_pattern_prefix(scan.pattern) : view_of(NULL, 0);
	request->client_flags = scan.type;
}

/* Whether a call asks for another page, when there is one. */
static bool
scan_goes_on(const struct resp_compose *c, const struct resp_scan *scan)
{
	const struct resp_memory *memory = c->state->memory;

	if (memory->gathered_count == 0)
		return c->reply->now->mono_ns - memory->sum < SCAN_EMPTY_NS;
	return memory->gathered_count < (uint64_t)scan->count && memory->next < RESP_SCAN_PAGES;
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
	/* An iteration need not return a key that is removed before its end. */
	if (!take_changed(c, (struct selection){ pattern, .has_type = scan.only != 0, .type = (uint8_t)scan.type,
	    .must_remain = more }))
		return;
	snprintf(text, sizeof text, "%llu", (unsigned long long)(more ? walk_cursor(&memory->walk) : 0));
	resp_array(&c->out, 2);
	resp_bulk_text(&c->out, text);
	put_gathered(c);
}

/* --- RANDOMKEY ---------------------------------------------------------------------- */

enum { TALLIES, ANYWHERE, FROM_THERE_ON, IN_ALL_SHARDS };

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
	} else if (memory->phase == IN_ALL_SHARDS) {
		ask_there(p, 0, UINT32_MAX);
	} else {
		struct request *request = ask_there(p, REQUEST_RANDOM, 1);

		request->version = memory->sum;
		request->offset = memory->phase == FROM_THERE_ON;
		if (memory->phase == ANYWHERE)
			request->handle = prng_first(memory->sum);
		memory->phase = FROM_THERE_ON;
	}
}

/* This walk ends with an error at a node that does not answer. */
static void
search_all_shards(struct resp_memory *memory)
{
	memory->phase = IN_ALL_SHARDS;
	memory->walk = (struct walk){ 0 };
}

/* Answers with the gathered key, or else with one that the transaction changes later, or else with nil. */
static void
put_random_key(struct resp_compose *c)
{
	struct resp_memory *memory = c->state->memory;

	if (!take_changed(c, (struct selection){ .first = (uint32_t)(memory->sum >> 33), .most = 1 }))
		return;
	if (memory->gathered_count == 0)
		resp_null(c);
	resp_flush(&c->out);
	if (c->out.muted)
		outq_clear(c->reply->blocks, &memory->gathered);
	else if (memory->gathered_count > 0)
		outq_splice(c->reply->out, &memory->gathered);
	memory->finished = true;
}

/*
 * Each shard takes the place of the one chosen so far with the chance that its keys have among all up to here.
 * Nodes that do not answer are passed over: any key will do.
 */
static void
choose_shard(struct resp_compose *c, const struct response *response)
{
	struct resp_memory *memory = c->state->memory;
	uint32_t keys = response->status == OP_STATUS_OK ? response->total_len : 0;
	enum walk_step step = judge_page(c, response);
	uint64_t count;

	if (!(step == WALK_FAILED && is_unanswered(response)) && !accept_page(c, step, response))
		return;
	memory->failed |= step == WALK_FAILED;
	memory->sum += keys;
	if (keys > 0 && prng_first(c->reply->now->mono_ns ^ memory->sum) % memory->sum < keys)
		memory->chosen = memory->walk;
	if (move_on(c, response))
		return;
	count = count_before_changes(c, memory->sum, SLOT_COUNT);
	memory->phase = ANYWHERE;
	memory->sum = prng_first(prng_first(c->reply->now->mono_ns) + memory->draws++); /* a round has one time */
	memory->walk = memory->chosen;
	if (count == 0 && memory->failed) /* nil would say that the absent node has no keys either */
		search_all_shards(memory);
	else if (count == 0 || memory->sum % count < count_before_changes(c, 0, SLOT_COUNT))
		put_random_key(c);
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
	if (memory->gathered_count > 0) {
		put_random_key(c);
	} else if (memory->phase == IN_ALL_SHARDS || run->responses->number != 0) {
		if (!move_on(c, run->responses))
			put_random_key(c);
	} else if (++memory->ends < 2) {
		walk_go_to(&memory->walk, 0); /* once more from the start of this shard */
	} else { /* its keys have expired, or are added later by the transaction */
		search_all_shards(memory);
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
	if (!resp_number(p->args.at[2], &slot) || (p->args.count == 4 && !resp_number(p->args.at[3], &most))) {
		resp_refuse(p, RESP_REPLY_NOT_INTEGER);
	} else if (slot < 0 || slot >= SLOT_COUNT || most < 0) {
		resp_refuse(p, p->args.count == 4 ? RESP_REPLY_BAD_SLOT_KEYS : RESP_REPLY_BAD_SLOT);
	} else if (most == 0) {
		resp_refuse(p, RESP_REPLY_EMPTY);
	} else if (!resp_goes_on(p)) {
		resp_go_on(p);
	} else if (resp_is_over(p)) {
		return;
	} else if (memory->phase == TALLIES) {
		ask_page(p, WALK_NODE, REQUEST_IN_SLOT | REQUEST_TALLY, 1)->slot = (uint16_t)slot;
	} else {
		uint64_t left = memory->sum - memory->gathered_count;

		ask_page(p, WALK_NODE, REQUEST_IN_SLOT, (uint32_t)left)->slot = (uint16_t)slot;
	}
}

/* How many keys the slot has: the answer, or where the walk may end. */
static void
take_slot_count(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;
	struct resp_args args;
	int64_t slot, most;

	if (!accept_page(c, judge_page(c, run->responses), run->responses))
		return;
	resp_args_of(c, run, &args);
	CHECK(resp_number(args.at[2], &slot));
	memory->phase = ANYWHERE;
	memory->sum = count_before_changes(c, run->responses->total_len, (uint32_t)slot);
	if (run->command->verb == RESP_CLUSTER_COUNTKEYSINSLOT) {
		resp_integer(&c->out, (int64_t)memory->sum);
		memory->finished = true;
		return;
	}
	CHECK(resp_number(args.at[3], &most));
	if (memory->sum > (uint64_t)most)
		memory->sum = (uint64_t)most;
	if (take_changed(c, (struct selection){ .has_slot = true, .slot = (uint16_t)slot, .most = memory->sum }) &&
	    memory->gathered_count == memory->sum)
		put_gathered(c);
}

void
resp_compose_cluster_slot_keys(struct resp_compose *c, const struct resp_run *run)
{
	const struct resp_memory *memory = c->state->memory;

	if (memory->phase == TALLIES)
		take_slot_count(c, run);
	else if (take_page(c, judge_page(c, run->responses), run->responses, NULL) &&
	    (run->responses->number == 0 || memory->gathered_count >= memory->sum || !move_on(c, run->responses)))
		put_gathered(c);
}
