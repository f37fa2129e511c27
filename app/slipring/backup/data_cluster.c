#include "slipring/backup/data_cluster.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/cluster.h"

static const char *const grade_names[] = { "unusable", "prefix", "complete" };

/* --- inspect ---------------------------------------------------------------------------------- */

void
data_add_grades(json_t *facts, const struct log_slots *slots)
{
	uint32_t counts[SLOT_COMPLETE + 1] = { 0 };
	struct slot_position latest = { 0 };

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		const struct slot_state *state = &slots->states[slot];

		counts[state->grade]++;
		if (state->grade != SLOT_UNUSABLE && slot_position_is_later(&state->position, &latest))
			latest = state->position;
	}
	json_set_number(facts, "slots_complete", counts[SLOT_COMPLETE]);
	json_set_number(facts, "slots_prefix", counts[SLOT_PREFIX]);
	json_set_number(facts, "slots_unusable", counts[SLOT_UNUSABLE]);
	json_set_text(facts, "latest_position", "epoch %llu, write %llu", (unsigned long long)latest.epoch,
	    (unsigned long long)latest.number);
}

/* The file has the names of the other members only. */
static void
name_member(json_t *member, struct reader records, uint64_t id)
{
	struct peer_section section;
	struct peer_record record;

	json_set_text(member, "node_id", "%016llx", (unsigned long long)id);
	while (peer_section_next(&records, &section)) {
		struct reader in = reader_of(section.body.data, section.body.len);

		if (peer_record_parse(&in, &record) && ring_member_id(record.id, record.id_len) == id)
			json_set_text(member, "node_id", "%s", record.id);
	}
}

static void
add_members(json_t *members, const struct peer_part *part, struct reader voters, struct reader records,
    uint64_t own_disk)
{
	struct reader disks = reader_of(part->disks.data, part->disks.len);
	struct peer_voter voter;

	for (uint16_t i = 0; i < part->here && peer_voter_parse(&voters, &voter); i++) {
		uint64_t disk = reader_le64(&disks);
		json_t *member = json_pack("{s:b, s:b, s:b}", "self", disk == own_disk, "owner",
		    ring_state_owns(voter.state), "voter", voter.votes);

		name_member(member, records, voter.id);
		json_set_text(member, "disk", "%016llx", (unsigned long long)disk);
		json_array_append_new(members, member);
	}
}

/* For people, each member is one more fact. */
static void
flatten_members(json_t *facts, const json_t *members)
{
	json_t *member;
	size_t index;

	json_array_foreach(members, index, member) {
		bool is_self = json_is_true(json_object_get(member, "self"));
		char name[32];

		snprintf(name, sizeof name, "member %zu", index + 1);
		json_set_text(facts, name, "%s, disk %s%s%s", is_self ? "this node" : json_text(member, "node_id"),
		    json_text(member, "disk"), json_is_true(json_object_get(member, "owner")) ? ", owner" : "",
		    json_is_true(json_object_get(member, "voter")) ? ", voter" : "");
	}
}

static void
add_table(const struct cli *cli, json_t *facts, const struct log_votes *votes)
{
	struct reader table, records, voters;
	json_t *members = json_array();
	struct peer_section section;
	struct peer_part part;
	const uint32_t history = cluster_votes_split(log_votes_body(votes), &table, &records);

	json_set_text(facts, "table", "none");
	while (peer_section_next(&table, &section)) {
		if (section.type != PEER_TABLE_PART || !peer_part_parse(section.body, &part, &voters))
			continue;
		json_set_text(facts, "table", "%s", part.stopped ? "stopped" : "running");
		json_set_text(facts, "history", "%08x", history);
		json_set_number(facts, "epoch", part.epoch);
		json_set_number(facts, "replication", part.replication);
		json_set_number(facts, "rollbacks", part.rollbacks);
		add_members(members, &part, voters, records, votes->disk_id);
	}
	if (cli->json)
		json_object_set(facts, "members", members);
	else
		flatten_members(facts, members);
	json_decref(members);
}

int
data_add_votes(struct cli *cli, json_t *facts, struct log_disk *disk, uint64_t log_id)
{
	struct log_votes votes = { .log_id = log_id, .size = LOG_VOTES_HEADER_LEN + CLUSTER_VOTES_LEN_MAX };
	struct error error;
	bool is_damaged;

	votes.bytes = cli_alloc(cli, votes.size);
	if (log_votes_read(disk, &votes, &is_damaged, &error) != STATUS_OK)
		return cli_fail(cli, EXIT_REFUSED, "%s", error.text);
	if (is_damaged)
		return cli_fail(cli, EXIT_NO, "%s/" LOG_VOTES_NAME " is damaged; the node joins with a new disk when "
		    "it starts, and is resynced", disk->path);
	add_table(cli, facts, &votes);
	return EXIT_OK;
}

/* --- dump ------------------------------------------------------------------------------------- */

static json_t *
record_object(const char *kind, uint64_t block)
{
	return json_pack("{s:s, s:I, s:[]}", "kind", kind, "block", (json_int_t)block, "slots");
}

/* `bitmap` is a struct slot_set. Consumes the object, which people see as the number of its slots and `details`. */
static void
print_slots(const struct cli *cli, json_t *object, struct view bitmap, const char *details)
{
	struct slot_set slots = { 0 };

	memcpy(&slots, bitmap.data, bitmap.len < sizeof slots ? bitmap.len : sizeof slots);
	for (uint16_t slot = 0; cli->json && slot < SLOT_COUNT; slot++)
		if (slot_set_has(&slots, slot))
			json_array_append_new(json_object_get(object, "slots"), json_integer(slot));
	if (cli->json) {
		json_print(object);
		return;
	}
	printf("%lld\t%s\t%u slots%s\n", json_integer_value(json_object_get(object, "block")),
	    json_text(object, "kind"), slot_set_count(&slots), details);
	json_decref(object);
}

static void
print_state(const struct cli *cli, uint64_t block, const struct slot_set *slots, const struct slot_state *state)
{
	json_t *object = record_object("state", block);
	char details[128];

	json_set_text(object, "grade", "%s", grade_names[state->grade]);
	json_set_number(object, "epoch", state->position.epoch);
	json_set_text(object, "leader", "%08x", state->position.leader);
	json_set_number(object, "write", state->position.number);
	snprintf(details, sizeof details, "\t%s, epoch %llu, leader %08x, write %llu", grade_names[state->grade],
	    (unsigned long long)state->position.epoch, state->position.leader,
	    (unsigned long long)state->position.number);
	print_slots(cli, object, view_of(slots, sizeof *slots), details);
}

static bool
is_same_state(const struct slot_state *a, const struct slot_state *b)
{
	return a->grade == b->grade && a->position.epoch == b->position.epoch &&
	    a->position.leader == b->position.leader && a->position.number == b->position.number;
}

/* Neighbouring entries with the same state share a line. */
static void
print_states(const struct cli *cli, uint64_t block, struct view body)
{
	struct reader in = reader_of(body.data, body.len);
	struct slot_state state = { 0 }, before = { 0 };
	struct slot_set slots = { 0 };
	bool any = false;
	uint16_t slot;

	while (slot_state_next(&in, &slot, &state)) {
		if (any && !is_same_state(&state, &before)) {
			print_state(cli, block, &slots, &before);
			memset(&slots, 0, sizeof slots);
		}
		slot_set_add(&slots, slot);
		before = state;
		any = true;
	}
	if (any)
		print_state(cli, block, &slots, &before);
}

void
data_print_record(const struct cli *cli, uint64_t block, const struct log_record *record)
{
	if (record->kind == LOG_SLOT_STATES)
		print_states(cli, block, record->body);
	else
		print_slots(cli, record_object("clear", block), record->body, "");
}

void
data_print_flush(const struct cli *cli, uint64_t block, const struct change *change, uint64_t date_ms)
{
	const bool is_delayed = change->kind == CHANGE_FLUSH_LATER;
	json_t *object = record_object(is_delayed ? "flush_later" : "flush", block);
	char details[64], date[DATE_SIZE];

	json_set_text(object, "version", "%llu", (unsigned long long)change->version);
	if (is_delayed) {
		json_set_number(object, "due_ms", date_ms);
		snprintf(details, sizeof details, "\tdue %s", format_date(date_ms, date));
	} else if (change->scope == SCOPE_ALL) {
		snprintf(details, sizeof details, "\tversions below %llu", (unsigned long long)change->version);
	} else {
		json_set_number(object, "database", change->scope - 1u);
		snprintf(details, sizeof details, "\tversions below %llu\tdatabase %u",
		    (unsigned long long)change->version, change->scope - 1u);
	}
	print_slots(cli, object, change->key, details);
}
