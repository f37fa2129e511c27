/* Which table membership calls for. */
#include "cluster/authority_state.h"

#include <string.h>

#include "base/mutation.h"
#include "cluster/factor.h"
#include "cluster/sync.h"

bool
authority_is_lost(const struct authority *authority, const struct member *member, uint64_t now_ns)
{
	const struct authority_config *config = &authority->config;
	uint64_t delay = MUTATED(config, DEAD_MOVES_AT_ONCE) ? 0 : config->dead_delay_ns;
	uint64_t since = member->since_ns;

	/* When the halves of a cluster meet again, each still holds the other for Dead, and has for long. */
	if (since < authority->alone_ns && !MUTATED(config, ALONE_COUNTS))
		since = authority->alone_ns;
	/* A process that has just started may have that age from such a half. */
	if (since < authority->start_ns)
		since = authority->start_ns;
	return member->record.state == PEER_DEAD && (config->removal || MUTATED(config, REMOVAL_FORCED)) && now_ns >= since + delay;
}

/* Whether most owners are configured with one owner a slot: then copies end as soon as each slot's data is where it will be. */
static bool
are_copies_over(const struct members *members, const struct authority_table *wanted)
{
	uint32_t owners = 0, votes = 0;

	for (uint16_t i = 0; i < wanted->ring.count; i++) {
		const struct member *member = members_find(members, wanted->ring.members[i].id);

		owners += ring_state_owns(wanted->ring.members[i].state);
		votes += ring_state_owns(wanted->ring.members[i].state) && member && member->record.replication == 1;
	}
	return votes * 2 > owners;
}

/*
 * With copies a dead node stays when there would be too few without it. It has no marks any more, so nobody misses it. When copies are to end it goes: it
 * might be the one that a slot's data waits for.
 */
static bool
is_needed(const struct authority *authority, const struct members *members, const struct authority_table *wanted)
{
	uint32_t owners = 0;

	if (are_copies_over(members, wanted))
		return false;
	for (uint16_t i = 0; authority->committed.copied && i < wanted->ring.count; i++)
		owners += ring_state_owns(wanted->ring.members[i].state);
	return authority->committed.copied && owners <= SYNC_OWNERS_MIN && !MUTATED(&authority->config, THREE_TO_TWO);
}

/* Whether the slots of a stopped member can do without it for long, and its disk may spare it a full resync. */
static bool
may_wait_for(const struct authority *authority, const struct member *member)
{
	const struct authority_table *table = &authority->committed;
	const uint16_t position = ring_find_id(&table->ring, member->id);
	const struct sync *sync = authority->config.sync;

	if (!member_was_stopped(member) || member->dismissed_boot == member->record.boot || !table->has_disks ||
	    !sync || position == RING_NOBODY || !ring_state_owns(table->ring.members[position].state))
		return false;
	sync_owners(authority);
	return sync_has(sync->owning, position) && (MUTATED(&authority->config, AWAITED_WITHOUT_MAJORITY) ||
	    (!sync_has(sync->missed, position) && !sync_has(sync->in_sync, position)));
}

uint64_t
authority_awaits_ns(const struct authority *authority, const struct members *members, const struct member *member,
    uint64_t now_ns)
{
	const struct authority_config *config = &authority->config;
	const uint64_t dead_ns = member->record.state == PEER_DEAD ? member->since_ns : now_ns;
	const uint64_t end_ns = dead_ns + config->restart_delay_ns;

	if (config->restart_delay_ns <= config->dead_delay_ns || now_ns >= end_ns || !config->removal ||
	    !may_wait_for(authority, member) || is_needed(authority, members, &authority->committed))
		return 0;
	return end_ns - now_ns;
}

/* What the table should say of a member that it has already. */
static uint8_t
state_wanted(const struct authority *authority, const struct members *members, const struct member *member, uint8_t now, uint64_t now_ns,
    const struct authority_table *wanted)
{
	switch (member->record.state) {
	case PEER_ALIVE:
		return RING_ALIVE;
	case PEER_LEAVING:
		return RING_LEAVING;
	case PEER_LEFT:
		return RING_LEFT;
	case PEER_DEAD:
		return authority_is_lost(authority, member, now_ns) && !is_needed(authority, members, wanted) &&
		    authority_awaits_ns(authority, members, member, now_ns) == 0 ? RING_LEFT : now;
	default: /* Suspected keeps what it has; so does a former life whose successor is still joining */
		return now;
	}
}

/* The smallest index nobody has; RING_NOBODY: all are taken. */
static uint16_t
index_free(const struct authority *authority, const struct ring_topology *ring)
{
	uint64_t taken[RING_MEMBERS_MAX / 64] = { 0 };

	for (uint16_t i = 0; i < ring->count; i++)
		if (ring->members[i].state != RING_LEFT || !MUTATED(&authority->config, INDEX_REUSED))
			taken[ring->members[i].index / 64] |= 1ull << ring->members[i].index % 64;
	for (uint16_t i = 0; i < RING_MEMBERS_MAX; i++)
		if (!(taken[i / 64] >> i % 64 & 1))
			return i;
	return RING_NOBODY;
}

/* Makes room: forgets one that left and that membership has forgotten too. */
static void
left_forget(struct authority_table *wanted, const struct members *members)
{
	for (uint16_t i = 0; i < wanted->ring.count; i++)
		if (wanted->ring.members[i].state == RING_LEFT && !members_find(members, wanted->ring.members[i].id)) {
			memmove(wanted->boots + i, wanted->boots + i + 1,
			    (size_t)(wanted->ring.count - i - 1) * sizeof wanted->boots[0]);
			ring_topology_remove(&wanted->ring, wanted->ring.members[i].id);
			return;
		}
}

/* Whether a member that the table lacks is to have a place in it. Only nodes that keep copies know what a witness is for. */
static bool
is_welcome(const struct authority *authority, const struct member *member)
{
	return member_stays(member) && (!member_is_witness(member) || authority->config.sync);
}

static bool
member_new(const struct authority *authority, const struct members *members, const struct member *member,
    struct authority_table *wanted)
{
	struct ring_member entry = { .id = member->id, .rack = member->record.rack, .weight = member->record.weight,
		.state = member_is_witness(member) ? RING_LEAVING : RING_ALIVE };
	uint16_t position;

	if (wanted->ring.count == RING_MEMBERS_MAX)
		left_forget(wanted, members);
	entry.index = index_free(authority, &wanted->ring);
	if (entry.index == RING_NOBODY || !ring_topology_add(&wanted->ring, &entry))
		return false;
	position = ring_find_id(&wanted->ring, entry.id);
	memmove(wanted->boots + position + 1, wanted->boots + position,
	    (size_t)(wanted->ring.count - 1 - position) * sizeof wanted->boots[0]);
	wanted->boots[position] = member->record.boot;
	return true;
}

/* Brings the entry at a position in line with its member; whether anything changed. */
static bool
member_known(const struct authority *authority, const struct members *members, const struct member *member, struct authority_table *wanted,
    uint16_t position, uint64_t now_ns)
{
	struct ring_member *entry = &wanted->ring.members[position], before = *entry;
	uint64_t *boot = &wanted->boots[position], boot_before = *boot;

	entry->state = state_wanted(authority, members, member, entry->state, now_ns, wanted);
	if (member_stays(member)) {
		*boot = member->record.boot;
		entry->weight = member->record.weight;
		entry->rack = member->record.rack;
	}
	return memcmp(&before, entry, sizeof before) != 0 || boot_before != *boot;
}

bool
authority_wanted(const struct authority *authority, const struct members *members, uint64_t now_ns,
    struct authority_table *wanted)
{
	bool changed = false;

	authority_members_copy(wanted, &authority->committed);
	for (uint16_t i = 0; i < members->count; i++) {
		const struct member *member = members_at(members, i);
		uint16_t position = ring_find_id(&wanted->ring, member->id);

		if (position != RING_NOBODY)
			changed |= member_known(authority, members, member, wanted, position, now_ns);
		else if (is_welcome(authority, member))
			changed |= member_new(authority, members, member, wanted);
	}
	wanted->ring.replication = factor_wanted(authority, members, &wanted->ring);
	changed |= wanted->ring.replication != authority->committed.ring.replication;
	if (authority->config.sync)
		wanted->ring.stage = authority_stage_wanted(authority, members, &wanted->ring, changed);
	changed |= wanted->ring.stage != authority->committed.ring.stage;
	if (authority->config.sync)
		changed = sync_needs_table(authority, members, now_ns, wanted, changed);
	return changed && sync_owner_count(&wanted->ring) > 0;
}
