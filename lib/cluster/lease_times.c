/* Members may have different lease times. This finds the one that a new leader must wait for (lease.h, rule 3). */
#include "cluster/cluster_state.h"

#define REFUSED_NS NS_PER_SEC /* at least eight requests */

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
note_named(struct member *member, uint64_t boot)
{
	const bool is_new = member->named_boot != boot;

	if (member->record.boot != boot)
		return false;
	member->named_boot = boot;
	member->named_lease_us = member->record.lease_us;
	member->named_level = member->record.feature_level;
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
		const bool is_new = member && note_named(member, table->boots[i]);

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

/* Call after find_longest_named(). The gossiped level would not do, because it is that of a member's latest process. */
static enum named_levels
find_named_levels(const struct cluster *c)
{
	const struct authority_table *table = &c->authority.committed;
	enum named_levels levels = NAMED_CURRENT;

	for (uint16_t i = 0; i < table->ring.count; i++) {
		const struct member *member = members_find(&c->members, table->ring.members[i].id);

		if (table->ring.members[i].state == RING_LEFT)
			continue;
		if (!member || member->named_boot != table->boots[i])
			levels = NAMED_UNKNOWN;
		else if (member->named_level < FEATURE_RELEASE_0_4)
			return NAMED_OLDER;
	}
	return c->config.feature_level < FEATURE_RELEASE_0_4 ? NAMED_OLDER : levels;
}

/* A lease proves nothing if it was granted before the voters can have heard of an older member. */
static bool
is_untried(const struct cluster *c)
{
	const struct lease *lease = &c->lease;

	return !lease->times.may_differ && c->authority.committed.copied && lease->until_ns <= c->now_ns &&
	    lease->until_ns <= lease->times.lenient_ns;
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
	times->levels = find_named_levels(c);
	if (named_ns > times->longest_ns || c->now_ns >= times->changed_ns + lease_outlast_ns(c, times->longest_ns))
		times->longest_ns = named_ns;
	times->may_differ = cluster_feature_level(c) >= FEATURE_DELEGATION;
	if (times->may_differ)
		times->lenient_ns = c->now_ns + c->config.suspicion_max_ns + c->config.lease_ns;
	if (!is_untried(c) || !cluster_is_named(c) || !cluster_hears_majority(c))
		times->asking_ns = 0;
	else if (times->asking_ns == 0)
		times->asking_ns = c->now_ns;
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

enum named_levels
cluster_named_levels(const struct cluster *c)
{
	return c->lease.times.levels;
}

enum lease_prospect
cluster_lease_prospect(const struct cluster *c)
{
	const uint64_t asking_ns = c->lease.times.asking_ns;

	if (!is_untried(c))
		return LEASE_POSSIBLE;
	return asking_ns != 0 && c->now_ns >= asking_ns + REFUSED_NS ? LEASE_REFUSED : LEASE_UNTRIED;
}
