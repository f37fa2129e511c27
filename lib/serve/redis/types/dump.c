/* dump.c - DUMP, which gives a value of any type in Redis' format (serve/redis/pages/dump.h). */
#include "proto/resp/writing.h"
#include "serve/redis/pages/long_reply.h"
#include "serve/redis/run/attempt.h"
#include "serve/redis/run/reply.h"

struct extent {
	uint64_t len;
	uint32_t parts, longest;
};

/* Makes all parts once, and gives the cursor what its head must claim. */
static ON_WORKER struct extent
measure(struct dump_source *source, struct dump_cursor *start, uint8_t *room)
{
	struct dump_cursor cursor = *start;
	struct extent extent = { 0 };

	for (; cursor.phase != DUMP_ENDED && source->space->fault == FAULT_NONE; extent.parts++) {
		const uint32_t len = dump_write_part(source, &cursor, room);

		extent.len += len;
		extent.longest = len > extent.longest ? len : extent.longest;
	}
	start->all_nodes = cursor.nodes;
	start->sums = true;
	return extent;
}

/* Streams come in the form that `version` has. Hashes with dates need Redis 7.4 or Valkey 9 in any case. */
static ON_WORKER void
dump(struct call *call, uint32_t version)
{
	const bool has_date = call->verb == RESP_SLIPRING_EXPORT;
	const struct found found = call_find(call, 1);
	const struct tree_head *head = found.is_paged ? &found.head : NULL;
	uint8_t *room = found.exists ? workspace_take(&call->space, DUMP_ROOM, 1) : NULL;
	struct dump_cursor cursor = { .form = rdb_form_for(found.type, head && head->expiring > 0, version),
		.pads = version < RDB_VERSION_REDIS_8_8 };
	struct dump_source source;
	struct extent extent;

	if (!room) {
		reply_null(call);
		return;
	}
	dump_open(&source, &call->space, found.type, head, found.value);
	extent = measure(&source, &cursor, room);
	if (call_has_failed(call))
		return;
	resp_write_head(&call->out, '$', (int64_t)(extent.len + (has_date ? sizeof found.expiry_ms : 0)));
	if (has_date)
		writer_le64(&call->out, found.expiry_ms ? now_date_of(call->attempt->now, found.expiry_ms) : 0);
	if (head && extent.len > VALUE_LEN_MAX && extent.longest <= VALUE_LEN_MAX - 2 &&
	    reply_leave_to_parts(call, &(struct long_range){ *head, found.type, { 0, extent.parts },
	    .date_ms = call->space.source->date_ms, .is_dump = true, .dump = cursor }))
		return;
	if (extent.len > writer_left(&call->out)) { /* the step begins again with more room, if it may */
		call->out.failed = true;
		return;
	}
	while (cursor.phase != DUMP_ENDED && !call_has_failed(call))
		writer_bytes(&call->out, room, dump_write_part(&source, &cursor, room));
	writer_text(&call->out, "\r\n");
}

/* DUMP key */
void
handle_dump(struct call *call)
{
	dump(call, RDB_VERSION_REDIS_7_4);
}

/* SLIPRING.DUMP, SLIPRING.EXPORT key version */
void
handle_dump_for(struct call *call)
{
	const int64_t version = call_integer(call, 2);

	if (version < RDB_VERSION_REDIS_7_0 || version > UINT16_MAX || !rdb_version_is_known((uint32_t)version))
		call_fail(call, "-ERR the RDB version must be 10 to 14, or 80");
	dump(call, (uint32_t)version);
}
