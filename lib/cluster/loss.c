/*
 * Counts the slots that lose their keys when a new table replaces the current one.
 *
 * A replicated table states a loss itself: no owner of the slot is in sync. With one copy of each key a loss has to be
 * derived: the process that owns the slot now is not one of those that had its keys.
 */
#include "cluster/authority_state.h"
#include "cluster/sync.h"

/* Whether this node voted for the table as the successor of its current one. */
static bool
voted_for(const struct authority *authority, const struct authority_table *table)
{
	return authority->accepted_ballot.round != 0 && authority->accepted.digest == table->digest;
}

/* Whether a process had all keys of a slot under the current table, whose owners are in sync->before. */
static bool
had_keys(const struct authority *authority, uint16_t slot, uint64_t id, uint64_t boot)
{
	const struct authority_table *current = &authority->committed;
	const struct ring_table *owners = &authority->config.sync->before;

	for (unsigned n = 0; n < ring_places(owners, slot); n++) {
		uint16_t owner = ring_owner(owners, slot, n);

		if (ring_is_synced(owners, slot, n) && current->ring.members[owner].id == id)
			return current->boots[owner] == boot;
	}
	return false;
}

static uint32_t
count_unreplicated(const struct authority *authority, const struct authority_table *next)
{
	struct sync *sync = authority->config.sync;
	/* Otherwise this node missed tables, under which the keys may have moved in an orderly way. */
	bool is_successor = authority->follows != 0 || voted_for(authority, next);
	/* A node that cannot rule out a missed table discards its own keys (ring/tenure.h). */
	bool discards = authority->tenure_from == next->ring.epoch && !authority->committed.copied;
	uint32_t count = 0;

	sync_owners(authority);
	ring_build(&next->ring, sync->scratch, &sync->after);
	for (uint16_t slot = 0; sync->after.owner_count > 0 && slot < SLOT_COUNT; slot++) {
		uint16_t owner = ring_owner(&sync->after, slot, 0);
		uint64_t id = next->ring.members[owner].id;

		if (had_keys(authority, slot, id, next->boots[owner]))
			count += discards && id == authority->config.id;
		else
			count += is_successor && sync->before.synced[slot] != 0;
	}
	return count;
}

uint32_t
authority_count_lost(const struct authority *authority, const struct authority_table *next)
{
	/* Founding a cluster loses nothing, unless the epoch floor shows that the founder was in one before. */
	if (authority->committed.ring.epoch == 0)
		return authority->config.epoch_floor > 0 && voted_for(authority, next) ? SLOT_COUNT : 0;
	if (next->copied)
		return sync_lost(&authority->committed, next);
	return authority->config.sync ? count_unreplicated(authority, next) : 0;
}
