/* Builds the next replicated table: its in-sync sets and its voters. */
#include <string.h>

#include "base/mutation.h"
#include "cluster/authority_state.h"
#include "cluster/succession.h"
#include "cluster/sync.h"

static void
positions_map(const struct authority *authority, const struct authority_table *wanted)
{
	const struct ring_topology *now = &authority->committed.ring;
	struct sync *sync = authority->config.sync;

	for (uint16_t i = 0; i < wanted->ring.count; i++)
		sync->was[i] = ring_find_id(now, wanted->ring.members[i].id);
	for (uint16_t i = 0; i < now->count; i++)
		sync->will_be[i] = ring_find_id(&wanted->ring, now->members[i].id);
}

/* Whether a member, by its position in the next table, is among some of a slot's current owners. */
static bool
is_among(const struct sync *sync, uint16_t slot, uint8_t owners, uint16_t position)
{
	for (unsigned n = 0; n < ring_places(&sync->before, slot); n++)
		if (owners >> n & 1 && sync->before.owners[n][slot] == sync->was[position])
			return true;
	return false;
}

/* Translates a set of a slot's current owners into the same members' bits in the next table. */
static unsigned
next_bits(const struct sync *sync, uint16_t slot, uint8_t owners)
{
	unsigned bits = 0;

	for (unsigned n = 0; owners && n < sync->after.owner_count; n++)
		bits |= (unsigned)is_among(sync, slot, owners, sync->after.owners[n][slot]) << n;
	return bits;
}

/* Returns a slot's eligible and returning replicas in the next table, given its in-sync set there. */
static uint8_t
eligible_of(const struct sync *sync, uint16_t slot, unsigned synced, unsigned replication)
{
	unsigned returning = next_bits(sync, slot, sync->returning[slot]) & synced;
	unsigned eligible = next_bits(sync, slot, sync->next_eligible[slot]) & ~synced;

	if (!sync->lists_eligible || synced == 0)
		return 0;
	if (2 * (unsigned)__builtin_popcount(synced) > replication)
		eligible = 0;
	return (uint8_t)(returning == synced ? eligible : eligible | returning);
}

/*
 * Returns the next-table position of a member that has all data of a slot, preferably one that is not silent. With
 * `beside`, the slot's new owners are excluded.
 */
static uint16_t
best_data_holder(const struct sync *sync, uint16_t slot, bool beside)
{
	uint16_t former = RING_NOBODY;

	for (unsigned n = 0; n < ring_places(&sync->before, slot); n++) {
		uint16_t owner = sync->before.owners[n][slot];

		if (!(sync->next_in_sync[slot] >> n & 1) || sync->will_be[owner] == RING_NOBODY ||
		    (beside && ring_owns(&sync->after, slot, sync->will_be[owner])))
			continue;
		if (former == RING_NOBODY || sync->status[owner] < sync->status[former])
			former = owner;
	}
	return former == RING_NOBODY ? RING_NOBODY : sync->will_be[former];
}

/* The owners keep their ranks. A keeper that ranks after them stays only as a candidate. */
static void
set_dormant(const struct authority *authority, uint16_t slot, struct ring_in_sync *marks)
{
	const struct sync *sync = authority->config.sync;
	const unsigned count = sync->before.owner_count, candidates = sync->dormant.next[slot] & RING_OWNER_BITS;
	bool keeper_goes = ring_places(&sync->before, slot) > count && candidates >> count == 0;

	marks->synced[slot] = 0;
	marks->eligible[slot] = sync->dormant.next[slot];
	marks->keeper[slot] = keeper_goes ? 0 : authority->committed.marks->keeper[slot];
}

/* Sets a slot's in-sync set in the next table. While a new owner lacks the data, a former owner stays as keeper. */
static void
set_in_sync_set(const struct authority *authority, uint16_t slot, struct authority_table *wanted)
{
	struct ring_in_sync *marks = wanted->marks;
	const struct sync *sync = authority->config.sync;
	const struct ring_table *after = &sync->after;
	const unsigned count = after->owner_count, all = (1u << count) - 1;
	const bool has_keeper_place = count < RING_OWNERS_MAX;
	uint16_t keeper = RING_NOBODY;
	unsigned synced = next_bits(sync, slot, sync->next_in_sync[slot]);

	if (sync->dormant.next_count > 0 && sync->dormant.next[slot]) {
		set_dormant(authority, slot, marks);
		return;
	}
	if (MUTATED(&authority->config, OWNERS_IN_SYNC))
		synced = all;
	if (synced != all && (has_keeper_place || synced == 0) && !MUTATED(&authority->config, NO_KEEPERS))
		keeper = best_data_holder(sync, slot, true);
	if (keeper != RING_NOBODY)
		synced |= 1u << (has_keeper_place ? count : count - 1);
	marks->synced[slot] = (uint8_t)synced;
	marks->eligible[slot] = eligible_of(sync, slot, synced, wanted->ring.replication);
	marks->keeper[slot] = keeper == RING_NOBODY ? 0 : (uint16_t)(keeper + 1);
}

/*
 * Whether a slot's future single owner already leads it. Having the data is not enough, because a new leader must wait
 * for the old leader's lease.
 */
static bool
first_owner_leads(const struct sync *sync, uint32_t slot)
{
	unsigned leader = ring_leader_bit(&sync->before, slot);

	return (sync->next_in_sync[slot] & leader) &&
	    sync->before.owners[__builtin_ctz(leader)][slot] == sync->was[sync->after.owners[0][slot]];
}

/* Whether each slot that has data is already led by its first owner in sync->after. */
static bool
first_owners_suffice(const struct sync *sync)
{
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (sync->next_in_sync[slot] && best_data_holder(sync, (uint16_t)slot, false) != RING_NOBODY &&
		    !first_owner_leads(sync, slot))
			return false;
	return true;
}

/* --- voters --------------------------------------------------------------------------------------- */

/*
 * Whether a member remains a voter: it is one now, and is not Dead. A Suspected voter stays, because a change of the
 * voters makes a new leader wait longer (lease.h).
 */
static bool
stays_voter(const struct authority *authority, const struct members *members, const struct ring_member *entry,
    uint16_t was)
{
	const struct member *member = members_find(members, entry->id);

	return was != RING_NOBODY && authority->committed.copied && authority_votes(&authority->committed, was) &&
	    (!member || member->record.state < PEER_DEAD);
}

/* Counts the voters in a member's rack. A member without a rack shares it with nobody. */
static uint32_t
voters_in_rack(const struct authority_table *table, uint16_t position)
{
	uint32_t rack = table->ring.members[position].rack, count = 0;

	for (uint16_t i = 0; rack && i < table->ring.count; i++)
		count += sync_has(table->voters, i) && table->ring.members[i].rack == rack;
	return count;
}

/* Picks another voter, preferring Alive members, then racks with few voters. Returns RING_NOBODY if none is left. */
static uint16_t
next_voter(const struct members *members, const struct authority_table *table)
{
	uint16_t best = RING_NOBODY;
	uint32_t best_cost = UINT32_MAX;

	for (uint16_t i = 0; i < table->ring.count; i++) {
		const struct member *member = members_find(members, table->ring.members[i].id);
		uint32_t cost;

		if (table->ring.members[i].state != RING_ALIVE || sync_has(table->voters, i))
			continue;
		cost = voters_in_rack(table, i) + (member && member->record.state == PEER_ALIVE ? 0 : RING_MEMBERS_MAX);
		if (cost < best_cost) {
			best = i;
			best_cost = cost;
		}
	}
	return best;
}

static bool
is_dead(const struct members *members, const struct ring_member *entry)
{
	const struct member *member = members_find(members, entry->id);

	return !member || member->record.state >= PEER_DEAD;
}

/*
 * Picks the witness that may vote, preferring a live one, then the current voter. Returns RING_NOBODY if none exists.
 */
static uint16_t
best_witness(const struct authority *authority, const struct members *members, const struct authority_table *wanted)
{
	uint16_t best = RING_NOBODY;
	uint32_t best_cost = UINT32_MAX;

	for (uint16_t i = 0; i < wanted->ring.count; i++) {
		uint16_t was = authority->config.sync->was[i];
		uint32_t cost = 2 * is_dead(members, &wanted->ring.members[i]) +
				(was == RING_NOBODY || !authority->committed.copied ||
				    !authority_votes(&authority->committed, was));

		if (cost < best_cost && sync_is_witness(authority, members, &wanted->ring, i)) {
			best = i;
			best_cost = cost;
		}
	}
	return best;
}

/*
 * Adds a witness to the voters if that helps. It makes an even number odd: three voters tolerate one failure, while two
 * tolerate none, and four no more than three do. With an odd number it only replaces a dead voter.
 */
static void
witness_join(const struct authority *authority, const struct members *members, struct authority_table *wanted,
    uint32_t count)
{
	uint16_t witness = best_witness(authority, members, wanted), dead = 0;

	if (witness == RING_NOBODY)
		return;
	if (count % 2) {
		while (dead < wanted->ring.count &&
		    !(sync_has(wanted->voters, dead) && is_dead(members, &wanted->ring.members[dead])))
			dead++;
		if (dead == wanted->ring.count || is_dead(members, &wanted->ring.members[witness]))
			return;
		wanted->voters[dead / 64] &= ~(1ull << dead % 64);
	}
	wanted->voters[witness / 64] |= 1ull << witness % 64;
}

static void
voters_choose(const struct authority *authority, const struct members *members, struct authority_table *wanted)
{
	uint32_t count = 0;
	uint16_t next;

	memset(wanted->voters, 0, sizeof wanted->voters);
	for (uint16_t i = 0; i < wanted->ring.count; i++)
		if (wanted->ring.members[i].state == RING_ALIVE &&
		    stays_voter(authority, members, &wanted->ring.members[i], authority->config.sync->was[i])) {
			wanted->voters[i / 64] |= 1ull << i % 64;
			count++;
		}
	for (; count < SYNC_VOTERS_MAX && (next = next_voter(members, wanted)) != RING_NOBODY; count++)
		wanted->voters[next / 64] |= 1ull << next % 64;
	witness_join(authority, members, wanted, count);
}

/* --- the whole table -------------------------------------------------------------------------------- */

/* Whether a table equals the current one, apart from its epoch. */
static bool
equals_current(const struct authority *authority, struct authority_table *table)
{
	uint64_t epoch = table->ring.epoch;
	bool same;

	table->ring.epoch = authority->committed.ring.epoch;
	authority_table_seal(table);
	same = table->digest == authority->committed.digest;
	table->ring.epoch = epoch;
	authority_table_seal(table);
	return same;
}

bool
sync_build_table(const struct authority *authority, const struct members *members, struct authority_table *wanted)
{
	struct sync *sync = authority->config.sync;

	sync_owners(authority);
	sync->dormant.next_count = sync->dormant.rollbacks = 0;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		sync_slot_decide(authority, slot);
	if (wanted->has_disks)
		dormant_finish_table(authority, wanted);
	else
		sync->dormant.next_count = 0;
	positions_map(authority, wanted);
	ring_build(&wanted->ring, sync->scratch, &sync->after);
	succession_pin(authority, members, wanted);
	/* With two copies, writes continue on one of them by default. Freezing slots would only delay that. */
	sync->lists_eligible = wanted->ring.replication >= 3 && !MUTATED(&authority->config, LEADER_REMOVES_ALL);
	if (!wanted->copied && !MUTATED(&authority->config, COPIES_END_EARLY))
		wanted->copied = !first_owners_suffice(sync); /* until the future single owners have their data */
	if (wanted->copied) {
		for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
			set_in_sync_set(authority, slot, wanted);
		voters_choose(authority, members, wanted);
	}
	if (!equals_current(authority, wanted) || sync->forced)
		return true;
	sync->unchanged_key = sync->key;
	return false;
}

void
sync_rebuild_table(const struct authority *authority, const struct members *members,
    const struct peer_trace *holders, struct authority_table *wanted)
{
	struct sync *sync = authority->config.sync;

	sync->holders = holders;
	sync->forced = true;
	sync_build_table(authority, members, wanted);
	sync->holders = NULL;
}

void
sync_forget(struct authority_table *table)
{
	memset(table->marks, 0, sizeof *table->marks);
	authority_table_seal(table);
}
