/*
 * Caches recently built tables, because all nodes of a simulated cluster build the same ones. The linker wraps
 * ring_build() with this function (scripts/sim.mk).
 */
#include <string.h>

#include "ring/mapping.h"
#include "ring/table.h"

enum { KEPT = 8 };

// NOLINTNEXTLINE(bugprone-reserved-identifier): the linker chooses the name
void __real_ring_build(const struct ring_topology *topology, void *scratch, struct ring_table *table);
// NOLINTNEXTLINE(bugprone-reserved-identifier): the linker chooses the name
void __wrap_ring_build(const struct ring_topology *topology, void *scratch, struct ring_table *table);

void
__wrap_ring_build(const struct ring_topology *topology, void *scratch, struct ring_table *table)
{
	static struct ring_table kept[KEPT];
	static uint32_t slot_counts[KEPT]; /* of the mapping; 0: no table is kept there */
	static unsigned turn;
	uint64_t digest = ring_topology_digest(topology); /* covers everything but the epoch */
	unsigned i = 0;

	while (i < KEPT && !(slot_counts[i] == mapping_slot_count() && kept[i].digest == digest))
		i++;
	if (i == KEPT) {
		i = turn++ % KEPT;
		__real_ring_build(topology, scratch, &kept[i]);
		slot_counts[i] = mapping_slot_count();
	}
	memcpy(table, &kept[i], sizeof *table);
	table->epoch = topology->epoch;
}
