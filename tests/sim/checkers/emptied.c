#include "tests/sim/checkers/emptied.h"

#include <string.h>

/* Returns an id for the process instance of owner n of a slot, or 0 if that owner is not `listed`. */
static uint64_t
process_of(const struct authority_table *decided, const struct ring_table *table, uint16_t slot, unsigned n,
    bool listed)
{
	uint16_t owner = n < ring_places(table, slot) && listed ? ring_owner(table, slot, n) : RING_NOBODY;

	return owner == RING_NOBODY ? 0 : decided->ring.members[owner].id ^ decided->boots[owner];
}

/*
 * Returns true if no process instance in `before` is also in `now`. Sets *had if `before` was not empty; otherwise no
 * write can have been acknowledged in the slot.
 */
static bool
is_emptied(const uint64_t before[RING_OWNERS_MAX], const uint64_t now[RING_OWNERS_MAX], bool *had)
{
	*had = false;
	for (unsigned a = 0; a < RING_OWNERS_MAX; a++) {
		*had |= before[a] != 0;
		for (unsigned b = 0; b < RING_OWNERS_MAX; b++)
			if (before[a] != 0 && before[a] == now[b])
				return false;
	}
	return true;
}

uint32_t
emptied_update(struct emptied *emptied, const struct authority_table *decided, const struct ring_table *table)
{
	/* Without replication, a node that missed an epoch in between has dropped its data. */
	bool kept = table->copied || emptied->copied;
	uint32_t count = 0;

	if (decided->ring.epoch <= emptied->epoch)
		return 0;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		uint64_t instances[RING_OWNERS_MAX];
		bool had, had_eligible, replaced, restored;

		for (unsigned n = 0; n < RING_OWNERS_MAX; n++)
			instances[n] = process_of(decided, table, slot, n, ring_has_all(table, slot, n));
		replaced = is_emptied(emptied->instances[slot], instances, &had) || !kept;
		restored = replaced && !is_emptied(emptied->eligible[slot], instances, &had_eligible);
		if (replaced && had && !restored && !emptied->held)
			slot_set_add(&emptied->slots, (uint16_t)slot);
		count += replaced && !restored && !emptied->held;
		for (unsigned n = 0; n < RING_OWNERS_MAX; n++) {
			/* A returning replica may still lack unacknowledged writes, like an eligible one. */
			bool returning = table->copied && (table->returning[slot] >> n & 1);

			emptied->instances[slot][n] = returning ? 0 : instances[n];
			emptied->eligible[slot][n] =
			    process_of(decided, table, slot, n, returning || ring_is_eligible(table, slot, n));
		}
	}
	emptied->epoch = decided->ring.epoch;
	emptied->copied = table->copied;
	return count;
}

void
emptied_hold(struct emptied *emptied)
{
	memset(&emptied->slots, 0, sizeof emptied->slots);
	emptied->held = true;
}
