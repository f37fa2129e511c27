/* Detects changes that require a new table. sync_build.c builds that table. */
#include "cluster/sync.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/mutation.h"
#include "base/now.h"
#include "cluster/authority_state.h"

/* For this long after a member's removal from the in-sync sets, a new suspicion alone does not remove it. */
#define EXCUSED_NS (5 * NS_PER_SEC)
#define STUCK_NS NS_PER_SEC          /* a vote without an outcome for this long forces a new round */

struct sync *
sync_create(void)
{
	struct sync *sync = calloc(1, sizeof *sync);

	if (!sync)
		return NULL;
	sync->scratch = aligned_alloc(64, (ring_scratch_size() + 63) / 64 * 64);
	if (sync->scratch)
		return sync;
	free(sync);
	return NULL;
}

void
sync_destroy(struct sync *sync)
{
	if (sync)
		free(sync->scratch);
	free(sync);
}

void
sync_begin(struct authority *authority)
{
	struct sync *sync = authority->config.sync;
	const struct authority_table *table = &authority->committed;

	CHECK(!table->copied || table->marks);
	if (!MUTATED(&authority->config, CLAIMS_OUTLIVE_EPOCHS))
		sync->claims.count = 0;
	sync->key = sync->unchanged_key = sync->heir = 0;
	memset(sync->resynced, 0, sizeof sync->resynced);
	memset(sync->seen, 0, sizeof sync->seen);
	sync->has_empty_slots = false;
	if (table->copied && memchr(table->marks->synced, 0, sizeof table->marks->synced))
		for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
			if (ring_in_sync_is_emptied(table->marks, slot)) {
				slot_set_add(&sync->emptied, slot);
				sync->has_empty_slots = true;
			}
	dormant_begin(authority);
}

uint32_t
sync_lost(const struct authority_table *from, const struct authority_table *to)
{
	uint32_t count = 0;

	for (uint32_t slot = 0; to->copied && from->ring.epoch > 0 && slot < SLOT_COUNT; slot++)
		count += ring_in_sync_is_emptied(to->marks, slot) &&
		    !(from->copied && ring_in_sync_is_emptied(from->marks, slot));
	return count;
}

/* Bits name owners by rank, so they can be compared only between tables with the same owners. */
uint32_t
sync_restored(const struct authority_table *from, const struct authority_table *to)
{
	uint32_t count = 0;

	if (!from->copied || !to->copied || from->ring.digest != to->ring.digest)
		return 0;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		uint8_t synced = to->marks->synced[slot];

		count += synced != 0 && from->marks->synced[slot] != 0 && (synced & ~from->marks->eligible[slot]) == 0;
	}
	return count;
}

/* --- the current table ------------------------------------------------------------------------- */

/* Notes which members are in some in-sync set, which of them another replica could replace, and which are missed. */
static void
note_in_sync_members(struct sync *sync, uint8_t replication)
{
	const struct ring_table *before = &sync->before;

	memset(sync->in_sync, 0, sizeof sync->in_sync);
	memset(sync->replaceable, 0, sizeof sync->replaceable);
	memset(sync->owning, 0, sizeof sync->owning);
	memset(sync->missed, 0, sizeof sync->missed);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned n = 0; n < ring_places(before, slot); n++) {
			uint16_t owner = before->owners[n][slot];

			CHECK(owner < RING_MEMBERS_MAX); /* ring_in_sync_check() has passed */
			sync_add(sync->owning, owner);
			if (2 * __builtin_popcount(before->synced[slot]) <= replication)
				sync_add(sync->missed, owner);
			if (!ring_is_synced(before, slot, n))
				continue;
			sync->in_sync[owner / 64] |= 1ull << owner % 64;
			if (before->synced[slot] & (before->synced[slot] - 1) || ring_is_frozen(before, slot))
				sync->replaceable[owner / 64] |= 1ull << owner % 64;
		}
}

/* Without replication, the first owner of a slot counts as its in-sync set. */
void
sync_owners(const struct authority *authority)
{
	const struct authority_table *table = &authority->committed;
	struct sync *sync = authority->config.sync;

	if (sync->before_digest == table->digest && table->digest)
		return;
	ring_build(&table->ring, sync->scratch, &sync->before);
	if (table->copied)
		ring_apply_in_sync(&sync->before, table->marks);
	else
		memset(sync->before.synced, sync->before.owner_count > 0, sizeof sync->before.synced);
	sync->before_digest = table->digest;
	note_in_sync_members(sync, table->ring.replication);
}

/* --- what has changed ------------------------------------------------------------------------- */

uint32_t
sync_owner_count(const struct ring_topology *ring)
{
	uint32_t owners = 0;

	for (uint16_t i = 0; i < ring->count; i++)
		owners += ring_state_owns(ring->members[i].state);
	return owners;
}

/* Whether the drained members of a topology stand in for a witness. Release 0.4.0 would want another table. */
static bool
do_drained_vote(const struct members *members, const struct ring_topology *ring)
{
	for (uint16_t i = 0; i < ring->count; i++) {
		const struct member *member = members_find(members, ring->members[i].id);

		if (ring->members[i].state != RING_LEFT && member && member->record.feature_level < FEATURE_RELEASE_0_5)
			return false;
	}
	return sync_owner_count(ring) == SYNC_OWNERS_MIN - 1;
}

bool
sync_is_witness(const struct authority *authority, const struct members *members, const struct ring_topology *ring,
    uint16_t position)
{
	const struct ring_member *entry = &ring->members[position];
	const struct authority_table *table = &authority->committed;
	const struct member *member = members_find(members, entry->id);
	uint16_t was = ring_find_id(&table->ring, entry->id);

	if (entry->state != RING_LEAVING)
		return false;
	if (!member)
		return was != RING_NOBODY && table->copied && authority_votes(table, was);
	return member_is_witness(member) || do_drained_vote(members, ring);
}

/* Two owners and a witness are enough, because any two of them can decide. */
bool
sync_can_replicate(const struct authority *authority, const struct members *members, const struct ring_topology *ring)
{
	uint32_t owners = 0;
	bool witness = false;

	for (uint16_t i = 0; i < ring->count; i++) {
		witness |= sync_is_witness(authority, members, ring, i);
		owners += ring_state_owns(ring->members[i].state);
	}
	return owners >= 2 && owners + witness >= SYNC_OWNERS_MIN;
}

/* Whether a member has sent nothing for longer than a live one would, and no other node reaches it for us. */
static bool
is_silent(const struct authority *authority, const struct member *member, uint64_t now_ns)
{
	uint64_t silence_ns = authority->config.silence_ns;

	if (silence_ns < 2 * member->interval_ns) /* its heartbeats are slower than ours */
		silence_ns = 2 * member->interval_ns;
	return member->id != authority->config.id && now_ns >= member->vouched_ns &&
	    now_ns > member_silent_since_ns(member) + silence_ns;
}

/*
 * Whether a member is suspected again soon after its removal from the in-sync sets. That points to a bad link, and
 * removing it each time would cause one resync after another. It can still be declared Dead.
 */
static bool
is_excused(const struct member *member, uint64_t now_ns)
{
	return member->record.state == PEER_SUSPECTED && member->unmarked_ns &&
	    member->since_ns > member->unmarked_ns && now_ns < member->unmarked_ns + EXCUSED_NS;
}

static bool
asks_for_removal(const struct sync *sync, uint16_t position)
{
	return claims_find(&sync->claims, position, position) & ~CLAIM_UNFREEZE;
}

static enum sync_status
status_of(const struct authority *authority, const struct member *member, uint16_t position, uint64_t now_ns)
{
	const struct sync *sync = authority->config.sync;

	if (asks_for_removal(sync, position))
		return SYNC_ABSENT;
	if (!member || member->record.state < PEER_SUSPECTED || is_excused(member, now_ns))
		return SYNC_PRESENT;
	if (authority_is_lost(authority, member, now_ns))
		return SYNC_GONE;
	return is_silent(authority, member, now_ns) ? SYNC_ABSENT : SYNC_PRESENT;
}

/* Whether requests wait for the next table, because it must remove this member from an in-sync set. */
static bool
blocks_requests(const struct authority *authority, uint16_t position)
{
	struct sync *sync = authority->config.sync;

	CHECK(position < authority->committed.ring.count && sync->status[position] != SYNC_PRESENT);
	sync_owners(authority);
	return sync_has(sync->status[position] == SYNC_GONE ? sync->in_sync : sync->replaceable, position);
}

/* Determines the status of a member of the current table. */
static void
assess_member(const struct authority *authority, const struct members *members, uint64_t now_ns,
    const struct authority_table *wanted, uint16_t position)
{
	const struct authority_table *table = &authority->committed;
	const struct member *member = members_find(members, table->ring.members[position].id);
	struct sync *sync = authority->config.sync;
	uint16_t next = ring_find_id(&wanted->ring, table->ring.members[position].id);
	uint8_t status = MUTATED(&authority->config, MARKS_OUTLIVE_RESTARTS) ? SYNC_PRESENT : SYNC_GONE;

	if (next != RING_NOBODY && wanted->boots[next] == table->boots[position] &&
	    wanted->ring.members[next].state != RING_LEFT && (!member || member->record.boot == table->boots[position]))
		status = (uint8_t)status_of(authority, member, position, now_ns);
	/* Rule 1: only the process that the table names can stay in sync. */
	CHECK(status == SYNC_GONE || MUTATED(&authority->config, MARKS_OUTLIVE_RESTARTS) ||
	    (next != RING_NOBODY && wanted->boots[next] == table->boots[position]));
	sync->status[position] = status;
	if (status == SYNC_ABSENT && member && member->record.state == PEER_SUSPECTED &&
	    !asks_for_removal(sync, position))
		sync->suspect[position / 64] |= 1ull << position % 64;
	if (!member || is_silent(authority, member, now_ns))
		sync->unheard[position / 64] |= 1ull << position % 64;
	sync->dead_voters += member && member->record.state == PEER_DEAD && authority_votes(table, position);
	if (!ring_state_owns(table->ring.members[position].state) || !member)
		return;
	if (status == SYNC_PRESENT)
		sync->unclear |= member->record.state < PEER_SUSPECTED && is_silent(authority, member, now_ns);
	else
		sync->urgent |= blocks_requests(authority, position);
}

/* Whether all present owners have seen the table that declares slots empty. The next table may then list them. */
static bool
all_have_seen(const struct authority *authority)
{
	const struct authority_table *table = &authority->committed;
	const struct sync *sync = authority->config.sync;

	for (uint16_t i = 0; i < table->ring.count; i++)
		if (ring_state_owns(table->ring.members[i].state) && sync->status[i] == SYNC_PRESENT &&
		    !sync_has(sync->seen, i))
			return false;
	return true;
}

static bool
is_withdrawn(const struct claims *claims)
{
	for (uint32_t i = 0; i < claims->count; i++)
		if ((claims->list[i] & 15) == CLAIM_WITHDRAWN)
			return true;
	return false;
}

static bool
is_silence_claimed(const struct claims *claims)
{
	for (uint32_t i = 0; i < claims->count; i++)
		if ((claims->list[i] & 15) != CLAIM_RESYNCED)
			return true;
	return false;
}

/* Whether every owner that is not in sync has been claimed as resynced, so that no further claim is to be expected. */
static bool
all_are_resynced(const struct authority *authority)
{
	const struct sync *sync = authority->config.sync;
	const struct ring_table *before = &sync->before;

	if (sync->claims.count == 0 || sync->has_empty_slots || sync->dormant.any)
		return false;
	sync_owners(authority);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned n = 0; n < ring_places(before, slot); n++)
			if (!ring_is_synced(before, slot, n) && claims_find(&sync->claims, sync_leader(before, slot),
			    before->owners[n][slot]) != CLAIM_RESYNCED)
				return false;
	return true;
}

/*
 * Whether this node voted for a table and never learned the outcome. It grants no leases until a newer table is
 * committed (lease.h).
 */
static bool
is_stuck(const struct authority *authority, uint64_t now_ns)
{
	return authority->known > authority->committed.ring.epoch && authority->accepted_ns &&
	    now_ns > authority->accepted_ns + STUCK_NS;
}

static uint64_t
mix_hash(uint64_t key, uint64_t word)
{
	key = (key ^ word) * 0xbf58476d1ce4e5b9ull;
	return key ^ key >> 32;
}

/* Hashes everything that the next table depends on. Never returns 0. */
static uint64_t
hash_inputs(const struct authority *authority, const struct authority_table *wanted, uint64_t dormant_key)
{
	const struct authority_table *table = &authority->committed;
	const struct sync *sync = authority->config.sync;
	uint64_t key = mix_hash(table->digest, ring_topology_digest(&wanted->ring)) ^
	    (uint64_t)(2 * sync->forced + wanted->copied);

	key = mix_hash(mix_hash(key, sync->dead_voters), 2 * dormant_key + wanted->has_disks);
	key = mix_hash(key, sync->heir);
	for (uint16_t i = 0; i < wanted->ring.count; i++)
		key = mix_hash(key, wanted->boots[i]);
	for (uint16_t i = 0; i < table->ring.count; i++)
		key = mix_hash(key, 2u * sync->status[i] + sync_has(sync->suspect, i));
	for (uint32_t i = 0; i < sync->claims.count; i++)
		key = mix_hash(key, sync->claims.list[i]);
	for (uint32_t i = 0; (sync->has_empty_slots || sync->dormant.any) && i < RING_MEMBERS_MAX / 64; i++)
		key = mix_hash(key, sync->seen[i]);
	return key ? key : 1;
}

/* Whether nothing has happened that could change a replicated table. */
static bool
nothing_changed(const struct authority *authority)
{
	const struct sync *sync = authority->config.sync;

	return sync->claims.count == 0 && !sync->has_empty_slots && sync->heir == 0 &&
	    !memchr(sync->status, SYNC_ABSENT, authority->committed.ring.count) &&
	    !memchr(sync->status, SYNC_GONE, authority->committed.ring.count);
}

bool
sync_needs_table(const struct authority *authority, const struct members *members, uint64_t now_ns,
    struct authority_table *wanted, bool changed)
{
	struct sync *sync = authority->config.sync;
	uint64_t dormant_key;

	CHECK(wanted != &authority->committed); /* only a vote changes the current table */
	changed |= dormant_name_disks(authority, members, wanted);
	wanted->copied = wanted->has_disks ||
	    (wanted->ring.replication >= 2 && sync_can_replicate(authority, members, &wanted->ring));
	sync->urgent = sync->completes = sync->unclear = sync->forced = false;
	sync->dead_voters = 0;
	memset(sync->unheard, 0, sizeof sync->unheard);
	memset(sync->suspect, 0, sizeof sync->suspect);
	sync->moves = changed && !wanted->copied && !authority->committed.copied && authority->committed.ring.epoch > 0;
	if (!wanted->copied && !authority->committed.copied && !sync->moves)
		return changed || is_stuck(authority, now_ns);
	for (uint16_t i = 0; i < authority->committed.ring.count; i++)
		assess_member(authority, members, now_ns, wanted, i);
	sync->urgent |= is_silence_claimed(&sync->claims) || sync->heir != 0 ||
	    ((sync->has_empty_slots || sync->dormant.any) && all_have_seen(authority));
	sync->forced = is_stuck(authority, now_ns) ||
	    (is_withdrawn(&sync->claims) && !MUTATED(&authority->config, WITHDRAWN_IGNORED));
	dormant_key = dormant_assess(authority, members, now_ns, wanted);
	if (!changed && !sync->forced && dormant_key == 0 && wanted->copied == authority->committed.copied &&
	    nothing_changed(authority))
		return false;
	sync->key = hash_inputs(authority, wanted, dormant_key);
	CHECK(sync->key != 0); /* sync_begin() uses 0 for "never built" */
	sync->urgent &= !sync->moves;
	sync->completes = !changed && !sync->unclear && sync->key != sync->unchanged_key &&
	    now_ns >= authority->adopted_ns + authority->config.settle_ns && all_are_resynced(authority);
	return sync->key != sync->unchanged_key;
}
