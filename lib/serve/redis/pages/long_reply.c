#include "serve/redis/pages/long_reply.h"

#include <stdlib.h>

#include "collection/field_expiry.h"
#include "collection/flatten.h"
#include "serve/redis/pages/element_parts.h"
#include "serve/redis/pages/string.h"
#include "serve/redis/run/attempt.h"
#include "serve/redis/run/reply.h"
#include "store/snapshot.h"

enum { FIRST_PART_LEN = VALUE_LEN_MAX, SHARD_PART = 4, TICK_MS = 100, FREE_NAMES_LEN = 4096 };

/* Where a part begins. */
struct part_start {
	uint32_t left; /* elements of a range, or bytes; see has_numbered_parts() */
	struct element_cursor elements;
	struct dump_cursor dump;
};

struct long_reply {
	struct page_source source; /* first, for find_page() */
	struct long_reply *next;
	struct shard *shard;
	uint64_t handle;
	uint64_t used_ns; /* 0: its attempt is still running */
	struct part_start last, coming; /* the last part may be asked for again */
	/* a range */
	struct snapshot *snapshot;
	struct long_range range;
	uint8_t *names;
	/* a whole reply */
	uint8_t *bytes;
	uint32_t len; /* of that, or of the names */
};

/* --- the list --------------------------------------------------------------------------------- */

static ON_WORKER struct view
find_bytes(struct page_source *source, const struct tree_name *name, uint32_t number)
{
	const struct long_reply *reply = (struct long_reply *)(void *)source;

	(void)name;
	return snapshot_page(reply->shard, reply->snapshot, number);
}

static ON_WORKER struct view
find_page(struct page_source *source, const struct tree_name *name, uint32_t number)
{
	const struct view page = find_bytes(source, name, number);

	return view_of(page.data, page_is_sound(page) ? page.len : 0);
}

static struct long_reply *
add_reply(struct serve *serve, bool is_owed)
{
	struct long_replies *replies = &serve->long_replies;
	struct long_reply *reply = replies->count < LONG_REPLIES_MAX || is_owed ? malloc(sizeof *reply) : NULL;

	replies->is_room_wanted |= !reply;
	if (!reply)
		return NULL;
	*reply = (struct long_reply){ .source = { .find = find_page, .find_bytes = find_bytes },
		.next = replies->first, .shard = serve->shard,
		.handle = store_digest(serve->config.store, view_of(&serve->tree_ids.state, sizeof(uint64_t))) };
	prng_next(&serve->tree_ids);
	replies->count++;
	return replies->first = reply;
}

static struct long_reply *
add_own_reply(struct attempt *attempt)
{
	CHECK(!attempt->long_reply);
	return attempt->long_reply = add_reply(attempt->serve, false);
}

static ON_WORKER void
count_bytes(struct long_replies *replies, struct long_reply *reply, uint32_t len)
{
	replies->bytes = replies->bytes - reply->len + len;
	reply->len = len;
	snapshots_note_replies(reply->shard, replies->bytes);
}

static ON_WORKER void
drop_reply(struct long_replies *replies, struct long_reply *reply)
{
	struct long_reply **link = &replies->first;

	while (*link != reply)
		link = &(*link)->next;
	*link = reply->next;
	replies->count--;
	count_bytes(replies, reply, 0);
	if (reply->snapshot)
		snapshot_close(reply->shard, reply->snapshot);
	free(reply->names);
	free(reply->bytes);
	free(reply);
}

void
long_replies_tick(struct long_replies *replies, const struct now *now)
{
	const uint64_t idle_ms = replies->is_room_wanted ? LONG_REPLY_STALL_MS : LONG_REPLY_IDLE_MS;

	if (now && now->mono_ns < replies->next_ns)
		return;
	replies->is_room_wanted = false;
	replies->next_ns = now ? now->mono_ns + TICK_MS * NS_PER_MS : 0;
	for (struct long_reply *reply = replies->first, *next; reply; reply = next) {
		next = reply->next;
		if (!now || (reply->used_ns != 0 && now->mono_ns > reply->used_ns + idle_ms * NS_PER_MS))
			drop_reply(replies, reply);
	}
}

/* --- beginning -------------------------------------------------------------------------------- */

static uint64_t
room_for_bytes(const struct serve *serve)
{
	const uint64_t share = shard_budget(serve->shard) / SHARD_PART;

	return share > serve->long_replies.bytes ? share - serve->long_replies.bytes : 0;
}

/* A request names its part by what is left. Several parts may begin at one element, so these count down instead. */
static bool
has_numbered_parts(const struct long_range *range)
{
	return range->head.overflows > 0 && !range->is_dump;
}

static ON_WORKER bool
keep_names(struct serve *serve, struct long_reply *reply)
{
	struct view *names = &reply->range.names;

	if ((names->len > FREE_NAMES_LEN && names->len > room_for_bytes(serve)) || !(reply->names = malloc(names->len)))
		return false;
	names->data = memcpy(reply->names, names->data, names->len);
	count_bytes(&serve->long_replies, reply, names->len);
	return true;
}

/* One write may replace a whole element with overflow pages, which the snapshot must copy then. */
static ON_WORKER bool
open_range(struct serve *serve, struct long_reply *reply, const struct now *now, const struct long_range *range)
{
	const uint32_t count = range->ranks.to - range->ranks.from;

	if (!reply)
		return false;
	reply->range = *range;
	if (range->names.len > 0 && !keep_names(serve, reply))
		return false;
	reply->last = reply->coming = (struct part_start){ has_numbered_parts(range) ? UINT32_MAX : count,
		.elements.left = count, .dump = range->dump };
	reply->source.date_ms = range->date_ms;
	reply->snapshot = snapshot_open(reply->shard, now, &range->head.name,
	    range->is_backup || range->is_dump || range->head.overflows > 0);
	return reply->snapshot != NULL;
}

bool
long_reply_open(struct serve *serve, const struct now *now, const struct long_range *range, bool is_owed,
    struct response *response)
{
	struct long_reply *reply = add_reply(serve, is_owed);

	if (!open_range(serve, reply, now, range)) {
		if (reply)
			drop_reply(&serve->long_replies, reply);
		return false;
	}
	reply->used_ns = now->mono_ns;
	response->number = reply->handle;
	response->offset = reply->coming.left;
	return true;
}

bool
long_reply_begin_range(struct attempt *attempt, const struct long_range *range)
{
	return open_range(attempt->serve, attempt->long_reply ? attempt->long_reply : add_own_reply(attempt),
	    attempt->storage.now, range);
}

bool
long_reply_has_room(const struct serve *serve)
{
	return serve->long_replies.count < LONG_REPLIES_MAX && room_for_bytes(serve) > VALUE_LEN_MAX;
}

bool
long_reply_is_crowded(const struct serve *serve)
{
	return serve->long_replies.count >= LONG_REPLIES_MAX ||
	    (serve->long_replies.bytes > VALUE_LEN_MAX && room_for_bytes(serve) < LONG_REPLY_LEN_MAX);
}

/* Only the pages that the reply touches are mapped. */
bool
long_reply_begin_whole(struct attempt *attempt)
{
	const uint64_t room = room_for_bytes(attempt->serve);
	const uint64_t size = room < LONG_REPLY_LEN_MAX ? room : LONG_REPLY_LEN_MAX;
	struct long_reply *reply = room > VALUE_LEN_MAX ? add_own_reply(attempt) : NULL;

	if (!reply || !(reply->bytes = malloc(size)))
		return false;
	attempt->out = writer_of(reply->bytes, size);
	attempt->out_start = reply->bytes;
	return true;
}

struct view
long_reply_first_part(const struct attempt *attempt)
{
	const struct view all = attempt_reply(attempt);
	const uint32_t len = all.len - attempt->trailer_len;

	return view_of(all.data, len < FIRST_PART_LEN ? len : FIRST_PART_LEN);
}

/* --- parts ------------------------------------------------------------------------------------ */

static uint32_t
byte_part_len(const struct long_reply *reply)
{
	return reply->last.left < PART_LEN ? reply->last.left : PART_LEN;
}

/* Returns false after a fault. */
static ON_WORKER bool
write_string_part(struct attempt *attempt, struct long_reply *reply, struct view *value)
{
	const uint32_t left = reply->last.left, len = byte_part_len(reply);
	struct workspace space = attempt_workspace(attempt);
	const struct string string = string_of_head(&space, &reply->range.head);
	uint8_t *room = attempt->part_item ? item_value_room(attempt->part_item) : workspace_take(&space, len, 1);

	space.source = &reply->source;
	if (!room || !workspace_charge(&space, len))
		return false;
	string_read(&string, reply->range.ranks.to - left, len, room);
	*value = view_of(room, len);
	reply->coming.left = left - (space.fault == FAULT_NONE ? len : 0);
	return space.fault == FAULT_NONE;
}

/* Likewise. */
static ON_WORKER bool
write_dump_part(struct attempt *attempt, struct long_reply *reply, struct view *value)
{
	struct workspace space = attempt_workspace(attempt);
	struct dump_cursor cursor = reply->last.dump;
	uint8_t *room = workspace_take(&space, DUMP_ROOM, 1);
	struct dump_source source;

	space.source = &reply->source;
	dump_open(&source, &space, reply->range.type, &reply->range.head, view_of(NULL, 0));
	*value = view_of(room, room ? dump_write_part(&source, &cursor, room) : 0);
	if (space.fault != FAULT_NONE)
		return false;
	CHECK((cursor.phase == DUMP_ENDED) == (reply->last.left == 1) && value->len <= VALUE_LEN_MAX - 2);
	if (cursor.phase == DUMP_ENDED) {
		room[value->len++] = '\r';
		room[value->len++] = '\n';
	}
	reply->coming = (struct part_start){ reply->last.left - 1, .dump = cursor };
	return true;
}

/* Likewise. */
static ON_WORKER bool
write_range_part(struct attempt *attempt, struct long_reply *reply, uint32_t most, struct view *value)
{
	const struct long_range *range = &reply->range;
	struct part_start start = reply->last;
	struct workspace space = attempt_workspace(attempt);
	struct paged *paged = paged_open(&space, range->type, &range->head);

	space.source = &reply->source;
	if (!paged)
		return false;
	field_expiry_hide(paged, range->date_ms);
	*value = element_part_write(paged, range, &start.elements, most);
	if (space.fault != FAULT_NONE)
		return false;
	start.left = has_numbered_parts(range) && start.elements.left > 0 ? start.left - 1 : start.elements.left;
	reply->coming = start;
	return true;
}

static ON_WORKER bool
write_from_snapshot(struct attempt *attempt, struct long_reply *reply, uint32_t most, struct view *value)
{
	if (reply->range.is_dump)
		return write_dump_part(attempt, reply, value);
	return reply->range.type == TYPE_STRING ? write_string_part(attempt, reply, value) :
	    write_range_part(attempt, reply, most, value);
}

static struct long_reply *
find_reply(const struct long_replies *replies, const struct request *request)
{
	struct long_reply *reply = replies->first;

	while (reply && reply->handle != request->handle)
		reply = reply->next;
	if (reply && request->offset == reply->coming.left)
		reply->last = reply->coming;
	return reply && request->offset == reply->last.left ? reply : NULL;
}

uint32_t
long_reply_string_part_len(const struct long_replies *replies, const struct request *request)
{
	const struct long_reply *reply = find_reply(replies, request);

	return reply && reply->snapshot && reply->range.type == TYPE_STRING && !reply->range.is_dump ?
	    byte_part_len(reply) : 0;
}

void
long_reply_write_part(struct attempt *attempt, const struct request *request, struct response *response)
{
	struct long_reply *reply = attempt->long_reply;
	struct view value;

	if (request->op == OP_PART) {
		reply = attempt->long_reply = find_reply(&attempt->serve->long_replies, request);
		respond(response, OP_STATUS_OK);
	}
	if (reply && reply->bytes) {
		const uint32_t left = reply->last.left;

		value = view_of(reply->bytes + reply->len - left, byte_part_len(reply));
		reply->coming.left = left - value.len;
	} else if (!reply || !write_from_snapshot(attempt, reply, request->length, &value)) {
		respond(response, OP_STATUS_NOT_FOUND);
		return;
	}
	response->value = attempt->flat = attempt->part_item ? value : attempt_keep(attempt, value);
	response->pins = NULL;
	response->total_len = value.len;
	if (reply->snapshot)
		response->client_flags = flatten_flags(reply->range.type, &reply->range.head, reply->range.date_ms);
}

void
long_reply_end_attempt(struct attempt *attempt, struct response *response)
{
	struct long_replies *replies = &attempt->serve->long_replies;
	struct long_reply *reply = attempt->long_reply;
	const bool is_part = attempt->request->op == OP_PART;

	attempt->long_reply = NULL;
	if (!response && is_part) /* it will be asked for again */
		return;
	if (reply->snapshot && reply->bytes) { /* a long step has written only the first part into its buffer */
		free(reply->bytes);
		reply->bytes = NULL;
	}
	if (response && reply->bytes && !is_part) {
		count_bytes(replies, reply, attempt_reply(attempt).len);
		reply->last.left = reply->coming.left = reply->len - long_reply_first_part(attempt).len;
	}
	attempt->out.at = attempt->out_start = attempt->reply;
	attempt->trailer_len = 0;
	if (!response || response->status != OP_STATUS_OK || reply->coming.left == 0) {
		drop_reply(replies, reply);
		return;
	}
	reply->used_ns = attempt->storage.now->mono_ns;
	response->number = reply->handle;
	response->offset = reply->coming.left;
}
