/* Determines the voters on the next table, and the epoch that it gets. authority.h explains recovery epochs. */
#include "base/mutation.h"
#include "cluster/authority_state.h"

uint32_t
authority_voter_count(const struct authority *authority)
{
	uint32_t count = 0;

	if (authority->committed.ring.epoch == 0)
		return authority->config.founder_count;
	for (uint16_t i = 0; i < authority->committed.ring.count; i++)
		count += authority_votes(&authority->committed, i);
	return count;
}

uint32_t
authority_majority(const struct authority *authority)
{
	uint32_t count = authority_voter_count(authority);

	return MUTATED(&authority->config, HALF_IS_MAJORITY) ? (count + 1) / 2 : count / 2 + 1;
}

uint32_t
authority_veto_count(const struct authority *authority)
{
	return authority_voter_count(authority) - authority_majority(authority) + 1;
}

/* Whether a member runs the process that the table names, or a later one with its disk. */
static bool
has_votes(const struct authority *authority, const struct member *member, uint16_t position)
{
	const struct authority_table *table = &authority->committed;

	if (member->record.boot == table->boots[position])
		return true;
	return table->has_disks && table->disks[position] != 0 &&
	    (member->record.disk == table->disks[position] || MUTATED(&authority->config, NEW_DISK_VOTES));
}

/* Whether a voter is assumed to remember its votes: it has them, and has not been Dead for long. */
static bool
remembers_votes(const struct authority *authority, const struct members *members, uint16_t position, uint64_t now_ns)
{
	const struct authority_table *table = &authority->committed;
	const struct member *member = members_find(members, table->ring.members[position].id);

	return !member || (has_votes(authority, member, position) && (member->record.state < PEER_DEAD ||
	    now_ns < member->since_ns + authority->config.dead_delay_ns));
}

bool
authority_recovers(const struct authority *authority, const struct members *members)
{
	const struct authority_table *table = &authority->committed;
	uint32_t left = 0, count = 0;

	if (table->ring.epoch == 0)
		return true;
	for (uint16_t i = 0; i < table->ring.count; i++) {
		count += authority_votes(table, i);
		left += authority_votes(table, i) && remembers_votes(authority, members, i, authority->now_ns);
	}
	return left < count / 2 + 1;
}

/*
 * Returns the remainder, modulo AUTHORITY_RECOVERY_SKIP, of all recovery epochs that start from the current table.
 *
 * It differs between the tables that a lagging node may still hold, so all nodes that vote on one epoch agree on the
 * set of voters. The remainder 0 is reserved for founders, which have no table and may learn of a lagging node's table
 * in the middle of their round.
 */
static uint64_t
recovery_class(const struct authority *authority)
{
	uint64_t base = MUTATED(&authority->config, ONE_RECOVERY_NUMBER) ? 0 : authority->committed.ring.epoch;

	return base == 0 ? 0 : 1 + base % (AUTHORITY_RECOVERY_SKIP - 1);
}

/* Returns the epoch for a recovery: well above all known epochs, and not below one that this node has voted on. */
static uint64_t
recovery_epoch(const struct authority *authority)
{
	uint64_t base = authority->committed.ring.epoch;
	uint64_t known = base > authority->floor ? base : authority->floor, least;

	if (known == 0 && authority->instance <= 1)
		return 1; /* the cluster's first table */
	least = known + AUTHORITY_RECOVERY_SKIP;
	if (least < authority->instance)
		least = authority->instance;
	return least + (recovery_class(authority) + AUTHORITY_RECOVERY_SKIP - least % AUTHORITY_RECOVERY_SKIP) %
	    AUTHORITY_RECOVERY_SKIP;
}

uint64_t
authority_next(const struct authority *authority, const struct members *members)
{
	uint64_t next = authority->committed.ring.epoch + 1;

	return authority_recovers(authority, members) || authority->instance > next ? recovery_epoch(authority) : next;
}

bool
authority_fits(const struct authority *authority, uint64_t epoch)
{
	uint64_t base = authority->committed.ring.epoch, recovery = recovery_epoch(authority);

	if (epoch < authority->instance)
		return false;
	return (base > 0 && epoch == base + 1) || epoch == recovery ||
	    (epoch > recovery && epoch % AUTHORITY_RECOVERY_SKIP == recovery_class(authority));
}

/*
 * A restarted process, whose boot id the current table does not list, may have forgotten its vote on the next epoch. So
 * without its disk it votes only on recovery epochs.
 */
uint16_t
authority_voter(const struct authority *authority, const struct members *members, uint64_t id, uint64_t boot,
    uint64_t epoch)
{
	const struct authority_table *table = &authority->committed;
	const struct member *member = members_find(members, id);
	uint16_t position;

	if (!member || member->record.boot != boot)
		return RING_NOBODY;
	if (table->ring.epoch == 0) {
		for (uint8_t i = 0; i < authority->config.founder_count; i++)
			if (peer_address_equal(&authority->config.founders[i], &member->record.address))
				return i;
		return RING_NOBODY;
	}
	position = ring_find_id(&table->ring, id);
	if (position == RING_NOBODY || !authority_votes(table, position))
		return RING_NOBODY;
	if (has_votes(authority, member, position) || MUTATED(&authority->config, RESTARTED_VOTES))
		return position;
	if ((epoch != table->ring.epoch + 1 || MUTATED(&authority->config, RECOVERY_VOTES_NEXT)) &&
	    authority_recovers(authority, members))
		return position;
	return RING_NOBODY;
}

/*
 * Whether this node has no table, and will get one from a member. A promise for founding would bind the node even
 * after that. The next epoch would then have to be a recovery, which empties all slots if it interrupts a ballot.
 */
static bool
awaits_table(const struct authority *authority, const struct members *members)
{
	for (uint16_t i = 0; authority->committed.ring.epoch == 0 && i < members->count; i++)
		if (members_at(members, i)->epoch != 0 && members_at(members, i)->record.state < PEER_DEAD)
			return true;
	return false;
}

/*
 * Whether this node was in a cluster, and some of its owners are missing. One of them may only be stalled or cut off,
 * and a new cluster would discard its keys. After dead_delay it counts as dead, as it does for a running cluster.
 */
static bool
awaits_former_owners(const struct authority *authority, const struct members *members, uint64_t now_ns)
{
	const struct authority_config *config = &authority->config;
	uint32_t present = 0;

	if (authority->committed.ring.epoch != 0 || now_ns >= authority->start_ns + config->dead_delay_ns)
		return false;
	for (uint16_t i = 0; i < members->count; i++)
		present += members_at(members, i)->record.state == PEER_ALIVE &&
		    owner_set_may_have(&config->former_owners, members_at(members, i)->id);
	return present < config->former_owners.count && !MUTATED(config, FOUNDS_AGAIN_AT_ONCE);
}

/* A first table needs no minimum level, because its founder sets it. */
static bool
awaits_floor(const struct authority *authority, const struct members *members)
{
	return authority_is_below_floor(authority) &&
	    (authority->committed.ring.epoch != 0 || members_lowest_level(members) < FEATURE_FLOOR);
}

/* With replication a restarted node also waits until all leases that it granted before have expired (lease.h). */
bool
authority_is_early(const struct authority *authority, const struct members *members, uint64_t now_ns)
{
	const struct authority_config *config = &authority->config;
	uint64_t delay_ns = config->sync && config->found_delay_ns < config->lease_wait_ns ? config->lease_wait_ns :
	    config->found_delay_ns;

	return awaits_floor(authority, members) || awaits_table(authority, members) ||
	    awaits_former_owners(authority, members, now_ns) ||
	    (now_ns < authority->start_ns + delay_ns && authority_recovers(authority, members));
}
