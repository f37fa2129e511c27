/* Members may have different lease times. This finds the one that a new leader must wait for (lease.h, rule 3). */
#include "cluster/cluster_state.h"

uint64_t
lease_outlast_ns(const struct cluster *c, uint64_t lease_ns)
{
	return MUTATED(&c->config, LEASES_END_AT_ONCE) ? 0 : lease_ns * 8 / 5;
}

/* Members that have left count too, so that no later table has shorter leases. */
uint64_t
lease_length_ns(const struct cluster *c)
{
	const uint32_t turns = (cluster_topology(c)->count + LEASE_ASKED_MAX - 1u) / LEASE_ASKED_MAX;

	return c->authority.committed.copied ? c->config.lease_ns : turns * CLUSTER_LEASE_MAX_NS;
}

/* Remembers the lease time of the named process, because a restart replaces its record. Returns whether it is new. */
static bool
note_named(struct member *member, uint64_t boot, uint64_t epoch)
{
	const bool is_new = member->named_boot != boot;

	if (member->record.boot != boot)
		return false;
	if (is_new)
		member->named_epoch = epoch;
	member->named_boot = boot;
	member->named_lease_us = member->record.lease_us;
	return is_new;
}

static uint64_t
find_longest_named(struct cluster *c, bool *has_unknown)
{
	const struct authority_table *table = &c->authority.committed;
	uint64_t longest_us = 0;

	*has_unknown = false;
	for (uint16_t i = 0; i < table->ring.count; i++) {
		struct member *member = members_find(&c->members, table->ring.members[i].id);
		const bool is_new = member && note_named(member, table->boots[i], table->ring.epoch);

		/* One that has left counts once, because it may have led under a table that this node has missed. */
		if (member == c->self || (table->ring.members[i].state == RING_LEFT && !is_new))
			continue;
		if (!member || member->named_boot != table->boots[i])
			*has_unknown = true;
		else if (member->named_lease_us > longest_us)
			longest_us = member->named_lease_us;
	}
	return longest_us * NS_PER_US;
}

void
lease_times_update(struct cluster *c)
{
	struct lease_times *times = &c->lease.times;
	const uint64_t named_ns = find_longest_named(c, &times->has_unknown);

	if (!c->authority.committed.copied) /* until the next tick at most, this node keeps the table */
		times->long_end_ns = c->now_ns + lease_outlast_ns(c, lease_length_ns(c)) + CLUSTER_LEASE_MAX_NS / 4;
	if (named_ns != times->named_ns)
		times->changed_ns = c->now_ns;
	times->named_ns = named_ns;
	if (named_ns > times->longest_ns || c->now_ns >= times->changed_ns + lease_outlast_ns(c, times->longest_ns))
		times->longest_ns = named_ns;
}

uint64_t
cluster_lease_wait_ns(const struct cluster *c)
{
	uint64_t lease_ns = c->lease.times.has_unknown ? CLUSTER_LEASE_MAX_NS : c->lease.times.longest_ns;

	if (lease_ns < c->config.lease_ns || MUTATED(&c->config, OWN_LEASE_TIME_AWAITED))
		lease_ns = c->config.lease_ns;
	return lease_outlast_ns(c, lease_ns);
}

/*
 * Without replication there is nobody to wait for in the first table, whose voters have waited before they founded it.
 * Nor is there with two members, because neither decides a table without the other.
 */
uint64_t
cluster_takeover_wait_ns(const struct cluster *c)
{
	const struct authority *authority = &c->authority;
	const uint64_t wait_ns = cluster_lease_wait_ns(c), long_end_ns = c->lease.times.long_end_ns;

	if (authority->committed.copied)
		return long_end_ns > c->now_ns + wait_ns ? long_end_ns - c->now_ns : wait_ns;
	if (authority->has_founded || authority->committed.ring.epoch == 1 || authority->committed.ring.count <= 2)
		return 0;
	return lease_outlast_ns(c, lease_length_ns(c));
}
