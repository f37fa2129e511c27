#include "cluster/factor.h"

#include "cluster/sync.h"

uint8_t
factor_announced(const struct cluster_config *config)
{
	return config->replication == FACTOR_AUTO && config->memo.is_inherited ? config->memo.factor :
	    config->replication;
}

uint8_t
factor_at_start(const struct cluster_config *config)
{
	if (config->replication != FACTOR_AUTO)
		return config->replication;
	return config->memo.factor != 0 ? config->memo.factor : 1;
}

bool
factor_is_inherited(const struct members *members)
{
	for (uint16_t i = 0; i < members->count; i++) {
		const struct peer_record *record = &members_at(members, i)->record;

		if (record->feature_level < FEATURE_RELEASE_0_5 || (record->abilities & PEER_INHERITS))
			return true;
	}
	return false;
}

/* FACTOR_AUTO if the cluster has no automatic factor. */
static uint8_t
find_automatic(const struct authority *authority, const struct members *members, const struct ring_topology *ring)
{
	const uint32_t owners = sync_owner_count(ring);

	if (!authority->config.sync || authority_levels_after(authority).founder < FEATURE_RELEASE_0_5)
		return FACTOR_AUTO;
	if (!sync_can_replicate(authority, members, ring))
		return 1;
	return owners < FACTOR_AUTO_MAX ? (uint8_t)owners : FACTOR_AUTO_MAX;
}

uint8_t
factor_wanted(const struct authority *authority, const struct members *members, const struct ring_topology *ring)
{
	const uint8_t automatic = find_automatic(authority, members, ring);
	const uint32_t owners = sync_owner_count(ring);
	uint32_t votes[RING_OWNERS_MAX + 1] = {};
	uint8_t fallback = ring->replication;

	for (uint16_t i = 0; i < ring->count; i++) {
		const struct member *member = members_find(members, ring->members[i].id);
		const struct peer_record *record = member ? &member->record : nullptr;

		if (!record || !ring_state_owns(ring->members[i].state) || record->replication > RING_OWNERS_MAX)
			continue;
		if (record->replication != FACTOR_AUTO || !(record->abilities & PEER_INHERITS))
			votes[record->replication != FACTOR_AUTO ? record->replication : automatic]++;
		/* The founder may be a new node, which knows nothing of the factor that the others remember. */
		if (authority->committed.ring.epoch == 0 && (record->abilities & PEER_INHERITS) &&
		    record->replication > fallback)
			fallback = record->replication;
	}
	for (uint32_t factor = 1; factor <= RING_OWNERS_MAX; factor++)
		if (2 * votes[factor] > owners)
			return (uint8_t)factor;
	return fallback;
}
