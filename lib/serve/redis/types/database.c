/* database.c - within a step, the commands on all keys of a database: the listings and the flushes. */
#include "base/mutation.h"
#include "proto/resp/writing.h"
#include "serve/decimal.h"
#include "serve/list.h"
#include "serve/redis/run/attempt.h"
#include "serve/redis/run/reply.h"

enum { WORK_PER_MATCH_STEP = 4 };

/* A step lists keys only if its scope is all keys, so one shard has them. */
struct listing {
	struct request request;     /* for the next page; its `handle` is 0 after the last one */
	struct response page;
	const struct view *pattern; /* or NULL */
	struct glob_effort effort;
	uint8_t *start;             /* of the keys in the reply */
	int64_t count;
	uint8_t prefix[STORED_KEY_LEN_MAX];
};

static void
begin_listing(struct call *call, struct listing *listing, const struct view *pattern, uint32_t options)
{
	const struct view prefix = pattern ? resp_pattern_prefix(*pattern) : view_text("");

	memset(listing, 0, offsetof(struct listing, prefix));
	listing->request = (struct request){ .op = OP_KEYS, .options = REQUEST_WIDE | options, .length = UINT32_MAX,
		.key = key_in_database(listing->prefix, call->database, prefix) };
	listing->pattern = pattern;
	listing->start = call->out.at;
}

/* Returns false after a failure. A made-up position is an empty last page. */
static ON_WORKER bool
read_page(struct call *call, struct listing *listing)
{
	struct attempt *attempt = call->attempt;
	uint32_t items = list_page(attempt->serve, attempt->now, &listing->request, attempt->page, &listing->page);

	if (listing->page.status != OP_STATUS_OK && listing->page.status != OP_STATUS_BAD_RANGE) {
		call_abort(call, listing->page.status);
		return false;
	}
	if (attempt->hold)
		attempt->hold->has_listed = true;
	attempt->read_staged = true;
	if (listing->request.options & (REQUEST_TALLY | REQUEST_RANDOM))
		items += write_set_count(attempt->writes);
	listing->request.handle = listing->page.number;
	return workspace_charge(&call->space, WORK_PER_REQUEST + (uint64_t)items * WORK_PER_WALKED);
}

/* Replies with the page's keys that match and are the user's, until there are `most` in all. */
static void
take_keys(struct call *call, struct listing *listing, int64_t most)
{
	struct reader in = reader_of(listing->page.value.data, listing->page.value.len);
	const uint64_t steps = listing->effort.steps;

	while (reader_left(&in) > 0 && listing->count < most && !call_has_failed(call)) {
		const struct view key = reader_view(&in, reader_le16(&in));

		if ((listing->pattern && !glob_selects(*listing->pattern, key, &listing->effort)) ||
		    !acl_allows_key(attempt_user(call->attempt), key, ACL_ANY))
			continue;
		reply_bulk(call, key);
		listing->count++;
	}
	workspace_charge(&call->space, (listing->effort.steps - steps) * WORK_PER_MATCH_STEP);
	if (listing->effort.too_much)
		call_refuse(call, RESP_REPLY_PATTERN_TOO_SLOW);
	listing->effort = (struct glob_effort){ 0 }; /* each page may take the same effort */
}

/* Makes the keys an array, behind the cursor of a SCAN if there is one. */
static void
end_listing(struct call *call, const struct listing *listing, const uint64_t *cursor)
{
	uint8_t head[3 * RESP_HEAD_LEN_MAX + DECIMAL_LEN_MAX + 2];
	struct writer out = writer_of(head, sizeof head);
	char text[DECIMAL_LEN_MAX];

	if (cursor) {
		resp_write_head(&out, '*', 2);
		resp_write_bulk(&out, view_of(text, decimal_compose(*cursor, text)));
	}
	resp_write_head(&out, '*', listing->count);
	reply_insert(call, listing->start, view_of(head, (uint32_t)(out.at - head)));
}

void
handle_dbsize(struct call *call)
{
	struct listing listing;

	begin_listing(call, &listing, NULL, REQUEST_TALLY);
	if (read_page(call, &listing))
		reply_integer(call, listing.page.total_len);
}

/* KEYS lists each key once, so it starts again if a growing table has moved keys between two slices of a long step. */
void
handle_keys(struct call *call)
{
	struct listing listing;
	uint32_t moved_below = 0;

	begin_listing(call, &listing, &call->args[1], 0);
	for (bool is_first = true; !call_has_failed(call) && read_page(call, &listing);) {
		if (!is_first && listing.page.offset != moved_below) {
			call->out.at = listing.start;
			listing.count = listing.request.handle = 0;
			is_first = true;
			continue;
		}
		is_first = false;
		moved_below = listing.page.offset;
		take_keys(call, &listing, INT64_MAX);
		if (listing.request.handle == 0)
			break;
	}
	end_listing(call, &listing, NULL);
}

/* SCAN cursor [MATCH pattern] [COUNT count] [TYPE type] */
void
handle_scan_keys(struct call *call)
{
	const struct serve_ring *ring = call->attempt->serve->ring;
	struct resp_scan scan;
	const enum resp_reply_code refusal = resp_scan_options(call->parsed, 1, &scan);
	struct walk walk = ring && ring->self != RING_NOBODY ? walk_in_step(scan.cursor, &ring->snapshot, ring->self) :
	    walk_of_cursor(scan.cursor, true);
	struct listing listing;

	if (refusal != RESP_REPLY_COMPOSED)
		call_refuse(call, refusal);
	begin_listing(call, &listing, scan.has_pattern ? &scan.pattern : NULL, scan.only);
	listing.request.client_flags = scan.type;
	listing.request.handle = scan.nothing ? 0 : walk_position(&walk);
	for (uint32_t pages = 0; !scan.nothing && pages < RESP_SCAN_PAGES && listing.count < scan.count; pages++) {
		const int64_t left = scan.count - listing.count;

		listing.request.length = left < UINT32_MAX ? (uint32_t)left : UINT32_MAX;
		if (call_has_failed(call) || !read_page(call, &listing))
			return;
		take_keys(call, &listing, INT64_MAX);
		if (listing.request.handle == 0)
			break;
	}
	walk_go_to(&walk, listing.request.handle);
	end_listing(call, &listing, &(uint64_t){ listing.request.handle != 0 ? walk_cursor(&walk) : 0 });
}

/* If the key at a random position will not do, it takes the first one behind that, as if the table were a ring. */
void
handle_randomkey(struct call *call)
{
	struct listing listing;

	begin_listing(call, &listing, NULL, REQUEST_RANDOM);
	listing.request.version = prng_next(call_random(call));
	listing.request.handle = prng_next(call_random(call));
	for (uint32_t ends = 0; listing.count == 0 && ends < 2 && read_page(call, &listing);) {
		take_keys(call, &listing, 1);
		listing.request.options = REQUEST_WIDE;
		ends += listing.request.handle == 0;
	}
	if (listing.count == 0)
		reply_null(call);
}

/* FLUSHALL, FLUSHDB [ASYNC | SYNC]. Only the step sees the flush before its commit. */
void
handle_flush(struct call *call)
{
	struct attempt *attempt = call->attempt;

	if (!resp_has_flush_options(call->parsed, 1))
		call_refuse(call, RESP_REPLY_SYNTAX);
	if (!workspace_charge(&call->space, (uint64_t)write_set_count(attempt->writes) * WORK_PER_WALKED))
		return;
	write_set_flush(attempt->writes, call->verb == RESP_FLUSHDB ? scope_of_database(call->database) : SCOPE_ALL,
	    MUTATED(&attempt->serve->config, FLUSH_KEEPS_EARLIER_WRITES));
	attempt->flushes++;
	reply_ok(call);
}
