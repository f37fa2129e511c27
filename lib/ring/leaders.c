#include "ring/leaders.h"

#include <string.h>

void
ring_leaders(const struct ring_table *table, bool leads[RING_MEMBERS_MAX])
{
	memset(leads, 0, RING_MEMBERS_MAX * sizeof *leads);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		uint16_t leader = ring_executor(table, (uint16_t)slot);

		if (leader != RING_NOBODY)
			leads[leader] = true;
	}
}

uint16_t
ring_leader_from(const struct ring_snapshot *ring, uint32_t index)
{
	const struct ring_member *members = ring->topology.members;
	bool leads[RING_MEMBERS_MAX];
	uint16_t found = RING_NOBODY;

	ring_leaders(&ring->table, leads);
	for (uint16_t i = 0; i < ring->topology.count; i++) {
		if (!leads[i] || members[i].index < index)
			continue;
		if (found == RING_NOBODY || members[i].index < members[found].index)
			found = i;
	}
	return found;
}

static bool
is_same_process(const struct ring_snapshot *a, uint16_t in_a, const struct ring_snapshot *b, uint16_t in_b)
{
	if (in_a == RING_NOBODY || in_b == RING_NOBODY)
		return in_a == in_b;
	return a->topology.members[in_a].id == b->topology.members[in_b].id && a->boots[in_a] == b->boots[in_b];
}

bool
ring_leaders_equal(const struct ring_snapshot *a, const struct ring_snapshot *b)
{
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		uint16_t in_a = ring_executor(&a->table, (uint16_t)slot);

		if (!is_same_process(a, in_a, b, ring_executor(&b->table, (uint16_t)slot)))
			return false;
	}
	return true;
}

static bool
was_in_sync(const struct ring_snapshot *before, uint16_t slot, const struct ring_snapshot *after, uint16_t position)
{
	for (unsigned n = 0; n < ring_places(&before->table, slot); n++)
		if (is_same_process(before, before->table.owners[n][slot], after, position))
			return before->table.synced[slot] >> n & 1;
	return false;
}

bool
ring_revives(const struct ring_snapshot *before, const struct ring_snapshot *after)
{
	for (uint16_t slot = 0; slot < (uint16_t)SLOT_COUNT; slot++)
		if ((after->table.synced[slot] & 1) &&
		    !was_in_sync(before, slot, after, ring_executor(&after->table, slot)))
			return true;
	return false;
}
