/*
 * watch.c - WATCH and UNWATCH.
 *
 * WATCH asks for the versions of its keys, in as many passes as that takes, and keeps them for EXEC (transaction.c).
 */
#include "base/check.h"
#include "base/relief.h"
#include "proto/resp/delegate/delegate.h"

enum {
	ENTRY_HEAD_LEN = 12,
	WATCHED_LEN_MAX = 768 << 10, /* the rest of a delegated request is left to the transaction's commands */
};

void
resp_parse_unwatch(struct resp_parse *p)
{
	/* Within EXEC the keys have been let go already. */
	if (!p->replayed)
		resp_forget_watched(p->state, p->pass->blocks);
	resp_refuse(p, RESP_REPLY_OK);
}

static enum resp_reply_code
find_refusal(const struct resp_parse *p)
{
	uint64_t len = p->state->memory ? p->state->memory->watched.len : 0;
	struct view key;

	if (p->state->mode & RESP_MODE_MULTI)
		return RESP_REPLY_WATCH_INSIDE;
	for (struct resp_walk walk = resp_walk_from(&p->args, 1); resp_walk_next(&walk, &key);) {
		if (!resp_is_key(key))
			return resp_key_error(key);
		len += ENTRY_HEAD_LEN + (key_needs_prefix(p->state->database, key) ? DATABASE_PREFIX_LEN : 0) + key.len;
	}
	if (len > WATCHED_LEN_MAX)
		return RESP_REPLY_WATCHED_MANY;
	return (p->state->memory && len <= p->state->memory->watched.size) ||
	    relief_allows_keeping(p->pass->blocks, (uint32_t)len) ? RESP_REPLY_COMPOSED : RESP_REPLY_KEEPS_TOO_MUCH;
}

static void
ask_for_part(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;
	struct resp_walk walk = resp_walk_from(&p->args, 1);
	struct view key;

	if (memory->next != 0) {
		walk.index = memory->next;
		walk.at = memory->next_at;
	}
	while (p->pass->count < FRAME_OPS_MAX && resp_walk_next(&walk, &key))
		resp_key_request(p, OP_META, key)->initial = RESP_PART;
	memory->total = p->args.count - 1;
	memory->next = walk.index;
	memory->next_at = walk.at;
	if (walk.index == p->args.count)
		resp_went_on(p);
}

void
resp_parse_watch(struct resp_parse *p)
{
	const uint32_t count = p->args.count - 1;
	enum resp_reply_code refusal;

	if (resp_goes_on(p)) {
		ask_for_part(p);
		return;
	}
	refusal = find_refusal(p);
	if (refusal != RESP_REPLY_COMPOSED) {
		resp_refuse(p, refusal);
	} else if (count > FRAME_OPS_MAX) {
		resp_go_on(p);
	} else if (resp_room(p, count)) {
		for (uint32_t i = 1; i <= count; i++)
			resp_key_request(p, OP_META, p->args.at[i]);
		/* EXEC, which may stand behind it, wants to know the versions. */
		p->stop = p->pass->settle = true;
	}
}

/* A key that is kept twice does no harm, so the search is short. */
static bool
is_watched(const struct resp_memory *memory, struct view key)
{
	struct reader in = resp_piece_reader(&memory->watched);
	struct view watched;
	uint64_t version;

	for (uint32_t i = 0; i < FRAME_OPS_MAX && resp_watched_next(&in, &watched, &version); i++)
		if (view_equal(watched, key))
			return true;
	return false;
}

static bool
watch_key(struct resp_memory *memory, struct blocks *blocks, struct view key, uint64_t version)
{
	uint8_t head[ENTRY_HEAD_LEN];

	if (!resp_piece_reserve(&memory->watched, blocks, memory->watched.len + sizeof head + key.len))
		return false;
	store_le64(head, version);
	store_le32(head + 8, key.len);
	CHECK(resp_piece_add(&memory->watched, blocks, head, sizeof head) &&
	    resp_piece_add(&memory->watched, blocks, key.data, key.len));
	return true;
}

static bool
watch_all(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = resp_memory(c->state, c->reply->blocks);

	if (memory && !memory->watchers && c->reply->facts->meter.stats) {
		memory->watchers = &c->reply->facts->meter.stats->watching;
		counters_bump(memory->watchers, 1);
	}
	for (uint32_t i = 0; memory && i < run->count; i++) {
		const struct response *response = &run->responses[i];
		const struct view key = run->requests[i].key;

		if (!is_watched(memory, key) &&
		    !watch_key(memory, c->reply->blocks, key, response->status == OP_STATUS_OK ? response->version : 0))
			return false;
	}
	return memory != NULL;
}

void
resp_compose_watch(struct resp_compose *c, const struct resp_run *run)
{
	if (resp_any_failed(c, run))
		return;
	if (watch_all(c, run)) {
		if (run->last)
			resp_simple(&c->out, "OK");
	} else if (run->last) {
		resp_reply(c, RESP_REPLY_NO_BLOCK);
	} else {
		c->state->memory->tally.error = RESP_REPLY_NO_BLOCK;
	}
}
