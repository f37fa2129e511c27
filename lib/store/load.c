#include "store/load.h"

#include "base/prefetch.h"
#include "store/heat.h"
#include "store/reclaim.h"
#include "store/staged.h"

enum {
	RETIRED_MAX = 1024,
	/* divisors of the arena's limit */
	BATCH_PART = 512,  /* so much is retired or evicted before it is freed */
	GAIN_PART = 128,   /* so many free blocks are worth a pass of defragmentation */
	GROWTH_PART = 128, /* the largest step of a table's growth */
	RESERVE_PART = 64, /* a serving shard keeps this much shard_room() */
};

static void
free_retired(struct shard *shard)
{
	retire_stamp(&shard->retired);
	keymap_tick(shard->map, UINT32_MAX); /* it stamps the positions of removed keys */
	reclaim_wait();
	retire_free(shard, UINT32_MAX);
	keymap_tick(shard->map, UINT32_MAX);
	shard_count_tables(shard);
}

static void
remove_flushed(struct shard *shard, const struct now *now)
{
	if (shard->swept.fence == fence_raised(shard->fence))
		return;
	do {
		evict_swept(shard, now, RETIRED_MAX);
		free_retired(shard);
	} while (shard->sweep_position > 0);
}

/* Returns false if it is not worth trying. */
static bool
defragment(struct shard *shard)
{
	if (!defrag_begin(shard, shard_arena_limit(shard) / GAIN_PART, UINT64_MAX))
		return false;
	while (shard->defrag.stage != DEFRAG_IDLE) {
		defrag_continue(shard, RETIRED_MAX);
		free_retired(shard);
	}
	return true;
}

/* Returns false if no item may go. */
static bool
evict_batch(struct shard *shard, const struct now *now)
{
	const bool is_possible = evict_is_possible(shard);

	while (evict_is_possible(shard) && shard->retired.bytes <= shard_arena_limit(shard) / BATCH_PART &&
	    shard->retired.chain.count < RETIRED_MAX)
		evict(shard, now);
	free_retired(shard);
	return is_possible;
}

static void
make_room(struct shard *shard, const struct now *now, uint64_t bytes)
{
	free_retired(shard);
	remove_flushed(shard, now);
	while (shard_room(shard) < bytes) {
		const uint64_t limit = shard_arena_limit(shard);
		const bool items_fit = shard->item_bytes + arena_overhead(shard->arena) <= limit - limit / 32;

		arena_flush(shard->arena);
		if (shard_room(shard) < bytes && !(items_fit && defragment(shard)) && !evict_batch(shard, now))
			return;
	}
}

void
shard_load_begin(struct shard *shard)
{
	shard->is_loading = true;
}

struct shard_size
shard_size_of(const struct shard *shard)
{
	const uint64_t map_bytes = figure_read(&shard->map_bytes) - (shard->staged ? staged_bytes(shard->staged) : 0);

	return (struct shard_size){ .budget_bytes = shard_budget(shard), .buckets = map_bytes / KEYMAP_BUCKET_BYTES,
		.items = figure_read(&shard->items), .item_bytes = figure_read(&shard->item_bytes) };
}

void
shard_load_size(struct shard *shard, const struct now *now, const struct shard_size *former)
{
	if (former->items != 0 && former->budget_bytes <= shard->budget_bytes)
		growth_skip_to(shard, now, former->items, former->item_bytes / former->items, former->buckets);
}

void
shard_load_prefetch(const struct shard *shard, uint64_t digest)
{
	const uint64_t position = keymap_home_position(shard->map, digest);

	prefetch_write(taken_word(&shard->taken, position));
	prefetch_write(taken_word(&shard->shown, position));
	if (shard->expiry.pool.used > 0)
		prefetch_write(&shard->expiry.waits[position]);
}

void
shard_load_room(struct shard *shard, const struct now *now, uint64_t size)
{
	uint64_t bytes = arena_cost(size), limit;

	if (shard->eviction != EVICTION_ALL)
		protection_follow_excess(shard);
	limit = shard_arena_limit(shard);
	/* No tick has set the clock yet, so loaded pages would seem to have lacked their heads for ever (reap.h). */
	if (shard->trees.now_ms == 0)
		shard->trees.now_ms = now->wall_ms;
	if (shard->retired.chain.count >= RETIRED_MAX || shard->retired.bytes > limit / BATCH_PART)
		free_retired(shard);
	else if (shard->total_items % RETIRED_MAX == 0)
		shard_count_tables(shard);
	if (shard->items >= (shard->growth.due_at ? shard->growth.due_at : shard->items_limit) ||
	    shard->protection.excess > 0)
		remove_flushed(shard, now);
	if (shard->growth.stage == GROWTH_PREPARE)
		bytes += limit / GROWTH_PART;
	/* When protected items alone lack room, each attempt would wait for a grace period in vain. */
	if (shard->protection.bytes + bytes > limit - limit / 32 && shard->protection.bytes > 0 &&
	    shard->queue.items == 0)
		remove_flushed(shard, now);
	else if (shard_room(shard) < bytes && bytes < limit - limit / 32)
		make_room(shard, now, bytes);
}

/* Neither the tables' growth nor the padding counts, because earlier releases have let them exceed the budget. */
bool
shard_load_overflows(const struct shard *shard, bool is_replica)
{
	const struct protection *protection = &shard->protection;

	return protection->has_lost || (!is_replica && !protection->loads_all && protection->bytes >
	    protection->padding + shard->trees.passing.bytes + protection->empty_limit +
	    (shard->is_loading ? shard->budget_bytes / 4 : 0));
}

void
shard_load_eviction(struct shard *shard, const struct eviction *eviction, uint64_t digest)
{
	uint64_t position;
	const struct item *item = staged_find(shard, digest, eviction->key, &position);

	if (key_is_page(eviction->key)) /* they are in no queue */
		return;
	evict_pass_survivors(shard, false, eviction->version);
	if (eviction->heat & HEAT_MAIN)
		evict_pass_survivors(shard, true, eviction->version);
	else if (item)
		ghost_put(&shard->queue.ghost, digest, item_weight(item));
}

void
shard_load_end(struct shard *shard, const struct now *now)
{
	make_room(shard, now, shard_arena_limit(shard) / RESERVE_PART + 1);
	shard_forget_demand(shard);
	while (evict_is_possible(shard) && shard_is_overfull(shard)) {
		evict(shard, now);
		if (shard->retired.chain.count >= RETIRED_MAX || !shard_is_overfull(shard))
			free_retired(shard);
	}
	if (shard->eviction != EVICTION_ALL)
		protection_follow_excess(shard);
	shard->is_loading = false;
}
