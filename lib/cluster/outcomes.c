/* Reports whether all owners replicate write outcomes for deduplication, and the boot ids that clients see. */
#include "cluster/cluster_state.h"

uint64_t
cluster_boot(uint64_t drawn, uint16_t native)
{
	return drawn << 16 | native;
}

bool
cluster_outcomes(const struct cluster *c, uint16_t boots[RING_MEMBERS_MAX])
{
	const struct authority_table *table = &c->authority.committed;
	bool all = table->copied;

	for (uint16_t i = 0; i < table->ring.count; i++) {
		const struct member *member = members_find(&c->members, table->ring.members[i].id);
		bool replicates = member && (member->record.abilities & PEER_KEEPS_COPIES);

		boots[i] = replicates ? (uint16_t)table->boots[i] : 0;
		all &= replicates || !ring_state_owns(table->ring.members[i].state);
	}
	return all;
}

void
cluster_running_boots(const struct cluster *c, uint16_t boots[RING_MEMBERS_MAX])
{
	const struct ring_topology *ring = &c->authority.committed.ring;

	for (uint16_t i = 0; i < ring->count; i++) {
		const struct member *member = members_find(&c->members, ring->members[i].id);

		boots[i] = member && member->record.boot != PEER_BOOT_RESTORED ? (uint16_t)member->record.boot : 0;
	}
}
