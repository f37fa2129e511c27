/* Computes the digests of tables, copies them, and splits them into parts and puts those together again. */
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
	if (table->has_disks) {
		digest ^= (2 * table->rollbacks + table->stopped + 1) * 0x9e3779b97f4a7c15ull;
		for (uint16_t i = 0; i < table->ring.count; i++) {
			digest = (digest ^ table->disks[i]) * 0xbf58476d1ce4e5b9ull;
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
	to->copied = to->has_disks = to->stopped = false;
	to->rollbacks = 0;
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
	to->has_disks = from->has_disks;
	to->stopped = from->stopped;
	to->rollbacks = from->rollbacks;
	memcpy(to->disks, from->disks, from->has_disks ? from->ring.count * sizeof *from->disks : 0);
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

/* --- sending a table ----------------------------------------------------------------------- */

enum { PART_HEAD_LEN = 24, PART_SIZE = 46, PART_SIZE_WITH_DISKS = 35, DISK_LEN = 8 };

_Static_assert(PEER_HEADER_LEN + PEER_HISTORY_LEN + PEER_SECTION_LEN + PART_HEAD_LEN + PEER_PART_END_LEN +
    PART_SIZE * PEER_VOTER_LEN <= PEER_PAYLOAD_MAX &&
    PART_SIZE_WITH_DISKS * (PEER_VOTER_LEN + DISK_LEN) <= PART_SIZE * PEER_VOTER_LEN,
    "a part of a table fits a packet");

uint16_t
authority_part_size(const struct authority_table *table)
{
	return table->has_disks ? PART_SIZE_WITH_DISKS : PART_SIZE;
}

bool
authority_sends_marks(const struct authority_table *table)
{
	return table->copied && !ring_in_sync_is_full(table->marks, ring_owner_count(&table->ring));
}

bool
authority_part_compose(struct writer *out, const struct authority_table *table, uint16_t first, bool committed)
{
	struct peer_part part = { .epoch = table->ring.epoch, .digest = table->digest, .count = table->ring.count,
		.first = first, .here = (uint16_t)(table->ring.count - first), .replication = table->ring.replication,
		.stage = table->ring.stage, .has_disks = table->has_disks, .stopped = table->stopped,
		.rollbacks = table->rollbacks };
	uint32_t end_len;
	uint8_t *section;

	if (table->copied)
		part.copies = authority_sends_marks(table) ? PEER_COPIES_MARKED : PEER_COPIES_FULL;
	if (part.here > authority_part_size(table))
		part.here = authority_part_size(table);
	end_len = part.has_disks ? PEER_PART_END_LEN + part.here * (uint32_t)DISK_LEN : part.stage != 0;
	if (writer_left(out) < PEER_SECTION_LEN + PART_HEAD_LEN + part.here * (uint32_t)PEER_VOTER_LEN + end_len)
		return false;
	section = peer_section_begin(out, PEER_TABLE_PART, committed ? PEER_COMMITTED : 0);
	peer_part_compose(out, &part);
	for (uint16_t i = first; i < first + part.here; i++) {
		const struct ring_member *member = &table->ring.members[i];
		struct peer_voter voter = { member->id, table->boots[i], member->rack, member->index, member->weight,
			member->state, table->copied && authority_votes(table, i), member->is_pinned };

		peer_voter_compose(out, &voter);
	}
	peer_part_end(out, &part);
	for (uint16_t i = first; part.has_disks && i < first + part.here; i++)
		writer_le64(out, table->disks[i]);
	peer_section_end(out, section);
	return true;
}

bool
authority_marks_compose(struct writer *out, const struct authority_table *table, uint8_t range, bool committed)
{
	const struct peer_in_sync part = { .epoch = table->ring.epoch, .digest = table->digest, .range = range,
		.bits = peer_in_sync_bits(table->marks, range, ring_owner_count(&table->ring)) };
	uint8_t *section;

	if (writer_left(out) < PEER_SECTION_LEN + peer_in_sync_len(part.bits))
		return false;
	section = peer_section_begin(out, PEER_IN_SYNC, committed ? PEER_COMMITTED : 0);
	peer_in_sync_compose(out, &part, table->marks);
	peer_section_end(out, section);
	return true;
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
	coming->copied = coming->has_disks = false;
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
	    part->copies > PEER_COPIES_MARKED || ((part->copies || part->stage) && !authority->config.sync) ||
	    (part->has_disks && !part->copies))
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
		coming->has_disks = part->has_disks;
		coming->stopped = part->stopped;
		coming->rollbacks = part->rollbacks;
	}
	for (uint16_t i = part->first; i < part->first + part->here && peer_voter_parse(voters, &voter); i++) {
		if (authority->here[i / 64] >> i % 64 & 1)
			continue;
		coming->ring.members[i] = (struct ring_member){ .id = voter.id, .rack = voter.rack,
			.index = voter.index, .weight = voter.weight, .state = voter.state,
			.is_pinned = voter.is_pinned };
		coming->boots[i] = voter.boot;
		coming->disks[i] = !part->has_disks ? 0 :
		    load_le64(part->disks.data + (size_t)DISK_LEN * (i - part->first));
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
