/* room.c - how much of a shard's memory eviction keeps free. evict.c chooses the items. */
#include "store/hold.h"
#include "store/reap.h"
#include "store/reclaim.h"
#include "store/staged.h"
#include "store/write_set.h"

/* The reserve for SETs falls by an eighth so often: to half in 1.3 s. */
#define RESERVE_EASE_NS (250 * NS_PER_MS)
/* A sweep and the passes that follow it have pauses, for a commit or a grace period. */
#define FREEING_NS (300 * NS_PER_MS)

enum { GROUP_EVICTIONS_PER_STEP = 16 }; /* all writes of a leader wait meanwhile */

/*
 * Bytes of active pages that are kept free of live items. New items take these blocks while evicted ones wait for their
 * grace period. Otherwise a burst of writes adds pages above the limit, and eviction must go on until whole slabs are
 * empty again, which can take a large part of all items.
 */
static uint64_t
spare_blocks(const struct shard *shard, uint64_t limit)
{
	uint64_t bytes = limit / 128 + shard->demand.in_slabs;

	return bytes < limit / 16 ? bytes : limit / 16;
}

uint64_t
shard_spare_blocks(const struct shard *shard)
{
	return spare_blocks(shard, shard_arena_limit(shard));
}

/*
 * Eviction aims below the limit by what SETs take while evicted items wait for their grace period: 1/32, or as much as
 * they took lately, to a quarter.
 */
static uint64_t
reserve_of(const struct shard *shard, uint64_t limit)
{
	uint64_t reserve = shard->demand.reserve;

	return reserve < limit / 32 ? limit / 32 : reserve > limit / 4 ? limit / 4 : reserve;
}

bool
shard_lacks_pages(const struct shard *shard, uint64_t more)
{
	uint64_t limit = shard_arena_limit(shard), active = arena_active(shard->arena);
	uint64_t leaving = shard->retired.bytes + shard->superseded_bytes + shard->trees.leaving.bytes;

	more += shard->reservations.total.free_bytes;
	return (active > leaving ? active - leaving : 0) + more > limit - reserve_of(shard, limit);
}

/* Of the items that stay, and of those that a paused step or a reservation will add. */
static uint64_t
live_bytes(const struct shard *shard)
{
	return shard->item_bytes - shard->trees.leaving.bytes + shard->reservations.total.free_bytes +
	    (__builtin_expect(shard->hold != NULL, 0) ? write_set_bytes(shard->hold->set) : 0);
}

/* Must an item be evicted to make room for `more` bytes? */
static bool
short_of(const struct shard *shard, uint64_t more)
{
	uint64_t limit = shard_arena_limit(shard), bytes = live_bytes(shard) + more;

	if (bytes + arena_overhead(shard->arena) + spare_blocks(shard, limit) > limit - reserve_of(shard, limit))
		return true;
	/* Scattered items free hardly any page, so a write could cost most of them. It can wait for the pass. */
	if (shard->defrag.stage != DEFRAG_IDLE &&
	    (shard->defrag.evictions == 0 || shard->hold || shard->reservations.held != 0))
		return false;
	return shard_lacks_pages(shard, more);
}

bool
shard_lacks_briefly(const struct shard *shard, uint64_t more)
{
	const uint64_t limit = shard_arena_limit(shard);

	if (live_bytes(shard) + more > limit - limit / 8)
		return false;
	more += shard->reservations.total.free_bytes;
	return arena_active(shard->arena) + more <= limit - limit / 32 || shard->retired.bytes > 0 ||
	    shard->trees.leaving.bytes > 0 || shard->defrag.stage != DEFRAG_IDLE ||
	    (shard->staging && shard->staging->put != shard->staging->gone);
}

/* What is retired now is free two grace periods later at most: the reserve follows what was taken in that time. */
void
shard_follow_demand(struct shard *shard, const struct now *now)
{
	struct demand *demand = &shard->demand;
	uint64_t completed = reclaim_completed(), taken = demand->taken - demand->from;

	if (now->mono_ns >= demand->eased_ns + RESERVE_EASE_NS) {
		demand->reserve -= demand->reserve / 8;
		demand->in_slabs -= demand->in_slabs / 8;
		demand->eased_ns = now->mono_ns;
	}
	if (shard->retired.chain.count > 0) {
		if (taken > demand->reserve)
			demand->reserve = taken;
		if (taken - demand->large > demand->in_slabs)
			demand->in_slabs = taken - demand->large;
		if (completed < demand->period + 2)
			return;
	}
	demand->from = demand->taken;
	demand->large = 0;
	demand->period = completed;
}

bool
shard_is_overfull(const struct shard *shard)
{
	return short_of(shard, 0);
}

void
shard_forget_demand(struct shard *shard)
{
	shard->demand.from = shard->demand.taken;
	shard->demand.large = 0;
}

void
shard_evict_for(struct shard *shard, const struct now *now, uint64_t more, uint32_t limit)
{
	if (__builtin_expect(shard->is_installing, 0))
		return; /* its collections are not whole yet, and it refers to items of the table */
	for (uint32_t work = 1, done = 0; work > 0 && done < limit && short_of(shard, more); done += work) {
		work = evict_for_bytes(shard, now, more);
		shard->defrag.evictions -= shard->defrag.evictions > 0;
	}
}

void
shard_evict_ahead(struct shard *shard, const struct now *now)
{
	shard_evict_for(shard, now, 0, SHARD_EVICT_MAX);
}

static void
want(struct shard *shard, const struct now *now, uint64_t bytes)
{
	/* If no item is about to be freed, the arena's cached blocks may be all that keeps its pages active. */
	if (shard->retired.chain.count == 0)
		arena_flush(shard->arena);
	shard->wanted_bytes = bytes;
	shard->wanted_until_ms = now->wall_ms + MS_PER_SEC;
}

enum store_result
shard_refuse(struct shard *shard, const struct now *now, uint64_t bytes)
{
	if (shard->write_set)
		return write_set_refuse(shard->write_set, bytes);
	want(shard, now, bytes);
	figure_add(&shard->refused_memory, 1);
	return STORE_NO_MEMORY;
}

/* Small items take whole slabs, and some more than they need for the next ones. */
static uint64_t
slack(uint64_t limit)
{
	return limit / 64;
}

uint64_t
shard_room(const struct shard *shard)
{
	uint64_t limit = shard_arena_limit(shard), used = arena_active(shard->arena) + slack(limit);

	if (shard->retired.chain.count + FRAME_OPS_MAX > shard->retired.limit ||
	    shard->items + shard->retired.chain.count + FRAME_OPS_MAX > shard->retired.capacity ||
	    (shard->staging && staged_is_nearly_full(shard)) || keymap_room(shard->map) == 0)
		return 0;
	return limit > used ? limit - used : 0;
}

bool
shard_make_room(struct shard *shard, const struct now *now, uint64_t bytes)
{
	const uint64_t limit = shard_arena_limit(shard), item_bytes = shard->item_bytes;

	if (bytes > limit - slack(limit))
		return true; /* no wait would help */
	retire_free(shard, SHARD_EVICT_MAX);
	shard_evict_for(shard, now, bytes, SHARD_EVICT_MAX);
	if (shard_room(shard) >= bytes)
		return true;
	/* Small victims may free no page for a while, but their free blocks lead to a pass that does (defrag.h). */
	if (shard->item_bytes < item_bytes)
		shard->freeing_ns = now->mono_ns;
	want(shard, now, bytes);
	return false;
}

bool
shard_make_places(struct shard *shard, const struct now *now, uint32_t keys)
{
	if (keymap_room(shard->map) >= keys || keys > shard->items_limit) /* no eviction would help then */
		return true;
	for (uint32_t done = 0; done < SHARD_EVICT_MAX && shard->items + keys > shard->items_limit; done++)
		evict_for_table(shard, now);
	keymap_tick(shard->map, SHARD_EVICT_MAX);
	return false;
}

/* The group may use the table's spare keys. Half of them are left for the changes of other leaders. */
bool
shard_evict_for_group(struct shard *shard, const struct now *now, uint32_t steps)
{
	const int64_t wanted = atomic_load_explicit(&shard->protection.group_items, memory_order_relaxed);
	const int64_t goal = (int64_t)shard->items_limit + PROTECTION_SPARE_KEYS / 2 - wanted;
	const uint64_t before = shard->items;

	if (wanted == 0 || wanted <= shard->protection.keys_room || shard->growth.due_at != 0)
		return false;
	for (uint32_t done = 0; done < steps * GROUP_EVICTIONS_PER_STEP && (int64_t)shard->items > goal; done++)
		if (!evict_for_table(shard, now))
			break;
	return shard->items < before;
}

bool
shard_may_gain_room(const struct shard *shard)
{
	return shard->retired.chain.count > 0 || (shard->staging && shard->staging->put != shard->staging->gone) ||
	    evict_is_possible(shard) || reap_will_free(shard) || shard->defrag.stage != DEFRAG_IDLE ||
	    shard->sweep_position > 0;
}

bool
shard_is_freeing(const struct shard *shard, const struct now *now)
{
	return shard->freeing_ns != 0 && now->mono_ns < shard->freeing_ns + FREEING_NS;
}
