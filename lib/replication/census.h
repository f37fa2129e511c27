/*
 * census.h - counts the copies of slots, from a table and from which of its processes are still running.
 *
 * Purpose: counts the under-replicated slots, and the slots that each member has or lacks. `slipring status`, the log
 *   and /cluster/ring show these numbers.
 * Threads: any, on a snapshot of its own. Memory: the caller's. Pure.
 * Bounds: visits every slot once.
 */
#ifndef REPLICATION_CENSUS_H
#define REPLICATION_CENSUS_H

#include "ring/in_sync.h"
#include "ring/presence.h"

/* All zero for a table without replication. */
struct census {
	uint32_t under_replicated;    /* slots with fewer owners in sync than the replication factor */
	uint32_t alone;    /* slots with several owners, of which only one is in sync */
	uint32_t moving;   /* slots that a former owner keeps until the new ones are in sync */
	uint32_t vacant;   /* slots with no owner in sync: their data is lost, and they will begin empty */
	uint32_t dormant;  /* slots that wait for their owners' disks */
	uint16_t candidate[RING_MEMBERS_MAX]; /* by position: dormant slots in which a member is a candidate */
	uint16_t synced[RING_MEMBERS_MAX]; /* slots in which it is in sync */
	uint16_t missing[RING_MEMBERS_MAX]; /* slots in which it needs a resync */
};

static inline bool
census_is_under_replicated(const struct ring_snapshot *ring, uint16_t slot)
{
	return __builtin_popcount(ring->table.synced[slot]) < ring->topology.replication;
}

/* `presence` is NULL for a table that census_drop_absent() has corrected already. */
void census_take(const struct ring_snapshot *ring, const struct ring_presence *presence,
    struct census *census);

/* Takes the owners whose process has ended out of the in-sync sets. Only for a copy of a table that is to be shown. */
void census_drop_absent(struct ring_table *table, const struct ring_presence *presence);

#endif
