#include "serve/room.h"

#include "serve/route.h"
#include "store/arena.h"
#include "store/reclaim.h"

bool
room_is_tight(const struct serve *serve)
{
	return shard_room(serve->shard) < ROOM_PLENTY + serve->room_kept;
}

static bool
is_here(const struct serve *serve, struct request *request)
{
	if (serve->config.worker_count == 1 && !serve->ring)
		return true;
	route_find_slot(request);
	return route_is_here(serve, request->slot);
}

/* The length of the key's current value, for a write that builds its new item from it. */
static ON_WORKER uint64_t
present_len(struct serve *serve, const struct now *now, const struct request *request)
{
	const struct item *item =
	    shard_find(serve->shard, now, request->key, store_digest(serve->config.store, request->key));

	return item ? item->value_len : 0;
}

/* The size of the item that a request creates, with its size class and padding at worst; 0 if it creates none. */
static ON_WORKER uint64_t
bytes_for(struct serve *serve, const struct now *now, struct request *request)
{
	uint64_t size = item_size(request->key.len, request->value.len);
	/* A write that makes no item may still have to stage the removal of its key (write_replicate_miss). */
	uint64_t removal = serve->commit_wait ? item_size(request->key.len, 0) : 0;

	if (!op_has_key(request->op) || !op_is_write(request->op) || !is_here(serve, request))
		return 0;
	/* A larger attempt finds out by trying (redis/run/command.h). */
	if (request->op == OP_COMMAND || request->value.len > VALUE_LEN_MAX ||
	    (request->op == OP_SETRANGE && request->offset > VALUE_LEN_MAX))
		size = size < WORK_LIGHT ? size : WORK_LIGHT;
	else if (request->op == OP_UPLOAD_BEGIN)
		size += request->length;
	else if (request->op == OP_SET)
		size = request->options & REQUEST_ITEM ? removal : size;
	else if (request->op == OP_GUARD ||
	    (request->op == OP_DELETE && !(request->options & (REQUEST_STALE | REQUEST_EMPTY))))
		size = removal;
	else
		size += present_len(serve, now, request) + (request->op == OP_SETRANGE ? request->offset : 0);
	return size + size / 4 + (size > ARENA_LARGE_MIN / 8 * 7 ? ARENA_LARGE_PADDING : 0);
}

bool
room_has(struct serve *serve, const struct now *now, uint64_t bytes)
{
	bytes += serve->room_kept;
	return shard_room(serve->shard) >= bytes || shard_make_room(serve->shard, now, bytes);
}

bool
room_lacks(struct serve *serve, const struct now *now, struct request *requests, uint32_t count)
{
	uint64_t needed = 0;

	if (__builtin_expect(!room_is_tight(serve), 1))
		return false;
	for (uint32_t i = 0; i < count; i++)
		needed += bytes_for(serve, now, &requests[i]);
	if (needed == 0)
		return false;
	if (!room_has(serve, now, needed))
		return true;
	serve->room_kept += needed;
	return false;
}

bool
room_waits(const struct serve *serve, const struct now *now, struct mail *mail)
{
	uint64_t period = reclaim_completed(), waited_ns;

	if (mail->room_since_ns == 0) {
		mail->room_since_ns = now->mono_ns;
		mail->room_since_period = period;
	}
	/* The wait may have begun on another worker, whose clock can be a few microseconds ahead. */
	waited_ns = now->mono_ns > mail->room_since_ns ? now->mono_ns - mail->room_since_ns : 0;
	if (waited_ns < ROOM_WAIT_MS * NS_PER_MS)
		return true;
	/* A shard with nothing to free asks for no grace periods. A forwarded pop would run after its timeout then. */
	return shard_may_gain_room(serve->shard) && waited_ns < ROOM_WAIT_MAX_MS * NS_PER_MS &&
	    (period < mail->room_since_period + ROOM_WAIT_PERIODS || shard_is_freeing(serve->shard, now));
}
