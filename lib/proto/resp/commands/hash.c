/*
 * hash.c - commands that read a hash. Those that write have handlers (serve/redis/types/hash.c).
 *
 * A read gets a flat hash (collection/hash.h) at any worker, and picks its fields from it here. Of a large hash, the
 * owner puts only the wanted fields into it, or composes the reply itself (proto/flat.h).
 */
#include "proto/resp/resp.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/flat.h"
#include "proto/resp/delegate/parts.h"
#include "proto/resp/delegate/single.h"
#include "proto/resp/commands/hash_operation.h"
#include "proto/resp/length.h"

static void
want_fields(const struct resp_parse *p, struct request *request, enum flat_wish wish, enum flat_reader reader)
{
	request_want_flat(request, wish);
	request->offset = reader | (p->state->shown & RESP_SHOWN_3 ? FLAT_READS_RESP3 : 0);
}

/* For names that one request cannot hold. */
static void
delegate_read(struct resp_parse *p)
{
	if (p->state->mode & RESP_MODE_NESTED)
		resp_parse_nested_single(p);
	else
		resp_delegate_handled(p);
}

/* HGET, HEXISTS, HSTRLEN, HGETALL, HKEYS, HVALS. */
void
resp_parse_hash_read(struct resp_parse *p)
{
	const enum resp_verb verb = p->command->verb;
	struct request *request;

	if (resp_is_long(&p->args)) {
		delegate_read(p);
		return;
	}
	if (!(request = resp_key_request(p, OP_GET, p->args.at[1])))
		return;
	if (p->args.count > 2) {
		want_fields(p, request, FLAT_FIELD,
		    verb == RESP_HGET ? FLAT_HGET : verb == RESP_HEXISTS ? FLAT_HEXISTS : FLAT_HSTRLEN);
		request->value = p->args.at[2];
	} else {
		want_fields(p, request, FLAT_HASH,
		    verb == RESP_HGETALL ? FLAT_HGETALL : verb == RESP_HKEYS ? FLAT_HKEYS : FLAT_HVALS);
		p->may_be_long = true;
	}
}

/* With more names than one message holds, the command is delegated. Where it cannot be, it gets the whole hash. */
void
resp_parse_hmget(struct resp_parse *p)
{
	struct request *request;

	if (p->args.text.len <= VALUE_LEN_MAX) {
		if ((request = resp_hash_request_of_arguments(p, OP_GET)) != NULL)
			want_fields(p, request, FLAT_FIELDS, FLAT_HMGET);
	} else if ((p->state->mode & RESP_MODE_NESTED) || !resp_may_be_joined(p) || resp_is_long(&p->args)) {
		delegate_read(p);
	} else if ((request = resp_key_request(p, OP_GET, p->args.at[1])) != NULL) {
		request_want_flat(request, FLAT_SHORT_HASH);
	}
}

void
resp_parse_hlen(struct resp_parse *p)
{
	struct request *request = resp_key_request(p, OP_GET, p->args.at[1]);

	if (request)
		request_want_flat(request, FLAT_COUNT);
}

/* Sets *hash to the hash that was read, which is empty for a missing key. Returns false after composing a reply. */
static bool
read_hash(struct resp_compose *c, const struct resp_run *run, struct view *hash)
{
	const struct response *response = run->responses;
	const bool is_hash = resp_type_of(response) == TYPE_HASH;

	*hash = is_hash ? response->value : view_of(NULL, 0);
	if (response_is_flat_reply(response)) {
		resp_put_value(&c->out, response);
		return false;
	}
	if (response->status == OP_STATUS_TOO_LARGE || (is_hash && tree_has_flags(response->client_flags))) {
		resp_reply(c, RESP_REPLY_HASH_REPLY);
		return false;
	}
	if (response->status != OP_STATUS_OK || is_hash)
		return !resp_failed(c, response);
	resp_reply(c, RESP_REPLY_WRONG_TYPE);
	return false;
}

/* A large value is sent from the item. */
static void
put_value(struct resp_compose *c, const struct resp_run *run, struct view value)
{
	resp_value(c, &(struct response){ .value = value, .pins = run->responses->pins });
}

/* HGET, HEXISTS, HSTRLEN. */
void
resp_compose_hash_field(struct resp_compose *c, const struct resp_run *run)
{
	struct hash_spot spot;
	struct resp_args args;
	struct view hash;
	bool found;

	if (!read_hash(c, run, &hash))
		return;
	resp_args_of(c, run, &args);
	found = hash_find(hash, args.at[2], &spot);
	if (run->command->verb == RESP_HEXISTS)
		resp_integer(&c->out, found);
	else if (run->command->verb == RESP_HSTRLEN)
		resp_integer(&c->out, spot.value.len);
	else if (found)
		put_value(c, run, spot.value);
	else
		resp_null(c);
}

void
resp_compose_hmget(struct resp_compose *c, const struct resp_run *run)
{
	struct hash_index index;
	struct resp_args args;
	struct view hash, name, value;
	uint32_t size;
	void *room;

	resp_forget_hash_list(c, run);
	if (!read_hash(c, run, &hash))
		return;
	size = hash_index_size(hash_count(hash));
	room = blocks_take(c->reply->blocks, size);
	if (!room) {
		resp_reply(c, RESP_REPLY_NO_BLOCK);
		return;
	}
	index = hash_index_build(room, hash, c->reply->now->mono_ns);
	resp_args_of(c, run, &args);
	resp_array(&c->out, args.count - 2);
	for (struct resp_walk walk = resp_walk_from(&args, 2); resp_walk_next(&walk, &name);) {
		const uint32_t rank = hash_index_find(&index, name);

		if (rank == HASH_NO_RANK) {
			resp_null(c);
			continue;
		}
		hash_index_at(&index, rank, &value);
		put_value(c, run, value);
	}
	blocks_give(c->reply->blocks, room, size);
}

void
resp_compose_hlen(struct resp_compose *c, const struct resp_run *run)
{
	struct view hash;

	if (resp_type_of(run->responses) == TYPE_HASH && tree_has_flags(run->responses->client_flags))
		resp_integer(&c->out, tree_head_read(run->responses->value, 0).count - run->responses->offset);
	else if (read_hash(c, run, &hash))
		resp_integer(&c->out, hash_count(hash));
}

void
resp_put_fields(struct resp_compose *c, enum resp_verb verb, const struct response *response)
{
	struct view rest = response->value, name, value;

	if (verb == RESP_HGETALL && hash_is_canonical(rest)) {
		resp_put_value(&c->out, response);
		return;
	}
	while (hash_next(&rest, &name, &value)) {
		if (verb != RESP_HVALS)
			resp_bulk(&c->out, name);
		if (verb != RESP_HKEYS)
			resp_value(c, &(struct response){ .value = value, .pins = response->pins });
	}
}

/* HGETALL, HKEYS, HVALS. The fields of further parts count too, and any part may be empty. */
void
resp_compose_hash_all(struct resp_compose *c, const struct resp_run *run)
{
	enum resp_verb verb = run->command->verb;
	struct view hash;
	uint64_t count;

	if (!read_hash(c, run, &hash))
		return;
	count = run->responses->status == OP_STATUS_OK ? (uint64_t)hash_count(hash) + run->responses->offset : 0;
	if (verb == RESP_HGETALL)
		resp_map(c, count);
	else
		resp_array(&c->out, count);
	if (count > 0)
		resp_put_fields(c, verb, run->responses);
}

/* Redis checks the cursor first, then the key, and the options only if the hash exists. */
void
resp_parse_hscan(struct resp_parse *p)
{
	struct request *request = NULL;
	struct resp_scan scan;
	const enum resp_reply_code code = resp_scan_options(&p->args, 2, &scan);

	if (code == RESP_REPLY_BAD_CURSOR)
		resp_refuse(p, RESP_REPLY_BAD_CURSOR);
	else
		request = resp_key_request(p, OP_GET, p->args.at[1]);
	if (!request)
		return;
	if (code != RESP_REPLY_COMPOSED) { /* only the key's type matters, so it asks for no field */
		request_want_flat(request, FLAT_FIELDS);
		return;
	}
	want_fields(p, request, FLAT_SCAN, scan.no_values ? FLAT_HSCAN_NAMES : FLAT_HSCAN);
	request->value = scan.has_pattern ? scan.pattern : view_text("*");
	request->handle = scan.cursor;
	request->delta = (uint64_t)scan.count;
}

static bool
next_match(struct view *rest, const struct resp_scan *scan, struct glob_effort *effort, struct view *name,
    struct view *value)
{
	while (hash_next(rest, name, value))
		if (!scan->has_pattern || glob_selects(scan->pattern, *name, effort))
			return true;
	return false;
}

/* Of a small hash it returns all fields in one call, whatever the cursor and COUNT are, as Redis does. */
void
resp_compose_hscan(struct resp_compose *c, const struct resp_run *run)
{
	struct view hash, name, value;
	enum resp_reply_code code;
	struct resp_args args;
	struct resp_scan scan;
	struct glob_effort counting = { 0 }, writing = { 0 };
	uint64_t count = 0;
	char cursor[16];

	if (!read_hash(c, run, &hash))
		return;
	resp_args_of(c, run, &args);
	code = resp_scan_options(&args, 2, &scan);
	if (code != RESP_REPLY_COMPOSED && run->responses->status == OP_STATUS_OK) {
		resp_reply(c, code);
		return;
	}
	for (struct view rest = hash; next_match(&rest, &scan, &counting, &name, &value);)
		count++;
	if (counting.too_much) {
		resp_reply(c, RESP_REPLY_PATTERN_TOO_SLOW);
		return;
	}
	resp_array(&c->out, 2);
	snprintf(cursor, sizeof cursor, "%" PRIu32,
	    run->responses->status == OP_STATUS_OK ? run->responses->offset : 0);
	resp_bulk_text(&c->out, cursor);
	resp_array(&c->out, scan.no_values ? count : 2 * count);
	for (; count > 0 && next_match(&hash, &scan, &writing, &name, &value); count--) {
		resp_bulk(&c->out, name);
		if (!scan.no_values)
			put_value(c, run, value);
	}
}
