#include "tests/sim/emptied.h"

#include <string.h>

/* Of the owners of a slot, the life of one in sync; 0: it is none. */
static uint64_t
life_in_sync(const struct authority_table *decided, const struct ring_table *table, uint16_t slot, unsigned n)
{
	uint16_t owner = n < ring_places(table, slot) && ring_has_all(table, slot, n) ? ring_owner(table, slot, n) : RING_NOBODY;

	return owner == RING_NOBODY ? 0 : decided->ring.members[owner].id ^ decided->boots[owner];
}

/* Whether none of those who had everything of a slot still has it. `had`: there was somebody; else nothing can have been acknowledged there. */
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
emptied_note(struct emptied *emptied, const struct authority_table *decided, const struct ring_table *table)
{
	/* A node without copies that missed an epoch in between has dropped what it had. */
	bool kept = table->copied || emptied->copied;
	uint32_t count = 0;

	if (decided->ring.epoch <= emptied->epoch || emptied->held)
		return 0;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		uint64_t lives[RING_OWNERS_MAX];
		bool had;

		for (unsigned n = 0; n < RING_OWNERS_MAX; n++)
			lives[n] = life_in_sync(decided, table, (uint16_t)slot, n);
		if (is_emptied(emptied->lives[slot], lives, &had) || !kept) {
			if (had)
				slot_set_add(&emptied->slots, (uint16_t)slot);
			count++;
		}
		memcpy(emptied->lives[slot], lives, sizeof lives);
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
