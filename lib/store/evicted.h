/*
 * evicted.h - the keys that a shard has evicted, on their way to the log.
 *
 * Purpose: eviction depends on reads, which the log lacks. A load that had to evict by itself would drop the oldest
 *   items, and those are often the hottest.
 * How: a ring of bytes. A *mark* is the number of bytes that were ever put into it.
 * Threads: the shard's owner writes, and one other thread reads. Memory: EVICTED_RING_LEN, outside the budget.
 * Bounds: eviction never waits. Keys that do not fit are only counted.
 */
#ifndef STORE_EVICTED_H
#define STORE_EVICTED_H

#include "store/store.h"

enum { EVICTED_RING_LEN = 1 << 20, EVICTED_BATCH_LEN = EVICTED_RING_LEN / 8 /* is worth waking the reader */ };

struct eviction {
	struct view key;
	uint64_t version;
	uint8_t heat; /* heat.h */
};

/* Call it before the owner runs. False: there is no memory. */
bool evicted_begin(struct shard *shard) MUST_USE;
/* The owner. These do nothing before evicted_begin(). The second one is for a change that has found no room. */
void evicted_put(struct shard *shard, const struct item *item);
void evicted_count_missed(struct shard *shard);

/* Any thread; 0 before evicted_begin(). */
uint64_t evicted_mark(const struct shard *shard);
uint64_t evicted_missed(const struct shard *shard);

/* The reader. Returns the eviction at *mark, which is below evicted_mark(), and moves *mark to the next one. */
struct eviction evicted_read(const struct shard *shard, uint64_t *mark);
/* The reader no longer needs the keys below this mark. */
void evicted_release(struct shard *shard, uint64_t mark);

#endif
