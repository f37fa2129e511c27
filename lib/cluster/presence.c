/* Compares the processes that a table names with those that membership knows now. */
#include <string.h>

#include "cluster/authority_state.h"
#include "cluster/cluster.h"

static enum presence
presence_of(const struct cluster *c, const struct member *member, uint64_t named_boot)
{
	uint64_t dead_since_ns;

	if (!member)
		return PRESENCE_DEAD;
	if (member_live(member) && member->record.boot != named_boot)
		return PRESENCE_RESTARTED;
	if (member->record.state == PEER_SUSPECTED && member != c->self)
		return PRESENCE_SUSPECTED;
	if (member_live(member))
		return PRESENCE_RUNNING;
	dead_since_ns = member->since_ns > c->authority.alone_ns ? member->since_ns : c->authority.alone_ns;
	return c->now_ns >= dead_since_ns + c->config.dead_delay_ns ? PRESENCE_GONE : PRESENCE_DEAD;
}

void
cluster_presence(const struct cluster *c, const struct ring_snapshot *ring, struct ring_presence *presence)
{
	memset(presence, 0, sizeof *presence);
	for (uint16_t i = 0; i < ring->topology.count; i++) {
		const struct member *member = members_find(&c->members, ring->topology.members[i].id);

		presence->of[i] = (uint8_t)presence_of(c, member, ring->boots[i]);
	}
}

/* Callers ask in every round, so the members are counted only while the last tick found no majority. */
bool
cluster_hears_majority(const struct cluster *c)
{
	return !c->authority.alone || authority_sees_majority(&c->authority, &c->members);
}

void
cluster_boots(const struct cluster *c, struct ring_snapshot *ring)
{
	const struct authority_table *table = &c->authority.committed;

	ring->has_disks = table->has_disks;
	memcpy(ring->boots, table->boots, table->ring.count * sizeof table->boots[0]);
}
