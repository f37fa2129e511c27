/* Keeps track of the leaders whose write outcomes this node remembers (ring/lineage.h). */
#include "replication/state.h"

/* Returns the slots of a boot id. If all entries are in use, a new id replaces the one with the fewest slots. */
static struct slot_set *
slots_of_boot(struct lineage *lineage, uint16_t boot)
{
	uint32_t least = 0, least_count = SLOT_COUNT + 1;

	for (uint32_t i = 0; i < LINEAGE_MAX; i++) {
		uint32_t count = lineage->boots[i] ? slot_set_count(&lineage->slots[i]) : 0;

		if (lineage->boots[i] == boot)
			return &lineage->slots[i];
		if (count < least_count) {
			least = i;
			least_count = count;
		}
	}
	lineage->boots[least] = boot;
	lineage->slots[least] = (struct slot_set){ { 0 } };
	return &lineage->slots[least];
}

/*
 * Adds each of `slots` to the entry of its leader: under the former table if `before` is set, else under the current
 * one.
 */
static void
add_leaders(struct replication *repl, const struct slot_set *slots, const uint16_t *boots, bool before)
{
	struct slot_set *places[RING_MEMBERS_MAX] = { NULL };

	for (uint32_t word = 0; word < SLOT_COUNT / 64; word++)
		for (uint64_t left = slots->bits[word]; left != 0; left &= left - 1) {
			uint16_t slot = (uint16_t)(word * 64 + (uint32_t)__builtin_ctzll(left));
			uint16_t leader = before ? repl->former_leaders[slot] : repl_leader(repl, slot);

			if (leader == RING_NOBODY || boots[leader] == 0)
				continue;
			if (!places[leader])
				places[leader] = slots_of_boot(&repl->lineage, boots[leader]);
			slot_set_add(places[leader], slot);
		}
}

/* This node has the outcomes of all writes in the slots in which it is complete, from the stream or from a resync. */
void
lineage_on_table(struct replication *repl, const uint16_t *boots)
{
	const struct slot_set none = { { 0 } }, *known = repl->replicated && repl->named ? &repl->complete : &none;

	for (uint32_t i = 0; i < LINEAGE_MAX; i++)
		slot_set_keep_all(&repl->lineage.slots[i], known);
	if (repl->former_count > 0)
		add_leaders(repl, known, repl->former_boots, true);
	for (uint32_t i = 0; i < RING_MEMBERS_MAX; i++)
		repl->former_boots[i] = boots && i < repl->ring->topology.count ? boots[i] : 0;
	add_leaders(repl, known, repl->former_boots, false);
}
