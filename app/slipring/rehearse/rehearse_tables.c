/* The cluster of a rehearsal: one authority of lib/cluster, whose every proposal is accepted if a majority runs. */
#include <string.h>
#include <sys/param.h>

#include "base/check.h"
#include "cluster/authority_state.h"
#include "cluster/sync.h"
#include "rehearse.h"

static const struct rehearse_facts *facts;
static struct members members;
static struct authority authority;
static struct sync *sets;

static struct member *
member_of(uint16_t node)
{
	return members_find(&members, ring_member_id(facts->nodes[node].id, strlen(facts->nodes[node].id)));
}

/* Whether the process that the table names at a position is running. */
static bool
runs(uint16_t position)
{
	const struct member *member = members_find(&members, authority.committed.ring.members[position].id);

	return member->record.state < PEER_DEAD && member->record.boot == authority.committed.boots[position];
}

void
tables_open(const struct rehearse_facts *given)
{
	const struct authority_config config = { .founder_count = 1, .replication = given->replication,
		.removal = given->removes_dead, .dead_delay_ns = given->dead_delay_ns, .sync = sets = sync_create() };

	facts = given;
	CHECK(sets && members_init(&members, REHEARSE_NODES_MAX));
	authority_init(&authority, &config, 0, 1);
	authority.levels.minimum = FEATURE_LATEST;
}

void
tables_close(void)
{
	members_deinit(&members);
	sync_destroy(sets);
}

void
tables_set(uint16_t node, enum peer_state state, uint64_t now_ns)
{
	const struct rehearse_node *given = &facts->nodes[node];
	struct member *member = member_of(node);
	struct peer_record record = { .boot = member ? member->record.boot : 0, .incarnation = 1,
		.state = given->witness && state == PEER_ALIVE ? PEER_LEAVING : state, .weight = given->weight,
		.rack = given->rack, .replication = facts->replication, .feature_level = FEATURE_LATEST,
		.abilities = (given->witness ? PEER_WITNESS : PEER_KEEPS_COPIES) |
		    (facts->runs ? 0 : PEER_DECLINES_RUNS),
		.id_len = (uint8_t)strlen(given->id) };

	memcpy(record.id, given->id, record.id_len);
	record.boot += state == PEER_ALIVE;
	if (member)
		members_set(&members, member, &record, now_ns);
	else
		members_add(&members, &record, now_ns);
}

bool
tables_is_up(uint16_t node)
{
	return member_of(node) && member_of(node)->record.state < PEER_DEAD;
}

bool
tables_hand_over(uint16_t node)
{
	const uint16_t position = ring_find_id(&authority.committed.ring, member_of(node)->id);
	const uint16_t claim = claim_of(position, CLAIM_SILENT);

	if (facts->nodes[node].witness || position == RING_NOBODY)
		return true;
	if (!authority.committed.copied || facts->replication == 1)
		return false;
	claims_set(&sets->claims, position, &claim, 1);
	return true;
}

bool
tables_have_majority(uint64_t now_ns)
{
	uint32_t votes = 0;

	authority.now_ns = now_ns;
	const uint64_t epoch = authority_next(&authority, &members);
	for (uint16_t i = 0; i < members.count; i++) {
		const struct member *member = members_at(&members, i);

		votes += member->record.state < PEER_DEAD &&
		    authority_voter(&authority, &members, member->id, member->record.boot, epoch) != RING_NOBODY;
	}
	return authority.committed.ring.epoch == 0 ||
	    (votes >= authority_majority(&authority) && authority_sees_majority(&authority, &members));
}

/* With one slot, the queried node is the leader. Its name alone may not make it that. */
static void
pin_leader(struct ring_topology *ring)
{
	const uint16_t position = ring_find_id(ring, ring_member_id(facts->asked, strlen(facts->asked)));

	if (mapping_has_one_slot() && position != RING_NOBODY)
		ring->members[position].is_pinned = true;
}

bool
tables_decide(uint64_t now_ns, bool *is_urgent)
{
	struct authority_table *wanted = &authority.proposal;

	memset(sets->seen, 0xff, sizeof sets->seen);
	if (!tables_have_majority(now_ns) || !authority_wanted(&authority, &members, now_ns, wanted))
		return false;
	wanted->ring.epoch = authority.committed.ring.epoch + 1;
	if (wanted->ring.epoch == 1)
		pin_leader(&wanted->ring);
	*is_urgent = sets->urgent || sets->completes;
	if (!sync_build_table(&authority, &members, wanted))
		return false;
	authority_table_copy(&authority.committed, wanted);
	sync_begin(&authority);
	return true;
}

uint32_t
tables_resync(bool is_over)
{
	const struct ring_table *table = &sets->before;
	uint32_t sent[REHEARSE_NODES_MAX] = {}, received[REHEARSE_NODES_MAX] = {}, most = 0;
	bool lacks[REHEARSE_NODES_MAX][REHEARSE_NODES_MAX] = {};

	sync_owners(&authority);
	for (uint32_t slot = 0; authority.committed.copied && slot < SLOT_COUNT; slot++) {
		const uint16_t leader = sync_leader(table, slot);

		for (unsigned n = 0; leader != RING_NOBODY && n < ring_places(table, slot); n++) {
			const uint16_t replica = table->owners[n][slot];

			if (ring_is_synced(table, slot, n) || !runs(replica) || !runs(leader) ||
			    claims_find(&sets->claims, leader, replica) == CLAIM_RESYNCED)
				continue;
			lacks[leader][replica] = true;
			sent[leader]++;
			received[replica]++;
		}
	}
	for (uint16_t leader = 0; leader < authority.committed.ring.count; leader++) {
		uint16_t claims[REHEARSE_NODES_MAX], count = 0;

		for (uint16_t replica = 0; replica < authority.committed.ring.count; replica++)
			if (lacks[leader][replica])
				claims[count++] = claim_of(replica, CLAIM_RESYNCED);
		if (is_over && count > 0)
			claims_set(&sets->claims, leader, claims, count);
		most = MAX(most, MAX(sent[leader], received[leader]));
	}
	return most;
}

uint64_t
tables_removal_ns(uint64_t now_ns)
{
	uint64_t first_ns = UINT64_MAX;

	for (uint16_t i = 0; facts->removes_dead && i < members.count; i++) {
		const struct member *member = members_at(&members, i);
		const uint64_t due_ns = member->since_ns + facts->dead_delay_ns;

		if (member->record.state == PEER_DEAD && due_ns > now_ns && due_ns < first_ns)
			first_ns = due_ns;
	}
	return first_ns;
}

struct rehearse_survey
tables_survey(struct slot_set *lost)
{
	const struct ring_table *table = &sets->before;
	struct rehearse_survey survey = {};

	sync_owners(&authority);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		bool is_held = false;

		for (unsigned n = 0; n < ring_places(table, slot); n++) {
			const bool is_synced = ring_is_synced(table, slot, n), is_up = runs(table->owners[n][slot]);

			is_held |= is_up && (is_synced || ring_is_eligible(table, slot, n));
			survey.blocks_writes |= is_synced && !is_up;
			survey.has_dead_owner |= !is_up;
		}
		if (!is_held)
			slot_set_add(lost, (uint16_t)slot);
	}
	return survey;
}

uint32_t
tables_differ(void)
{
	const struct ring_table *table = &sets->before;
	uint32_t count = 0;

	sync_owners(&authority);
	for (unsigned i = 0; facts->owners_known && i < REHEARSE_SLOTS; i++) {
		bool differs = false;

		for (unsigned n = 0; n < ring_places(table, rehearse_slot(i)); n++)
			differs |= facts->owners[i][n] == REHEARSE_NOBODY || member_of(facts->owners[i][n])->id !=
			    authority.committed.ring.members[table->owners[n][rehearse_slot(i)]].id;
		count += differs;
	}
	return count;
}
