/*
 * census.h - how many copies there are, by a table and by which of its processes are still running.
 *
 * Purpose: counts slots with too few copies, and the slots that each member has or is to get. `slipring status`, the log and /cluster/ring tell them.
 * Threads: any, on a snapshot of its own. Memory: the caller's. Pure.
 * Bounds: all slots once.
 */
#ifndef REPLICATION_CENSUS_H
#define REPLICATION_CENSUS_H

#include "ring/in_sync.h"
#include "ring/presence.h"

/* What a table with copies says; zero of one without. */
struct census {
	uint32_t under_replicated;    /* slots with fewer owners in sync than the topology wants */
	uint32_t moving;   /* slots that a former owner keeps until the new ones have everything */
	uint32_t vacant;   /* slots of which nobody is in sync: their data are lost, and they will begin empty */
	uint16_t synced[RING_MEMBERS_MAX]; /* by position: slots that a member has */
	uint16_t missing[RING_MEMBERS_MAX]; /* slots that it is to get */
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
