/*
 * collections.h - Redis clients that change large hashes, sets, sorted sets and lists, through any node.
 *
 * Pages are tiny, so each command writes several. Each key has one writer, which adds and removes batches of elements.
 *   Some elements of each type are long enough for overflow pages, and their bytes are compared. Such members and
 *   names of fields share a long prefix.
 * Checks: 1. A reply has all elements of a batch, or none. 2. It has no batch that was refused, removed or deleted.
 *   3. It lacks an acknowledged batch only if the key may have been evicted or deleted, and then all earlier ones too.
 *   4. When all keys are deleted, no node keeps a page, except as a victim in a shard that has never been full.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_WORKLOADS_COLLECTIONS_H
#define TESTS_SIM_WORKLOADS_COLLECTIONS_H

#include "tests/sim/sim.h"

enum { COLLECTIONS_PAGE_SIZE = 64, COLLECTIONS_SMALL_SHARD = 96 << 10, COLLECTIONS_RESTING = 4 };

enum collections_cache {
	CACHE_ROOMY,
	CACHE_SMALL, /* collections are evicted */
	CACHE_HOT,   /* other keys are. The collections are small, and are never deleted or emptied, so they stay hot */
};

void collections_open(const struct sim *sim, enum collections_cache cache);
/* From now on, many writes have two more behind them in their pipeline, which add an element and remove it. */
void collections_pipeline(void);
/* From now on, one key of each type is only read, and every read must find it. */
void collections_rest(void);
struct view collections_resting_key(uint32_t index);
void collections_step(struct sim *sim);
/* Check 4, also for other workloads. */
void collections_await_no_pages(struct sim *sim, bool may_evict);
/* In a healthy cluster. */
void collections_close(struct sim *sim);

#endif
