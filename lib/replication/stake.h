/*
 * stake.h - how much of the cluster's data one node holds, and how much the cluster depends on it.
 *
 * Purpose: provides the numbers from which a node decides whether it is ready and whether it may stop.
 * Terms: a *holder* of a slot is an owner in its in-sync set whose process is up and not suspected. A *receiver* is an
 *   owner that is up and still needs the slot's keys, which includes a restarted one that the table still lists as in
 *   sync.
 * Threads: any. Memory: the caller's. Pure.
 * Bounds: visits every slot once.
 */
#ifndef REPLICATION_STAKE_H
#define REPLICATION_STAKE_H

#include "ring/presence.h"

/* All counts are slots, and zero for a table without replication. */
struct stake {
	bool named;         /* the table names this process */
	bool owner;         /* and gives it slots */
	uint32_t places;    /* it is an owner or a keeper */
	uint32_t lacking;   /* it is not in sync, and can expect to be: not every node with the keys is gone */
	uint32_t held;      /* it is in sync; the counts below are subsets of this one */
	uint32_t sole;      /* there is no other holder */
	uint32_t resyncing; /* there is a receiver */
	uint32_t exposed;   /* there is a receiver, and the other holders are no majority of the replication factor */
};

void stake_compute(const struct ring_snapshot *ring, const struct ring_presence *presence, uint64_t id,
    struct stake *stake);

#endif
