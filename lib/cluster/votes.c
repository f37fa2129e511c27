/*
 * What a node with a disk keeps of the authority across restarts: its votes, the current table, and its members.
 *
 * Format, little-endian: u64 floor, u64 known, u64 instance, then the promised and the accepted ballot as u32 round and
 *   u64 proposer each. Then three lists of sections (proto/peer/peer.h), each after a u32 with its length: the current
 *   table, the accepted table, and the records of the members. All three are empty unless the table names disks.
 *   Then the history and the levels, as in a packet's header, and the section PEER_LEVELS if that is needed. An earlier
 *   release ends sooner, and does not read the rest.
 */
#include <string.h>

#include "cluster/authority_state.h"
#include "cluster/cluster_state.h"
#include "cluster/history.h"

static void
put_ballot(struct writer *out, struct authority_ballot ballot)
{
	writer_le32(out, ballot.round);
	writer_le64(out, ballot.proposer);
}

static struct authority_ballot
take_ballot(struct reader *in)
{
	struct authority_ballot ballot = { .round = reader_le32(in) };

	ballot.proposer = reader_le64(in);
	return ballot;
}

/* --- saving ----------------------------------------------------------------------------------- */

static void
end_list(struct writer *out, uint8_t *length)
{
	if (!out->failed)
		store_le32(length, (uint32_t)(out->at - length) - 4);
}

/* `table` may be NULL. */
static void
put_table(struct writer *out, const struct authority_table *table)
{
	uint8_t *length = writer_take(out, 4);

	for (uint16_t first = 0; table && first < table->ring.count; first += authority_part_size(table))
		authority_part_compose(out, table, first, true);
	for (uint8_t range = 0; table && authority_sends_marks(table) && range < PEER_IN_SYNC_RANGES; range++)
		authority_marks_compose(out, table, range, true);
	end_list(out, length);
}

static void
put_members(struct writer *out, const struct cluster *c, const struct authority_table *table)
{
	uint8_t *length = writer_take(out, 4);

	for (uint16_t i = 0; table->has_disks && i < table->ring.count; i++) {
		const struct member *member = members_find(&c->members, table->ring.members[i].id);
		uint8_t *section;

		if (!member || member == c->self || table->ring.members[i].state == RING_LEFT)
			continue;
		section = peer_section_begin(out, PEER_RECORDS, 0);
		peer_record_compose(out, &member->record);
		peer_section_end(out, section);
	}
	end_list(out, length);
}

uint64_t
cluster_votes_compose(const struct cluster *c, struct writer *out)
{
	const struct authority *authority = &c->authority;
	const bool is_decided = authority->phase == AUTHORITY_SAVING;
	const struct authority_table *table = is_decided ? &authority->proposal : &authority->committed;
	const struct peer_history history = is_decided ? history_derive(authority, table) : authority->history;
	const struct peer_levels levels = is_decided ? authority_levels_after(authority) : authority->levels;
	const uint64_t epoch = table->ring.epoch, floor = cluster_epoch_floor(c);
	bool keeps_votes = table->has_disks;

	writer_le64(out, floor > epoch ? floor : epoch);
	writer_le64(out, authority->known > epoch ? authority->known : epoch);
	writer_le64(out, authority->instance);
	put_ballot(out, authority->promised);
	put_ballot(out, authority->accepted_ballot);
	put_table(out, keeps_votes ? table : NULL);
	put_table(out, keeps_votes && authority->accepted_ballot.round != 0 ? &authority->accepted : NULL);
	put_members(out, c, table);
	peer_history_compose(out, &history, &levels);
	peer_levels_compose(out, &levels);
	return authority->changes;
}

/* --- restoring -------------------------------------------------------------------------------- */

static struct reader
take_list(struct reader *in)
{
	struct view list = reader_view(in, reader_le32(in));

	return reader_of(list.data, list.len);
}

static struct peer_history
take_history(struct reader *in, struct peer_levels *levels)
{
	struct peer_history history = { .id = HISTORY_UNNAMED };

	if (reader_left(in) >= PEER_HISTORY_LEN) {
		peer_history_parse(in, &history, levels);
		peer_levels_find(*in, levels);
	}
	return history;
}

uint32_t
cluster_votes_split(struct view bytes, struct reader *table, struct reader *members)
{
	struct reader in = reader_of(bytes.data, bytes.len);
	struct peer_levels levels;

	reader_view(&in, 3 * sizeof(uint64_t));
	take_ballot(&in);
	take_ballot(&in);
	*table = take_list(&in);
	take_list(&in);
	*members = take_list(&in);
	return take_history(&in, &levels).id;
}

/* The table is put together and checked as one that arrives from another node. */
static bool
take_table(struct authority *authority, struct reader list, struct authority_table *table)
{
	struct peer_section section;
	bool is_whole = false;

	authority->coming.ring.epoch = 0;
	while (peer_section_next(&list, &section)) {
		struct peer_in_sync marks;
		struct peer_part part;
		struct reader voters;

		if (section.type == PEER_TABLE_PART && peer_part_parse(section.body, &part, &voters))
			is_whole = authority_take_part(authority, &part, &voters, true);
		else if (section.type == PEER_IN_SYNC && peer_in_sync_parse(section.body, &marks))
			is_whole = authority_take_marks(authority, &marks, true);
		else
			return false;
	}
	if (is_whole)
		authority_table_copy(table, &authority->coming);
	return is_whole && !list.failed;
}

/* Until it is heard of, a member is Dead. Any record of a real process replaces that one. */
static bool
take_members(struct cluster *c, struct reader list)
{
	struct peer_section section;

	while (peer_section_next(&list, &section)) {
		struct reader in = reader_of(section.body.data, section.body.len);
		struct peer_record record;
		struct member *member = NULL;
		uint64_t boot;

		if (!peer_record_parse(&in, &record))
			return false;
		boot = record.boot;
		record.boot = PEER_BOOT_RESTORED;
		record.incarnation = 1;
		record.state = PEER_DEAD;
		record.accuser = record.age_s = 0;
		if (!members_find(&c->members, ring_member_id(record.id, record.id_len)))
			member = members_add(&c->members, &record, c->now_ns);
		if (member) {
			member->named_boot = boot;
			member->named_lease_us = record.lease_us;
		}
	}
	return !list.failed;
}

bool
cluster_votes_restore(struct cluster *c, struct view bytes)
{
	struct authority *authority = &c->authority;
	struct reader in = reader_of(bytes.data, bytes.len);
	const uint64_t floor = reader_le64(&in), known = reader_le64(&in), instance = reader_le64(&in);
	const struct authority_ballot promised = take_ballot(&in), accepted = take_ballot(&in);
	const struct reader current = take_list(&in), next = take_list(&in), members = take_list(&in);
	struct peer_levels levels = { 0 };

	if (in.failed)
		return false;
	if (floor > authority->floor)
		authority->floor = authority->known = floor;
	if (reader_left(&current) == 0)
		return true;
	authority->now_ns = c->now_ns;
	if ((accepted.round != 0 && !take_table(authority, next, &authority->accepted)) ||
	    !take_table(authority, current, &authority->committed) || !take_members(c, members) ||
	    authority->committed.ring.epoch > floor || accepted.round > promised.round ||
	    (accepted.round != 0 && authority->accepted.ring.epoch != instance))
		return false;
	authority->known = known;
	history_set(authority, take_history(&in, &levels));
	levels_adopt(c, &levels);
	sync_begin(authority);
	if (MUTATED(&c->config, VOTES_NOT_RESTORED))
		return true;
	authority->instance = instance;
	authority->promised = promised;
	authority->accepted_ballot = accepted;
	authority->accepted_ns = c->now_ns;
	authority->accepted_others = true;
	return true;
}
