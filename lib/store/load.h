/*
 * load.h - fills a shard from a log before the node serves, so that what has fitted fits again.
 *
 * Purpose: a serving shard evicts early, because writes cannot wait. A load can wait, and nobody replaces what it
 *   evicts. So it first frees retired and flushed items, and defragments. The table grows at once (growth.h).
 * Threads: the owner. The store has no other reader.
 */
#ifndef STORE_LOAD_H
#define STORE_LOAD_H

#include "store/evicted.h"

/* How large a shard has become. */
struct shard_size {
	uint64_t budget_bytes, buckets;
	uint64_t items, item_bytes; /* with the pages of large values */
};

/* Any thread, also while the shard serves. */
struct shard_size shard_size_of(const struct shard *shard);

void shard_load_begin(struct shard *shard) ON_WORKER;
/* Lets the table grow at once to what the items of a former shard need. Does nothing if that had a larger budget. */
void shard_load_size(struct shard *shard, const struct now *now, const struct shard_size *former) ON_WORKER;
/* Starts to fetch what a new key changes beside its bucket. */
void shard_load_prefetch(const struct shard *shard, uint64_t digest) ON_WORKER;
/* Makes room for an item of this size, unless the shard is too small for it. */
void shard_load_room(struct shard *shard, const struct now *now, uint64_t size) ON_WORKER;
/* Gives the eviction queues the order that they had after this eviction. Call it before the key is removed. */
void shard_load_eviction(struct shard *shard, const struct eviction *eviction, uint64_t digest) ON_WORKER;
/* Leaves the reserve that a serving shard needs. */
void shard_load_end(struct shard *shard, const struct now *now) ON_WORKER;
/*
 * Whether the shard has more protected items than it can have acknowledged with these settings. Until the end it may
 * have some more: later records may delete them. A replica can have taken any amount (protection.h).
 */
bool shard_load_overflows(const struct shard *shard, bool is_replica);

#endif
