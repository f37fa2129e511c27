#include "copies/census.h"

#include <string.h>

void
copies_census(const struct ring_snapshot *ring, struct copies_census *census)
{
	const struct ring_table *table = &ring->table;

	memset(census, 0, sizeof *census);
	for (uint16_t slot = 0; table->copied && slot < SLOT_COUNT; slot++) {
		census->scant += copies_is_scant(ring, slot);
		census->moving += ring_places(table, slot) > table->owner_count;
		census->vacant += table->synced[slot] == 0;
		for (unsigned n = 0; n < ring_places(table, slot); n++)
			(ring_is_synced(table, slot, n) ? census->synced : census->missing)[ring_owner(table, slot, n)]++;
	}
}
