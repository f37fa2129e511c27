/* Computes the digests of tables, copies them, and reassembles a table that arrives in parts. */
#include <string.h>

#include "base/check.h"
#include "base/mutation.h"
#include "base/now.h"
#include "cluster/authority_state.h"
#include "cluster/sync.h"

void
authority_table_seal(struct authority_table *table)
{
	uint64_t digest;

	table->ring.digest = ring_topology_digest(&table->ring);
	digest = table->ring.digest ^ table->ring.epoch * 0x9e3779b97f4a7c15ull;
	for (uint16_t i = 0; i < table->ring.count; i++) {
		digest = (digest ^ table->boots[i]) * 0xbf58476d1ce4e5b9ull;
		digest ^= digest >> 31;
	}
	if (table->copied) { /* without replication the digest stays compatible with older releases */
		digest ^= ring_in_sync_digest(table->marks);
		for (unsigned i = 0; i < RING_MEMBERS_MAX / 64; i++) {
			digest = (digest ^ table->voters[i]) * 0xbf58476d1ce4e5b9ull;
			digest ^= digest >> 31;
		}
	}
	table->digest = digest;
}

void
authority_members_copy(struct authority_table *to, const struct authority_table *from)
{
	memcpy(&to->ring, &from->ring, offsetof(struct ring_topology, members) +
	    from->ring.count * sizeof from->ring.members[0]);
	memcpy(to->boots, from->boots, from->ring.count * sizeof from->boots[0]);
	to->digest = from->digest;
	to->copied = false;
}

void
authority_table_copy(struct authority_table *to, const struct authority_table *from)
{
	if (to == from)
		return;
	authority_members_copy(to, from);
	to->copied = from->copied;
	if (!from->copied)
		return;
	memcpy(to->voters, from->voters, sizeof to->voters);
	*to->marks = *from->marks;
}

const struct authority_table *
authority_find(const struct authority *authority, uint64_t epoch, uint64_t digest, bool *committed)
{
	const struct authority_table *tables[] = { &authority->committed, &authority->proposal, &authority->accepted };

	for (unsigned i = 0; i < 3; i++)
		if (tables[i]->ring.epoch == epoch && tables[i]->digest == digest && epoch > 0) {
			*committed = i == 0;
			return tables[i];
		}
	return NULL;
}

/* --- receiving a table --------------------------------------------------------------------- */

static bool
is_fully_received(const struct authority *authority)
{
	const struct authority_table *coming = &authority->coming;

	return coming->ring.count > 0 && authority->here_count == coming->ring.count &&
	    (!coming->copied || authority->marks_here == PEER_IN_SYNC_ALL);
}

const struct authority_table *
authority_content(const struct authority *authority, uint64_t epoch, uint64_t digest)
{
	const struct authority_table *coming = &authority->coming;
	bool committed;

	if (coming->ring.epoch == epoch && coming->digest == digest && is_fully_received(authority))
		return coming;
	return authority_find(authority, epoch, digest, &committed);
}

/* Parts of a table that is older than the current one are ignored. */
static bool
is_older_epoch(const struct authority *authority, uint64_t epoch)
{
	return epoch <= authority->committed.ring.epoch && !MUTATED(&authority->config, EPOCH_GOES_BACK) &&
	    epoch != authority->committed.ring.epoch;
}

/* A replicated table takes many packets. A proposal must not displace a committed table that is still arriving. */
static bool
would_displace_committed(const struct authority *authority, bool committed)
{
	return authority->config.sync && authority->coming_decided && !committed && !is_fully_received(authority) &&
	    authority->coming.ring.epoch > authority->committed.ring.epoch &&
	    authority->now_ns < authority->coming_ns + AUTHORITY_ASK_NS;
}

/* Prepares to receive a table, unless it is already being received. Returns false if the buffer is busy. */
static bool
begin_receiving(struct authority *authority, uint64_t epoch, uint64_t digest, bool committed)
{
	struct authority_table *coming = &authority->coming;

	if (coming->ring.epoch == epoch && coming->digest == digest)
		return true;
	if (would_displace_committed(authority, committed))
		return false;
	authority->coming_decided = committed;
	authority->coming_ns = authority->now_ns;
	memset(authority->here, 0, sizeof authority->here);
	authority->here_count = authority->marks_here = 0;
	coming->ring.epoch = epoch;
	coming->digest = digest;
	coming->ring.count = 0;
	coming->copied = false;
	return true;
}

/* The in-sync sets must match the owners, and leases require a bounded number of voters (lease.h). */
static bool
is_replication_valid(const struct authority_table *table)
{
	uint32_t voters = 0;

	for (uint16_t i = 0; i < table->ring.count; i++)
		voters += authority_votes(table, i);
	return voters <= SYNC_VOTERS_MAX && ring_in_sync_check(table->marks, &table->ring);
}

/* Whether all parts have arrived, match the digest and form a valid table. An invalid table is discarded. */
static bool
verify_received(struct authority *authority)
{
	struct authority_table *coming = &authority->coming;
	uint64_t digest = coming->digest;

	if (!is_fully_received(authority))
		return false;
	authority_table_seal(coming);
	if (coming->digest == digest && ring_topology_check(&coming->ring) == RING_OK &&
	    (!coming->copied || is_replication_valid(coming)))
		return true;
	authority->here_count = 0;
	coming->ring.epoch = 0;
	return false;
}

bool
authority_take_part(struct authority *authority, const struct peer_part *part, struct reader *voters, bool committed)
{
	struct authority_table *coming = &authority->coming;
	struct peer_voter voter;

	if (part->count > RING_MEMBERS_MAX || is_older_epoch(authority, part->epoch) ||
	    part->copies > PEER_COPIES_MARKED || (part->copies && !authority->config.sync) ||
	    (part->stage && !authority->config.knows_runs))
		return false;
	if (!begin_receiving(authority, part->epoch, part->digest, committed))
		return false;
	if (coming->ring.count != part->count) {
		memset(authority->here, 0, sizeof authority->here);
		authority->here_count = 0;
		memset(coming->voters, 0, sizeof coming->voters);
		coming->ring.count = part->count;
		coming->ring.replication = part->replication;
		coming->ring.stage = part->stage;
		coming->copied = part->copies != PEER_COPIES_NONE;
	}
	for (uint16_t i = part->first; i < part->first + part->here && peer_voter_parse(voters, &voter); i++) {
		if (authority->here[i / 64] >> i % 64 & 1)
			continue;
		coming->ring.members[i] = (struct ring_member){ .id = voter.id, .rack = voter.rack,
			.index = voter.index, .weight = voter.weight, .state = voter.state };
		coming->boots[i] = voter.boot;
		coming->voters[i / 64] |= (uint64_t)voter.votes << i % 64;
		authority->here[i / 64] |= 1ull << i % 64;
		authority->here_count++;
	}
	if (part->copies == PEER_COPIES_FULL && authority->here_count == coming->ring.count) {
		ring_in_sync_set_all(coming->marks, ring_owner_count(&coming->ring));
		authority->marks_here = PEER_IN_SYNC_ALL;
	}
	return verify_received(authority);
}

bool
authority_take_marks(struct authority *authority, const struct peer_in_sync *part, bool committed)
{
	if (is_older_epoch(authority, part->epoch) || !authority->config.sync)
		return false;
	if (!begin_receiving(authority, part->epoch, part->digest, committed))
		return false;
	if (authority->marks_here >> part->range & 1)
		return false;
	peer_in_sync_read(part, authority->coming.marks);
	authority->marks_here |= 1u << part->range;
	return verify_received(authority);
}
