/* Decides which of one slot's current owners are in sync in the next table, and which ones may be eligible there. */
#include "base/mutation.h"
#include "cluster/sync.h"

/* Sets of a slot's owners. Bit n is owner n of sync->before. */
struct owner_sets {
	uint8_t leader;
	uint8_t resynced;  /* the leader reports them as resynced; in an empty slot, they know the current table */
	uint8_t silent;  /* the leader reports that it cannot reach them */
	uint8_t gone;    /* restarted, left, or dead for long */
	uint8_t absent;  /* suspected and not heard, or asking to be removed */
	uint8_t suspect; /* absent, but possibly only stalled */
	uint8_t unheard; /* the proposer has had no packet from them lately, suspected or not */
	uint8_t no_data; /* they report that they lack data which the table attributes to them */
	uint8_t leaving; /* they ask to be removed because their process is about to end */
	bool unfreeze;   /* the leader has a write that waits in a frozen slot */
};

static struct owner_sets
sort_owners(const struct sync *sync, uint16_t slot)
{
	const struct ring_table *before = &sync->before;
	const uint16_t leader = sync_leader(before, slot);
	struct owner_sets sets = { 0 };

	for (unsigned n = 0; n < ring_places(before, slot); n++) {
		const uint16_t owner = before->owners[n][slot];
		const unsigned own_claim = claims_find(&sync->claims, owner, owner);
		const uint8_t bit = (uint8_t)(1u << n);

		if (owner == leader) {
			sets.leader = bit;
			sets.unfreeze = own_claim & CLAIM_UNFREEZE;
		} else if (leader == RING_NOBODY) {
			sets.resynced |= sync_has(sync->seen, owner) ? bit : 0;
		} else {
			enum claim claim = claims_find(&sync->claims, leader, owner);

			sets.resynced |= claim == CLAIM_RESYNCED ? bit : 0;
			sets.silent |= claim >= CLAIM_SILENT ? bit : 0;
		}
		sets.gone |= sync->status[owner] == SYNC_GONE ? bit : 0;
		sets.gone |= sync->holders && !trace_holds(sync->holders, before, slot, n) ? bit : 0;
		sets.absent |= sync->status[owner] == SYNC_ABSENT ? bit : 0;
		sets.suspect |= sync_has(sync->suspect, owner) ? bit : 0;
		sets.unheard |= sync_has(sync->unheard, owner) ? bit : 0;
		sets.no_data |= own_claim & CLAIM_NO_DATA ? bit : 0;
		sets.leaving |= own_claim & CLAIM_SILENT ? bit : 0;
	}
	return sets;
}

/*
 * Returns the members of `heard` that can work together. A leader normally stays, and the replicas that it cannot reach
 * go. If it cannot reach a majority of the owners, and the proposer does hear them, the leader goes instead.
 */
static uint8_t
resolve_cut_links(const struct authority *authority, const struct owner_sets *sets, uint8_t heard)
{
	uint8_t cut = sets->silent & ~(sets->gone | sets->absent | sets->unheard);
	bool isolated = 2 * __builtin_popcount(cut) > authority->committed.ring.replication;

	if (isolated && (heard & cut) && !MUTATED(&authority->config, LEADER_REMOVES_ALL))
		return heard & ~sets->leader & (cut | ~sets->silent);
	return heard & ~sets->silent;
}

/* Prefers nodes that can serve now, and never returns an empty set while any node has the data. */
static uint8_t
choose_in_sync(const struct authority *authority, const struct owner_sets *sets, uint8_t complete, uint8_t eligible)
{
	uint8_t heard = complete & ~sets->absent, connected = resolve_cut_links(authority, sets, heard);

	if (connected || MUTATED(&authority->config, LAST_MARK_TAKEN))
		return connected;
	if (heard)
		return heard;
	/* The stalled node would need a resync, and release 0.4.0 lets clients read writes that only it has. */
	if ((eligible & ~sets->absent) && !(complete & sets->suspect))
		return eligible & ~sets->absent;
	if (complete & ~sets->no_data)
		return complete;
	/* Nodes without the data would wait for each other. Alone, one of them starts the slot empty. */
	return eligible ? eligible : complete & -complete;
}

void
sync_slot_decide(const struct authority *authority, uint16_t slot)
{
	struct sync *sync = authority->config.sync;
	const struct ring_table *before = &sync->before;
	const struct owner_sets sets = sort_owners(sync, slot);
	uint8_t eligible = before->eligible[slot] & ~(sets.gone | sets.no_data), resynced = sets.resynced;
	uint8_t complete, returning, next;

	/*
	 * An eligible replica may differ from the leader in unacknowledged writes. Only nodes that were in sync when
	 * the slot froze know these keys. So it never shares the slot with a node that was resynchronized since.
	 */
	if (eligible && (resynced & ~(before->eligible[slot] | before->synced[slot] | sets.gone | sets.absent)))
		eligible = 0;
	resynced &= eligible ? eligible : ~before->eligible[slot];
	complete = (before->synced[slot] | resynced) & ~sets.gone;
	returning = (resynced & eligible) | (before->returning[slot] & ~sets.resynced);
	if (MUTATED(&authority->config, RETURNS_AS_LEADER))
		returning = 0;
	next = choose_in_sync(authority, &sets, complete, eligible);
	/* Returning replicas replace the leader only when eligible ones would. */
	if (!(next & ~returning) && (complete & ~returning & (sets.suspect | ~sets.absent)))
		next = choose_in_sync(authority, &sets, complete & ~returning, 0);
	if (MUTATED(&authority->config, VACANT_AT_ONCE) && next == 0)
		next = (uint8_t)((1u << before->owner_count) - 1);
	sync->next_in_sync[slot] = next;
	sync->returning[slot] = next & returning;
	sync->next_eligible[slot] = (complete | eligible) & ~(next | sets.no_data | sets.leaving);
	if (sets.unfreeze && next == before->synced[slot])
		sync->next_eligible[slot] = 0;
	if (authority->committed.has_disks)
		dormant_decide(authority, slot, &(struct dormant_owners){ .gone = sets.gone, .absent = sets.absent,
		    .holders = before->synced[slot] | before->eligible[slot] | sets.resynced });
}
