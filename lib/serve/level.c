#include "serve/level.h"

#include <stdio.h>
#include <string.h>

#include "ring/in_sync.h"
#include "serve/durable.h"

/* --- refusals ------------------------------------------------------------------------------------ */

/* The owners of a slot that are not in sync: "n2, n3". */
static struct view
name_missing(struct serve *serve, uint16_t slot)
{
	const struct serve_ring *ring = serve->ring;
	const struct ring_table *table = &ring->snapshot.table;
	char *text = (char *)serve->scratch + serve->scratch_used;
	size_t room = sizeof serve->scratch - serve->scratch_used, len = 0;

	if (room < RING_OWNERS_MAX * (SERVE_NAME_SIZE + 2))
		return view_of(NULL, 0);
	for (unsigned n = 0; n < ring_places(table, slot); n++) {
		uint16_t position = ring_owner(table, slot, n);

		if (position == RING_NOBODY || ring_has_all(table, slot, n))
			continue;
		len += (size_t)snprintf(text + len, room - len, "%s%s", len > 0 ? ", " : "", ring->names[position]);
	}
	serve->scratch_used += (uint32_t)len;
	return view_of(text, (uint32_t)len);
}

static void
refuse_for_level(struct serve *serve, uint16_t slot, enum level level, struct response *response)
{
	respond(response, level == LEVEL_ALL ? OP_STATUS_NOT_ALL_IN_SYNC : OP_STATUS_NO_QUORUM);
	response->value = name_missing(serve, slot);
	serve_count(serve, COUNTER_LEVEL_REFUSED);
}

/* Only writes that store something permanently are checked. A guard is exempt: its writes report the refusal. */
static bool
needs_level_check(const struct request *request)
{
	return request->op != OP_GUARD && request->op != OP_UPLOAD_CHUNK && request->op != OP_UPLOAD_ABORT;
}

static ON_WORKER void
release_value(struct serve *serve, const struct now *now, const struct request *request)
{
	struct upload *upload = request->op == OP_UPLOAD_COMMIT ?
	    upload_find(&serve->uploads, now, request->client, request->handle) : NULL;

	if (upload)
		shard_give(serve->shard, upload_end(&serve->uploads, upload));
	else if (request->options & REQUEST_ITEM)
		shard_give(serve->shard, request->item);
}

bool
level_refuses(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	const struct serve_ring *ring = serve->ring;
	enum level level = request_level(request);
	bool too_few;

	if (!needs_level_check(request))
		return false;
	if (serve->refuses_writes || !durable_admit(serve, request)) {
		release_value(serve, now, request);
		respond(response, serve->refuses_writes ? OP_STATUS_DISK_FAILED : OP_STATUS_NO_DURABILITY);
		return true;
	}
	if (!ring)
		return false;
	if (level == LEVEL_DEFAULT)
		too_few = slot_set_has(&ring->scant, request->slot);
	else
		too_few = level_synced(ring, request->slot) < level_wants(level, ring->snapshot.topology.replication);
	if (!too_few)
		return false;
	release_value(serve, now, request);
	refuse_for_level(serve, request->slot, level == LEVEL_DEFAULT ? (enum level)ring->write_level : level,
	    response);
	return true;
}

/* --- reads --------------------------------------------------------------------------------------- */

void
level_set_reads(enum level level, struct request *requests, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if (request_is_read(&requests[i]) && request_level(&requests[i]) == LEVEL_DEFAULT)
			requests[i].flags |= level_flags(level);
}

void
level_set_datagrams(enum level level, struct burst *burst)
{
	for (const struct frame *frame = burst->frames; frame < burst->frames + burst->frame_count; frame++)
		if (!frame_is_own_pass(frame))
			level_set_reads(level, burst->requests + frame->first, frame->count);
}

bool
level_is_replica(const struct serve_ring *ring, uint16_t slot)
{
	for (unsigned n = 1; ring->copied && n < ring_places(&ring->snapshot.table, slot); n++)
		if (ring_owner(&ring->snapshot.table, slot, n) == ring->self)
			return ring_is_synced(&ring->snapshot.table, slot, n);
	return false;
}

bool
level_read_all(struct serve *serve, const struct now *now, const struct request *request, const struct item **item,
    struct response *response)
{
	const struct serve_ring *ring = serve->ring;

	if (ring &&
	    level_synced(ring, request->slot) < level_wants(LEVEL_QUORUM, ring->snapshot.topology.replication)) {
		refuse_for_level(serve, request->slot, LEVEL_ALL, response);
		return false;
	}
	*item = shard_find(serve->shard, now, request->key, request->digest);
	if (shard_restage(serve->shard, now, request->key, request->digest))
		return true;
	respond(response, OP_STATUS_BUSY_WRITE_BACKLOG);
	return false;
}
