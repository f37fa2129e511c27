/* The cluster's feature level (proto/peer/feature.h). */
#include "cluster/cluster_state.h"

/* A dead member counts while it owns slots, because it may return and lead them without a change of table. */
static uint8_t
lowest_level(const struct cluster *c, uint8_t if_unknown)
{
	const struct ring_topology *ring = cluster_topology(c);
	uint8_t level = c->self->record.feature_level;

	for (uint16_t i = 0; i < c->members.count; i++) {
		const struct peer_record *record = &members_at(&c->members, i)->record;

		if (record->state < PEER_DEAD && record->feature_level < level)
			level = record->feature_level;
	}
	for (uint16_t i = 0; i < ring->count; i++) {
		const struct member *member = members_find(&c->members, ring->members[i].id);
		uint8_t announced = member ? member->record.feature_level : if_unknown;

		if (ring_state_owns(ring->members[i].state) && announced < level)
			level = announced;
	}
	return level;
}

uint8_t
cluster_feature_level(const struct cluster *c)
{
	return lowest_level(c, FEATURE_NONE);
}

uint8_t
cluster_known_feature_level(const struct cluster *c)
{
	return lowest_level(c, UINT8_MAX);
}
