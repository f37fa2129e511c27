#include "tests/sim/checkers/survivors.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

/* Sets of nodes have a bit for each. */
static struct {
	struct authority_table newest; /* without its in-sync sets */
	uint8_t holders[SLOT_COUNT], excused[SLOT_COUNT];
} state;

void
survivors_open(void)
{
	memset(&state, 0, sizeof state);
}

/* Only running processes count. */
static void
find_holders(const struct sim *sim, const struct authority_table *table, uint8_t holders[SLOT_COUNT])
{
	static struct ring_table owners;
	static void *scratch;
	uint8_t nodes[RING_MEMBERS_MAX];

	if (!scratch)
		CHECK((scratch = aligned_alloc(64, (ring_scratch_size() + 63) / 64 * 64)) != nullptr);
	ring_build(&table->ring, scratch, &owners);
	if (table->copied)
		ring_apply_in_sync(&owners, table->marks);
	for (uint16_t i = 0; i < table->ring.count; i++) {
		const uint16_t node = sim_find(sim, table->ring.members[i].id);

		nodes[i] = (uint8_t)((sim->nodes[node].up && sim->nodes[node].config.boot == table->boots[i]) << node);
	}
	memset(holders, 0, SLOT_COUNT);
	for (uint16_t slot = 0; slot < (uint16_t)SLOT_COUNT; slot++)
		for (unsigned n = 0; n < ring_places(&owners, slot); n++)
			if (ring_has_all(&owners, slot, n) || (table->copied && ring_is_eligible(&owners, slot, n)))
				holders[slot] |= nodes[owners.owners[n][slot]];
}

void
survivors_on_table(struct sim *sim, const struct authority_table *table, struct slot_set *lost)
{
	uint8_t holders[SLOT_COUNT];

	if (table->ring.epoch <= state.newest.ring.epoch)
		return;
	find_holders(sim, table, holders);
	for (uint16_t slot = 0; slot < (uint16_t)SLOT_COUNT; slot++) {
		const uint8_t survivors = state.holders[slot] & ~state.excused[slot];
		/* A resynced owner may take over from all former ones, but no table with copies hides a loss. */
		const bool is_lost = table->copied ? ring_in_sync_is_emptied(table->marks, slot) :
		    !(state.holders[slot] & holders[slot]);

		if (is_lost && survivors != 0)
			sim_fail(sim, "epoch %llu empties slot %u, although n%d runs and has its data",
			    (unsigned long long)table->ring.epoch, slot, __builtin_ctz(survivors) + 1);
		slot_set_put(lost, slot, is_lost || slot_set_has(lost, slot));
	}
	memcpy(state.holders, holders, sizeof holders);
	state.newest = *table;
}

static bool
has_same_shape(const struct authority_table *a, const struct authority_table *b)
{
	return a->ring.digest == b->ring.digest && a->copied == b->copied &&
	    (!a->copied || memcmp(a->voters, b->voters, sizeof a->voters) == 0);
}

void
survivors_excuse(uint16_t node)
{
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		state.excused[slot] |= (uint8_t)(1u << node);
}

static void
excuse_other_shapes(const struct sim *sim, const struct authority_table *table)
{
	for (uint16_t i = 0; i < sim->node_count; i++)
		if (sim->nodes[i].up && !has_same_shape(&sim->nodes[i].cluster.authority.committed, table))
			survivors_excuse(i);
}

void
survivors_on_crash(const struct sim *sim, uint16_t node)
{
	const struct authority *authority = &sim->nodes[node].cluster.authority;
	uint8_t holders[SLOT_COUNT];

	excuse_other_shapes(sim, &state.newest);
	if (authority->accepted.ring.epoch > authority->committed.ring.epoch) {
		excuse_other_shapes(sim, &authority->accepted);
		find_holders(sim, &authority->accepted, holders);
		for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
			state.excused[slot] |= state.holders[slot] & ~holders[slot];
	}
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		state.holders[slot] &= (uint8_t)~(1u << node);
}

void
survivors_on_calm(void)
{
	memset(state.excused, 0, sizeof state.excused);
}
