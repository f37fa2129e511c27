/*
 * Decides which version of the table the cluster uses, and when it takes the next step of a move between versions.
 *
 * The versions have unrelated owners. In one epoch many slots would get only new owners, and depend on a single keeper
 * until their resync ends. So a move goes through the stages of ring/table.h, each of which replaces at most one owner
 * of a slot, and waits for the resync in between. doc/reference/RING.md has the rules.
 */
#include "base/mutation.h"
#include "cluster/authority_state.h"
#include "cluster/sync.h"

/* Runs are too coarse for large clusters (doc/reference/RING.md). The gap prevents moving back and forth. */
enum { RUNS_BEGIN_OWNERS_MAX = 24, RUNS_KEEP_OWNERS_MAX = 32 };

/* A summary of the members of a topology that have not left. */
struct stage_facts {
	uint32_t owners;
	bool held_back; /* a member of release 0.4.0 is configured with version 1 */
	bool all_known;
	bool all_up;
};

static struct stage_facts
gather_facts(const struct members *members, const struct ring_topology *ring)
{
	struct stage_facts facts = { .all_known = true, .all_up = true };

	for (uint16_t i = 0; i < ring->count; i++) {
		const struct member *member = members_find(members, ring->members[i].id);

		if (ring->members[i].state == RING_LEFT)
			continue;
		facts.owners += ring_state_owns(ring->members[i].state);
		facts.all_up &= member && (member->record.state == PEER_ALIVE || member->record.state == PEER_LEAVING);
		facts.all_known &= member != nullptr;
		facts.held_back |= member && (member->record.abilities & PEER_DECLINES_RUNS);
	}
	return facts;
}

static uint8_t
goal_of(const struct stage_facts *facts, uint8_t stage)
{
	if (facts->held_back || facts->owners > RUNS_KEEP_OWNERS_MAX)
		return 0;
	return stage > 0 || (facts->all_known && facts->owners <= RUNS_BEGIN_OWNERS_MAX) ? RING_STAGE_LAST : 0;
}

/*
 * Whether the previous step is over: all owners have their data, and the members whose heartbeats this node gets have
 * the current table. With one copy of each key, a node that missed a table would have to discard its keys.
 */
static bool
is_step_complete(const struct authority *authority, const struct members *members)
{
	const struct authority_table *table = &authority->committed;

	for (uint16_t i = 0; i < members->count; i++) {
		const struct member *member = members_at(members, i);

		if (member->watched && member->epoch != table->ring.epoch && ring_is_owner(&table->ring, member->id))
			return false;
	}
	return !table->copied || ring_in_sync_is_full(table->marks, ring_owner_count(&table->ring));
}

/* Returns the next stage towards `goal` whose table differs. */
static uint8_t
step_towards(const struct ring_topology *ring, uint8_t goal)
{
	const uint8_t last_mixed = (uint8_t)(RING_MOVE_PARTS + ring->replication - 2);

	if (goal > ring->stage)
		return ring->stage < last_mixed ? ring->stage + 1 : RING_STAGE_LAST;
	return ring->stage > last_mixed ? last_mixed : ring->stage - 1;
}

uint8_t
authority_stage_wanted(const struct authority *authority, const struct members *members,
    const struct ring_topology *ring, bool changed)
{
	const struct stage_facts facts = gather_facts(members, ring);
	const uint8_t goal = goal_of(&facts, ring->stage);

	/* A first table has no keys to move. */
	if (goal == ring->stage || authority->committed.ring.epoch == 0)
		return goal;
	if (changed || !facts.all_up || !is_step_complete(authority, members))
		return ring->stage;
	/* If every owner has every slot, only the order of the owners differs. */
	if (facts.owners <= ring->replication || MUTATED(&authority->config, STAGES_SKIPPED))
		return goal;
	return step_towards(ring, goal);
}

bool
authority_changes_version(const struct authority *authority, const struct members *members)
{
	const struct ring_topology *ring = &authority->committed.ring;
	const struct stage_facts facts = gather_facts(members, ring);

	return ring->epoch > 0 && goal_of(&facts, ring->stage) != ring->stage;
}
