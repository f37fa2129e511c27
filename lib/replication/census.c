#include "replication/census.h"

#include <string.h>

void
census_take(const struct ring_snapshot *ring, const struct ring_presence *presence, struct census *census)
{
	const struct ring_table *table = &ring->table;

	memset(census, 0, sizeof *census);
	for (uint16_t slot = 0; table->copied && slot < SLOT_COUNT; slot++) {
		uint8_t synced = presence ? presence_synced(presence, table, slot) : table->synced[slot];

		census->under_replicated += __builtin_popcount(synced) < ring->topology.replication;
		census->alone += __builtin_popcount(table->synced[slot]) == 1 && table->owner_count > 1;
		census->moving += ring_places(table, slot) > table->owner_count;
		census->vacant += ring_is_emptied(table, slot);
		census->dormant += ring_is_dormant(table, slot);
		for (unsigned n = 0; n < ring_places(table, slot); n++) {
			(synced >> n & 1 ? census->synced : census->missing)[ring_owner(table, slot, n)]++;
			census->candidate[ring_owner(table, slot, n)] += table->dormant[slot] >> n & 1;
		}
	}
}

void
census_drop_absent(struct ring_table *table, const struct ring_presence *presence)
{
	for (uint16_t slot = 0; table->copied && slot < SLOT_COUNT; slot++)
		table->synced[slot] = presence_synced(presence, table, slot);
}
