/*
 * heat.h - an item's eviction state, in a form that other owners of its slot can use.
 *
 * Purpose: a read raises an item's counter only on the node that answers it. The other owners would evict the item as
 *   unused, so nodes exchange its *heat*: the S3-FIFO counter and the queue that holds it (replication/hot.h).
 * How: a read sets ITEM_UNREPORTED in the same write that raises the counter. Reporting clears the bit, and heat
 *   from another node never sets it. So reports do not echo, and a key that nobody reads cools everywhere.
 * Reads at a replica cannot wait for such a report, because the leader's eviction deletes the key everywhere
 *   (absences.h). So the first one in each *period* is reported at once. A period ends when an eighth of the shard's
 *   items has gone, which is well before the leader's queues have come round.
 * Threads: item_heat() on any thread that may look at the item; the rest on the shard's owner.
 * Memory: one bit per table position, in shards that can stage writes.
 */
#ifndef STORE_HEAT_H
#define STORE_HEAT_H

#include "store/store.h"

/* The values are part of the protocol between nodes. */
enum heat {
	HEAT_COUNT = 0x03, /* mask of the S3-FIFO counter */
	HEAT_LACKING = 0x20, /* only in a worker's list: this node lacks the key, and should fetch it */
	HEAT_HOT = 0x40,   /* in reports: an owner that lacks the key should fetch it */
	HEAT_MAIN = 0x80,  /* the item is in the main queue */
};

enum { HEAT_HOT_COUNT = 2 }; /* the count from which an item is hot */

static inline uint8_t
item_heat(const struct item *item)
{
	return (__atomic_load_n(&item->freq, __ATOMIC_RELAXED) & HEAT_COUNT) | (item_queue(item) & HEAT_MAIN);
}

static inline bool
heat_is_hot(uint8_t heat)
{
	return (heat & HEAT_COUNT) >= HEAT_HOT_COUNT;
}

/* Whether an item belongs into the main queue of every owner. One read in the small queue is not worth a report. */
static inline bool
heat_is_popular(uint8_t heat)
{
	return (heat & HEAT_MAIN) || heat_is_hot(heat);
}

/*
 * Whether an owner that lacks an item with this expiry may fetch it. Replicas expire an item slightly later than the
 * leader, so the leader could otherwise fetch a key that has just expired there.
 */
static inline bool
heat_may_fetch(uint64_t expiry_ms, uint64_t wall_ms)
{
	return expiry_ms == 0 || expiry_ms > wall_ms + 5 * MS_PER_SEC;
}

/* Whether the item was read here since the last call for it. */
bool item_take_unreported(const struct item *item) ON_WORKER;

/* Any reader. Whether a read of this item, at a replica, is the first one in its period. Later ones are not. */
bool item_begins_period(const struct shard *shard, const struct item *item) ON_WORKER;
/* The owner says whether such reads wait for its next list, and the control core asks. */
void shard_set_reads_to_list(struct shard *shard, bool has_any);
bool shard_has_reads_to_list(const struct shard *shard);
/* Once a tick: begins the next period when that is due. */
void heat_follow_turnover(struct shard *shard);

/*
 * The next live item that was hot and unreported when eviction passed it. Other owners are about to evict such an item,
 * or have just done so. Each position costs one of *steps. NULL: there is none, or the steps are used up.
 */
const struct item *shard_next_spared(struct shard *shard, const struct now *now, uint32_t *steps) ON_WORKER;

/* Raises a key's heat to what another owner reports. It does not count as a read. False: the key is missing. */
bool shard_raise_heat(struct shard *shard, const struct now *now, struct view key, uint64_t digest,
    uint8_t heat) ON_WORKER;

#endif
