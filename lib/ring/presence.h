/*
 * presence.h - whether the processes that a table names are still running.
 *
 * Purpose: a table lists a member as in sync until the next epoch, even if that member has died or restarted meanwhile.
 *   Code that reports on copies, or relies on them, combines the table with each member's presence.
 * Threads: any. Memory: the caller's. Pure.
 */
#ifndef RING_PRESENCE_H
#define RING_PRESENCE_H

#include "ring/table.h"

enum presence {
	PRESENCE_RUNNING = 0, /* the process that the table names is up */
	PRESENCE_SUSPECTED,   /* it misses heartbeats, but has not been declared dead */
	PRESENCE_RESTARTED,   /* another process is up under this node id, and started empty */
	PRESENCE_DEAD,        /* it is dead, has left, or is unknown to this node */
	PRESENCE_GONE,        /* it has been dead for dead_delay, so nobody expects it back soon */
};

struct ring_presence {
	uint8_t of[RING_MEMBERS_MAX]; /* enum presence, by position in the topology */
};

/* Whether a member still has the keys that the table says it has. */
static inline bool
presence_has_keys(const struct ring_presence *presence, uint16_t position)
{
	return presence->of[position] <= PRESENCE_SUSPECTED;
}

/* The in-sync set of a slot (bit n: owner n) without the owners whose process has ended. */
static inline uint8_t
presence_synced(const struct ring_presence *presence, const struct ring_table *table, uint16_t slot)
{
	uint8_t synced = table->synced[slot];

	for (unsigned n = 0; n < ring_places(table, slot); n++)
		if (!presence_has_keys(presence, ring_owner(table, slot, n)))
			synced &= (uint8_t)~(1u << n);
	return synced;
}

#endif
