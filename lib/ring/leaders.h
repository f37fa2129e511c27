/*
 * leaders.h - the members that lead slots, and since which epoch they have led the same ones.
 *
 * Purpose: a command on all keys asks each leader for its slots. A member that leads nothing is not asked, so it may
 *   be down. A member that is leaving is asked as long as it leads a slot (in_sync.h, keepers).
 *   Answers from different epochs cover every slot only if no slot has changed its leader in between.
 * Threads: any. Memory: the caller's. Pure.
 * Bounds: all functions but ring_leaders_held_since() read the first owner of every slot.
 */
#ifndef RING_LEADERS_H
#define RING_LEADERS_H

#include "ring/table.h"

/* Sets leads[position] for each member of the table. */
void ring_leaders(const struct ring_table *table, bool leads[RING_MEMBERS_MAX]);

/* Position of the leader with the lowest node index from `index` on, or RING_NOBODY. */
uint16_t ring_leader_from(const struct ring_snapshot *ring, uint32_t index);

/* Whether the same process leads each slot in both snapshots. */
bool ring_leaders_equal(const struct ring_snapshot *a, const struct ring_snapshot *b);
/* With copies: whether some slot gets a leader that was not in sync, as one from a disk is. */
bool ring_revives(const struct ring_snapshot *before, const struct ring_snapshot *after);

/*
 * Whether every slot has had its current leader since `epoch`. False for an epoch that is newer than the snapshot.
 * Only the bits in `mask` of the epoch are known.
 */
static inline bool
ring_leaders_held_since(const struct ring_snapshot *ring, uint64_t epoch, uint64_t mask)
{
	return ((ring->topology.epoch - epoch) & mask) <= ring->topology.epoch - ring->leaders_epoch;
}

#endif
