/*
 * nominees.h - large values that a replica asks their leaders to evict.
 *
 * Purpose: under a selective policy only a leader frees pages, because a later PERSIST would protect them (trees.h).
 *   A replica that evicted a head would lose the value and gain nothing. So it *nominates* the value instead, and
 *   counts its pages as leaving for a while. The leader evicts it at all owners if it is still not protected.
 * Evicting alone: below feature level 11, leaders have EVICTION_ALL in the place of EVICTION_AUTO, and take no
 *   nominees. A replica then frees the pages of unprotected values itself, or a full leader's resync would never fit.
 * How: each shard has one ring to its control core and one from it. The cores pass the names on
 *   (replication/nominations.c). A name that is lost is nominated again.
 * Threads: each ring has one writer and one reader. Memory: part of the shard.
 */
#ifndef STORE_NOMINEES_H
#define STORE_NOMINEES_H

#include "store/store.h"

enum { NOMINEES_MAX = 256 };

struct tree_record;

struct nominee_ring {
	_Atomic uint32_t put, taken;
	struct tree_name names[NOMINEES_MAX];
};

struct nominees {
	struct slot_set foreign; /* whose values are nominated; the owner's */
	bool evicts_alone;       /* likewise; `foreign` is empty then */
	struct nominee_ring out, in;
};

/* Returns false if the ring is full. */
bool nominee_put(struct nominee_ring *ring, const struct tree_name *name);
/* NULL: the ring is empty. */
const struct tree_name *nominee_peek(const struct nominee_ring *ring);
void nominee_drop(struct nominee_ring *ring);

/* NULL unless the policy is selective. Any thread. */
struct nominees *shard_nominees(struct shard *shard);

/* For lib/store. */

/* Whether the shard must nominate this value instead of evicting it. */
bool nominees_cover(const struct shard *shard, const struct tree_name *name);
/* Returns false if too many wait for the core. */
bool nominees_add(struct shard *shard, struct tree_record *record);

#endif
