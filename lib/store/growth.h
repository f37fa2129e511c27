/*
 * growth.h - enlarges a shard's compact table while it is in use; private to lib/store.
 *
 * How: the table gets a new, larger level (keymap.h), in five stages. Each is done in short steps.
 *   1. PREPARE: the level's pages are touched and charged to the budget, so eviction makes room gradually.
 *   2. MOVE: new keys go to the new level, and the old level's keys follow in the order of their positions.
 *   3. QUEUES: the eviction queues are swept once, which rewrites old positions. The order of eviction is kept.
 *   4. EXPIRY: records of old positions are dropped from the expiry wheel.
 *   5. RELEASE: the old level's pages go back to the system, and only then to the budget.
 *   Levels grow by about half, and are chosen so that the last one fits a full budget of items of the present mean
 *   size. So the last growth happens while there is still room for two levels.
 * Loading (load.h): a running node refills what a growth has evicted, but a load has no more items. So a load runs
 *   all stages at once, and keeps the last level but one small enough for both to fit beside the items. If the
 *   items get smaller later in the log, it exceeds the budget by up to an eighth during the growth.
 * Threads: the owner.
 * Invariants: 1. A key only moves to a higher position, so a walk never misses it. It may see it twice, which
 *   shard_hold_positions() avoids. 2. Insertions drive the stages, and no stage waits for another thread. So the table
 *   is never full while the budget has room.
 * Bounds: the table does not shrink.
 */
#ifndef STORE_GROWTH_H
#define STORE_GROWTH_H

#include "store/sizing.h"

enum growth_stage { GROWTH_IDLE = 0, GROWTH_PREPARE, GROWTH_MOVE, GROWTH_QUEUES, GROWTH_EXPIRY, GROWTH_RELEASE };

struct growth {
	uint64_t first;         /* the first position of the newest level */
	uint64_t live_from;     /* lower positions take no memory any more */
	uint32_t due_at;        /* the table grows at this number of keys; 0: it cannot grow */
	uint32_t buckets_max;   /* of one level */
	uint32_t buckets_left;  /* for all further levels */
	uint32_t next_buckets;  /* PREPARE: of the next level */
	uint64_t cursor;        /* MOVE, RELEASE: a position; QUEUES: shard.queue_rounds at first; EXPIRY: a bucket */
	uint32_t insertions;
	uint8_t stage;          /* enum growth_stage */
	uint64_t charged_bytes; /* PREPARE: what the next level costs so far */
	uint64_t held_until_ns;
};

void growth_init(struct shard *shard, const struct sizing *size);
/* Call before a new key is stored, if due_at or stage is not 0. Keys may move. */
void growth_on_insert(struct shard *shard, const struct now *now);
/* Whether protected items leave no memory for the next level. */
bool growth_is_blocked(const struct shard *shard);
/* The bytes by which the table must grow before it has room for the reserved keys (reservation.h) and `more`. */
uint64_t growth_cost(const struct shard *shard, uint64_t more);
/* Does a part of that growth. Returns false if there is none, or if it must wait for evictions. */
bool growth_advance(struct shard *shard, const struct now *now);
/* Whether the table is so small beside its items that a key should rather not be evicted for its position. */
bool growth_is_cheap(const struct shard *shard);
/* For a table at its limit. It grows at once if it can, even beyond the budget. */
void growth_force(struct shard *shard, const struct now *now);
/* For a load. Skips the levels that are too small for so many keys, and takes at most `buckets_max` for the next. */
void growth_skip_to(struct shard *shard, const struct now *now, uint64_t keys, uint64_t mean_item_bytes,
    uint64_t buckets_max);
/* What the next level takes from the budget so far. */
uint64_t growth_charge(const struct shard *shard);
/* Background work. Returns true if more can be done at once. */
bool growth_tick(struct shard *shard, const struct now *now, uint32_t steps);

#endif
