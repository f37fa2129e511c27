/* Unit tests of lib/cluster/sync: the in-sync sets and the voters of the next table. */
#include "tests/unit/sync_rig.h"

static int
setup(void **state)
{
	(void)state;
	return setup_synced(5, 3);
}

/* The number of slots in which a member is in sync. */
static uint32_t
slots_in_sync(uint16_t position)
{
	static struct ring_table table;
	uint32_t slots = 0;

	ring_build(&authority.committed.ring, sync_->scratch, &table);
	ring_apply_in_sync(&table, authority.committed.marks);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned n = 0; n < ring_places(&table, slot); n++)
			slots += table.owners[n][slot] == position && ring_is_synced(&table, slot, n);
	return slots;
}

static uint32_t
vacant(void)
{
	uint32_t slots = 0;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		slots += authority.committed.marks->synced[slot] == 0;
	return slots;
}

static void
a_silent_node_leaves_the_in_sync_sets_until_leaders_resync_it(void **state)
{
	(void)state;
	state_set(2, PEER_SUSPECTED);
	assert_false(next_table()); /* others suspect it, but this node has just heard it */
	pass(150);
	assert_true(next_table());
	assert_true(slots_in_sync(2) == 0 && slots_in_sync(1) > 0 && vacant() == 0);
	state_set(2, PEER_ALIVE);
	pass(10);
	assert_false(next_table());
	for (uint16_t leader = 0; leader < count; leader++) {
		const uint16_t claim = claim_of(2, CLAIM_RESYNCED);

		if (leader != 2)
			assert_true(claims_set(&sync_->claims, leader, &claim, 1));
	}
	assert_true(next_table());
	assert_true(ring_in_sync_is_full(authority.committed.marks, 3));
}

static void
only_the_end_of_the_last_resync_skips_the_settle_time(void **state)
{
	const uint16_t claim = claim_of(2, CLAIM_RESYNCED);

	(void)state;
	state_set(2, PEER_SUSPECTED);
	pass(150);
	assert_true(next_table());
	state_set(2, PEER_ALIVE);
	pass(10);
	for (uint16_t leader = 0; leader < count; leader++) {
		if (leader != 2)
			claims_set(&sync_->claims, leader, &claim, 1);
		assert_true(authority_wanted(&authority, &members, now_ns, &authority.proposal));
		assert_int_equal(sync_->completes, leader == count - 1);
	}
	authority.adopted_ns = now_ns; /* quick resyncs must not raise the rate of epochs */
	assert_true(authority_wanted(&authority, &members, now_ns, &authority.proposal));
	assert_false(sync_->completes);
}

static void
a_leaders_claim_applies_only_to_its_own_slots(void **state)
{
	const uint16_t leader = sync_->before.owners[0][0], replica = sync_->before.owners[1][0],
	    claim = claim_of(replica, CLAIM_SILENT);
	uint32_t before = slots_in_sync(replica);

	(void)state;
	claims_set(&sync_->claims, leader, &claim, 1);
	assert_true(next_table());
	assert_in_range(slots_in_sync(replica), before / 2, before - 1);
	assert_false(next_table()); /* the claim belongs to the previous epoch */
}

static void
a_resynced_replica_that_fell_silent_needs_another_epoch(void **state)
{
	const uint16_t claim = claim_of(2, CLAIM_WITHDRAWN);

	(void)state;
	state_set(2, PEER_SUSPECTED);
	pass(150);
	assert_true(next_table());
	claims_set(&sync_->claims, 1, &claim, 1);
	assert_true(next_table());
	assert_true(slots_in_sync(2) == 0);
	assert_false(next_table());
}

static void
the_last_one_in_sync_stays_until_it_is_lost(void **state)
{
	(void)state;
	for (uint16_t i = 1; i < 5; i++)
		state_set(i, PEER_SUSPECTED);
	pass(150);
	assert_true(next_table());
	assert_int_equal(vacant(), 0);
	for (uint16_t i = 1; i < 5; i++)
		state_set(i, PEER_DEAD);
	pass(9000);
	assert_false(next_table());
	pass(2000);
	assert_true(next_table());
	assert_true(vacant() > 0 && vacant() < SLOT_COUNT); /* slots of which this node was no owner */
	sync_->seen[0] = ~0ull;
	assert_true(next_table());
	assert_int_equal(vacant(), 0);
}

static void
a_restarted_node_has_nothing(void **state)
{
	struct member *member = member_of(3);
	struct peer_record record = member->record;

	(void)state;
	record.boot = 2;
	record.state = PEER_JOINING;
	members_set(&members, member, &record, now_ns);
	assert_true(next_table()); /* its old process is gone; the new one has not joined yet */
	assert_int_equal(slots_in_sync(3), 0);
	record.state = PEER_ALIVE;
	members_set(&members, member, &record, now_ns);
	assert_true(next_table());
	assert_true(slots_in_sync(3) == 0 && authority.committed.boots[3] == 2);
}

static void
suspicion_alone_removes_a_replica_once_in_five_seconds(void **state)
{
	(void)state;
	state_set(2, PEER_SUSPECTED);
	pass(150);
	assert_true(next_table());
	member_of(2)->unmarked_ns = now_ns;
	state_set(2, PEER_ALIVE);
	for (uint16_t leader = 0; leader < count; leader++) {
		const uint16_t claim = claim_of(2, CLAIM_RESYNCED);

		if (leader != 2)
			claims_set(&sync_->claims, leader, &claim, 1);
	}
	assert_true(next_table());
	pass(1000);
	state_set(2, PEER_SUSPECTED);
	pass(200);
	assert_false(next_table());
	state_set(2, PEER_DEAD);
	assert_true(next_table());
	assert_int_equal(slots_in_sync(2), 0);
}

/* Adds a member with the same abilities as the first one. */
static void
join(const char *name)
{
	struct peer_record record = member_of(0)->record;

	record.id_len = (uint8_t)snprintf(record.id, sizeof record.id, "%s", name);
	members_add(&members, &record, now_ns)->heard_ns = now_ns;
	count++;
}

/* The number of slots with fewer than `synced` owners in sync. */
static uint32_t
fewer_than(int synced)
{
	uint32_t slots = 0;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		slots += __builtin_popcount(authority.committed.marks->synced[slot]) < synced;
	return slots;
}

/* Returns the number of slots with a keeper. *fewest is the size of the smallest in-sync set. */
static uint32_t
kept(int *fewest)
{
	const struct ring_in_sync *sets = authority.committed.marks;
	uint32_t keepers = 0;

	*fewest = RING_OWNERS_MAX;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		int synced = __builtin_popcount(sets->synced[slot]);

		keepers += sets->keeper[slot] != 0;
		*fewest = synced < *fewest ? synced : *fewest;
	}
	return keepers;
}

/*
 * A node joins while slots have only one owner with their data. That owner must not be displaced, although the largest
 * number of owners leaves no extra place for a keeper.
 */
static void
data_stay_when_owners_change(void **state)
{
	int fewest;

	(void)state;
	teardown(NULL);
	setup_synced(5, RING_OWNERS_MAX);
	for (uint16_t i = 1; i < 5; i++)
		state_set(i, PEER_SUSPECTED);
	pass(150);
	assert_true(next_table());
	for (uint16_t i = 1; i < 5; i++)
		state_set(i, PEER_ALIVE);
	pass(10);
	join("another");
	assert_true(next_table());
	assert_int_equal(authority.committed.ring.count, 6);
	assert_in_range(kept(&fewest), 100, SLOT_COUNT / 2);
	assert_int_equal(fewest, 1);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		assert_true(authority.committed.marks->synced[slot] >> RING_OWNERS_MAX == 0);
}

/* A member drops out of all in-sync sets and comes back. */
static void
drop_from_sync(uint16_t position)
{
	state_set(position, PEER_SUSPECTED);
	pass(150);
	assert_true(next_table());
	assert_int_equal(slots_in_sync(position), 0);
	state_set(position, PEER_ALIVE);
	pass(10);
}

/* Every leader claims that all other members are resynced. */
static void
resync_all(void)
{
	for (uint16_t leader = 0; leader < count; leader++) {
		uint16_t claims[MEMBERS_MAX];
		uint32_t claim_count = 0;

		for (uint16_t i = 0; i < count; i++)
			if (i != leader)
				claims[claim_count++] = claim_of(i, CLAIM_RESYNCED);
		claims_set(&sync_->claims, leader, claims, claim_count);
	}
}

static void
replication_ends_when_every_first_owner_is_in_sync(void **state)
{
	(void)state;
	drop_from_sync(2);
	for (uint16_t i = 0; i < count; i++)
		member_of(i)->record.replication = 1;
	assert_true(next_table());
	assert_true(authority.committed.copied && authority.committed.ring.replication == 1 && vacant() == 0);
	assert_false(next_table());
	resync_all();
	assert_true(next_table()); /* the first owners take the lead first */
	assert_true(authority.committed.copied && next_table());
	assert_true(!authority.committed.copied && authority.committed.ring.replication == 1);
	assert_false(next_table());
}

/*
 * A slot keeps its number of complete replicas while an owner changes. In a few slots two owners change at once,
 * because all nodes must own equally many.
 */
static void
no_replica_is_dropped_before_its_successor_is_complete(void **state)
{
	int fewest;

	(void)state;
	join("another");
	assert_true(next_table());
	assert_in_range(kept(&fewest), SLOT_COUNT / 3, SLOT_COUNT * 2 / 3);
	assert_int_equal(fewest, 2);
	assert_in_range(fewer_than(3), 0, SLOT_COUNT / 20);
	assert_false(next_table());
	resync_all();
	assert_true(next_table());
	assert_true(ring_in_sync_is_full(authority.committed.marks, 3));
	state_set(1, PEER_LEAVING);
	assert_true(next_table());
	assert_true(ring_is_keeper(authority.committed.marks, 1));
	assert_in_range(fewer_than(3), 0, SLOT_COUNT / 20);
	resync_all();
	assert_true(next_table());
	assert_false(ring_is_keeper(authority.committed.marks, 1));
	assert_true(ring_in_sync_is_full(authority.committed.marks, 3));
}

/* Commits a table with one owner per slot. */
static void
setup_single(uint16_t nodes)
{
	teardown(NULL);
	begin(nodes, 1);
	assert_true(next_table());
	assert_false(authority.committed.copied || next_table());
}

/* With one owner per slot, only moving slots are replicated, and only while they move. */
static void
a_single_copy_moves_before_its_owner_goes(void **state)
{
	int fewest;

	(void)state;
	setup_single(1);
	for (int round = 0; round < 4; round++) {
		if (round < 2)
			join(round ? "another" : "the first one after");
		else
			state_set((uint16_t)(round - 2), PEER_LEAVING);
		assert_true(next_table());
		assert_true(authority.committed.copied && authority.committed.ring.replication == 1);
		assert_in_range(kept(&fewest), SLOT_COUNT / 4, SLOT_COUNT * 3 / 4);
		assert_int_equal(fewest, 1);
		assert_false(next_table());
		resync_all();
		assert_true(next_table());
		assert_true(authority.committed.copied && next_table());
		assert_false(authority.committed.copied || next_table());
	}
}

static void
a_lost_single_copy_is_not_waited_for(void **state)
{
	(void)state;
	setup_single(4);
	state_set(2, PEER_DEAD);
	pass(11000);
	assert_true(next_table());
	assert_false(authority.committed.copied || next_table());
	member_of(1)->record.boot = 2;
	assert_true(next_table());
	assert_false(authority.committed.copied || next_table());
}

static void
shrinking_to_two_nodes_ends_replication_without_loss(void **state)
{
	(void)state;
	teardown(NULL);
	setup_synced(3, 2);
	drop_from_sync(2);
	state_set(1, PEER_LEAVING);
	assert_true(next_table());
	assert_true(authority.committed.copied && vacant() == 0);
	/* It has the only copy of the slots that it shared with the member that is out of sync. */
	assert_true(ring_is_keeper(authority.committed.marks, 1));
	resync_all();
	assert_true(next_table());
	assert_true(authority.committed.copied && next_table());
	assert_false(authority.committed.copied);
}

static uint32_t
voters(void)
{
	uint32_t voting = 0;

	for (uint16_t i = 0; i < authority.committed.ring.count; i++)
		voting += authority_votes(&authority.committed, i);
	return voting;
}

static void
seven_voters_are_chosen_and_stay_until_they_die(void **state)
{
	uint64_t before;
	uint16_t dead = 0, racks[MEMBERS_MAX] = { 0 };

	(void)state;
	teardown(NULL);
	setup_synced(14, 3);
	before = authority.committed.voters[0];
	assert_int_equal(voters(), SYNC_VOTERS_MAX);
	for (uint16_t i = 0; i < count; i++)
		racks[authority.committed.ring.members[i].rack] += authority_votes(&authority.committed, i);
	for (uint16_t i = 1; i < count / 2; i++)
		assert_int_equal(racks[i], 1); /* rack 0 is no rack */
	while (!authority_votes(&authority.committed, dead) || dead == 0)
		dead++;
	state_set(dead, PEER_SUSPECTED);
	pass(150);
	assert_true(next_table());
	assert_int_equal(authority.committed.voters[0], before);
	assert_false(next_table());
	state_set(dead, PEER_DEAD);
	assert_true(next_table());
	assert_int_equal(voters(), SYNC_VOTERS_MAX);
	assert_false(authority_votes(&authority.committed, dead));
	assert_int_equal(authority.committed.voters[0] & before, before & ~(1ull << dead));
}

/* Sends a table to an authority that has none. Returns whether it was accepted. */
static bool
is_taken(const struct authority_table *table)
{
	static struct authority other;
	struct authority_config config = authority.config;
	struct peer_part part = { .epoch = table->ring.epoch, .digest = table->digest, .count = table->ring.count,
		.here = table->ring.count, .replication = table->ring.replication, .copies = PEER_COPIES_FULL };
	uint8_t bytes[MEMBERS_MAX * PEER_VOTER_LEN];
	struct writer out = writer_of(bytes, sizeof bytes);
	struct reader in = reader_of(bytes, sizeof bytes);
	struct authority_out result = { .count = 0 };
	bool taken;

	config.sync = sync_create();
	assert_non_null(config.sync);
	authority_init(&other, &config, now_ns, 1);
	for (uint16_t i = 0; i < table->ring.count; i++) {
		const struct ring_member *member = &table->ring.members[i];

		peer_voter_compose(&out, &(struct peer_voter){ member->id, table->boots[i], member->rack, member->index,
		    member->weight, member->state, authority_votes(table, i), false });
	}
	authority_part(&other, &members, now_ns, &part, &in, true, &result);
	taken = result.committed;
	assert_true(!taken || ring_in_sync_is_full(other.committed.marks, table->ring.replication));
	sync_destroy(config.sync);
	return taken;
}

static void
a_table_with_more_voters_is_not_taken(void **state)
{
	static struct ring_in_sync sets;
	struct authority_table table = { .marks = &sets };

	(void)state;
	teardown(NULL);
	setup_synced(9, 3);
	authority_table_copy(&table, &authority.committed);
	assert_true(is_taken(&table));
	table.voters[0] = (1 << 8) - 1;
	authority_table_seal(&table);
	assert_false(is_taken(&table));
}

static void
claims_replace_each_other(void **state)
{
	static struct claims claims;
	const uint16_t first[] = { claim_of(1, CLAIM_RESYNCED), claim_of(7, CLAIM_SILENT) },
	    second[] = { claim_of(7, CLAIM_RESYNCED) };
	const uint32_t *list;

	(void)state;
	claims.count = 0;
	assert_true(claims_set(&claims, 5, first, 2) && claims_set(&claims, 3, second, 1) &&
	    claims_set(&claims, 9, second, 1));
	assert_false(claims_set(&claims, 5, first, 2));
	assert_int_equal(claims_find(&claims, 5, 1), CLAIM_RESYNCED);
	assert_int_equal(claims_find(&claims, 5, 7), CLAIM_SILENT);
	assert_int_equal(claims_find(&claims, 5, 2), CLAIM_NONE);
	assert_true(claims_set(&claims, 5, second, 1));
	assert_int_equal(claims_find(&claims, 5, 1), CLAIM_NONE);
	assert_int_equal(claims_find(&claims, 5, 7), CLAIM_RESYNCED);
	assert_int_equal(claims_find(&claims, 3, 7), CLAIM_RESYNCED);
	assert_int_equal(claims_of(&claims, 9, &list), 1);
	assert_int_equal(claims.count, 3);
	for (uint16_t leader = 10; leader < 30; leader++) { /* claims that do not fit are dropped */
		uint16_t many[CLAIMS_OF_ONE_MAX];

		for (uint32_t i = 0; i < CLAIMS_OF_ONE_MAX; i++)
			many[i] = claim_of((uint16_t)i, CLAIM_RESYNCED);
		claims_set(&claims, leader, many, CLAIMS_OF_ONE_MAX);
	}
	assert_int_equal(claims.count, CLAIMS_MAX);
	assert_true(claims_set(&claims, 12, NULL, 0));
	assert_int_equal(claims.count, CLAIMS_MAX - CLAIMS_OF_ONE_MAX);
	assert_int_equal(claims_find(&claims, 13, 5), CLAIM_RESYNCED);
}

/* --- eligible replicas: these tests follow one slot whose three owners are not the proposer -------------------- */

enum { A = 1, B = 2, C = 4 }; /* its owners, as bits */

static uint16_t watched, owner[3];

static void
watch_slot(void)
{
	sync_owners(&authority);
	for (watched = 0; ring_owns(&sync_->before, watched, 0); watched++)
		;
	for (unsigned n = 0; n < 3; n++)
		owner[n] = sync_->before.owners[n][watched];
}

/* One owner makes the same claim about some owners. */
static void
claim_about(unsigned claimant, unsigned owners, enum claim claim)
{
	uint16_t list[3];
	uint32_t listed = 0;

	for (uint16_t position = 0; position < count; position++)
		for (unsigned n = 0; n < 3; n++)
			if (owners >> n & 1 && owner[n] == position)
				list[listed++] = claim_of(position, claim);
	claims_set(&sync_->claims, owner[__builtin_ctz(claimant)], list, listed);
}

static void
set_owners(unsigned owners, uint8_t state)
{
	for (unsigned n = 0; n < 3; n++)
		if (owners >> n & 1)
			state_set(owner[n], state);
	pass(150);
}

static void
restart_owner(unsigned which)
{
	member_of(owner[__builtin_ctz(which)])->record.boot++;
}

#define assert_next(in_sync, eligible_ones) do { \
	assert_true(next_table()); \
	assert_int_equal(authority.committed.marks->synced[watched], in_sync); \
	assert_int_equal(authority.committed.marks->eligible[watched], eligible_ones); \
} while (0)

/* B and C stall together, and come back. */
static void
freeze_slot(void)
{
	watch_slot();
	set_owners(B | C, PEER_SUSPECTED);
	assert_next(A, B | C);
	set_owners(B | C, PEER_ALIVE);
}

static void
a_leader_that_reaches_neither_replica_is_removed_itself(void **state)
{
	(void)state;
	watch_slot();
	claim_about(A, B | C, CLAIM_SILENT);
	assert_next(B | C, 0);
	claim_about(B, A, CLAIM_RESYNCED);
	assert_next(A | B | C, 0);
	claim_about(A, B, CLAIM_SILENT); /* one link after the other */
	assert_next(A | C, 0);
	claim_about(A, B | C, CLAIM_SILENT);
	assert_next(C, A);
}

/* Both may have died. The leader would then have the only copy. */
static void
a_leader_stays_if_the_proposer_misses_its_replicas_too(void **state)
{
	(void)state;
	watch_slot();
	pass(300);
	member_of(owner[1])->heard_ns = member_of(owner[2])->heard_ns = now_ns - 250 * NS_PER_MS;
	claim_about(A, B | C, CLAIM_SILENT);
	assert_next(A, B | C);
}

static void
an_eligible_replica_replaces_a_leader_that_restarts(void **state)
{
	(void)state;
	watch_slot();
	set_owners(B | C, PEER_SUSPECTED);
	assert_next(A, B | C);
	restart_owner(A);
	assert_next(B | C, 0); /* though they are still silent */
	assert_true(vacant() == 0 && authority.slots_restored > 0);
}

static void
an_eligible_replica_and_a_silent_leader_change_places(void **state)
{
	(void)state;
	watch_slot();
	set_owners(B | C, PEER_SUSPECTED);
	assert_next(A, B | C);
	set_owners(C, PEER_ALIVE);
	set_owners(A, PEER_SUSPECTED);
	assert_next(A, B | C);
	set_owners(A, PEER_DEAD);
	assert_next(C, A | B);
}

static void
a_replica_that_missed_writes_or_restarted_is_not_eligible(void **state)
{
	(void)state;
	watch_slot();
	set_owners(B, PEER_SUSPECTED);
	assert_next(A | C, 0);
	set_owners(C, PEER_SUSPECTED);
	assert_next(A, C);
	set_owners(C, PEER_ALIVE);
	restart_owner(C);
	assert_next(A, 0);
}

static void
an_eligible_replica_returns_unless_another_one_was_resynchronized(void **state)
{
	(void)state;
	freeze_slot();
	claim_about(A, B, CLAIM_RESYNCED);
	assert_next(A | B, B);
	claim_about(A, B, CLAIM_RESYNCED);
	assert_next(A | B, 0);
	claim_about(A, B, CLAIM_SILENT);
	assert_next(A, B);
	claim_about(A, B | C, CLAIM_RESYNCED);
	assert_next(A | C, 0);
}

/* It may lack unacknowledged writes that clients have read at the leader. */
static void
a_returning_replica_leads_only_when_the_leader_is_done(void **state)
{
	(void)state;
	watch_slot();
	set_owners(A | C, PEER_SUSPECTED);
	assert_next(B, A | C);
	set_owners(A, PEER_ALIVE);
	claim_about(B, A, CLAIM_RESYNCED);
	assert_next(A | B, A);
	sync_owners(&authority);
	assert_int_equal(sync_leader(&sync_->before, watched), owner[1]);
	set_owners(B, PEER_SUSPECTED);
	assert_next(B, A);
	set_owners(B, PEER_ALIVE);
	claim_about(B, A, CLAIM_RESYNCED);
	assert_next(A | B, A);
	claim_about(B, A, CLAIM_RESYNCED);
	assert_next(A | B, 0);
}

static void
a_waiting_write_ends_eligibility(void **state)
{
	(void)state;
	freeze_slot();
	claim_about(A, A, CLAIM_UNFREEZE);
	assert_next(A, 0);
	restart_owner(A);
	assert_next(0, 0);
}

static void
a_node_without_data_is_never_eligible(void **state)
{
	(void)state;
	freeze_slot();
	claim_about(B, B, CLAIM_NO_DATA);
	assert_next(A, C);
	claim_about(A, A, CLAIM_NO_DATA);
	assert_next(C, 0);
}

/* Older releases cannot read a table with eligible replicas, and the node may come back with one of them. */
static void
a_node_that_stops_is_not_eligible(void **state)
{
	(void)state;
	watch_slot();
	set_owners(C, PEER_SUSPECTED);
	assert_next(A | B, 0);
	claim_about(B, B, CLAIM_SILENT);
	assert_next(A, 0);
}

static void
two_copies_get_no_eligible_replicas(void **state)
{
	(void)state;
	teardown(NULL);
	setup_synced(5, 2);
	watch_slot();
	set_owners(B, PEER_SUSPECTED);
	assert_next(A, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_silent_node_leaves_the_in_sync_sets_until_leaders_resync_it),
		TEST(a_leaders_claim_applies_only_to_its_own_slots),
		TEST(only_the_end_of_the_last_resync_skips_the_settle_time),
		TEST(a_resynced_replica_that_fell_silent_needs_another_epoch),
		TEST(the_last_one_in_sync_stays_until_it_is_lost),
		TEST(a_restarted_node_has_nothing),
		TEST(suspicion_alone_removes_a_replica_once_in_five_seconds),
		TEST(data_stay_when_owners_change),
		TEST(replication_ends_when_every_first_owner_is_in_sync),
		TEST(no_replica_is_dropped_before_its_successor_is_complete),
		TEST(a_single_copy_moves_before_its_owner_goes),
		TEST(a_lost_single_copy_is_not_waited_for),
		TEST(shrinking_to_two_nodes_ends_replication_without_loss),
		TEST(seven_voters_are_chosen_and_stay_until_they_die),
		TEST(a_table_with_more_voters_is_not_taken),
		TEST(a_leader_that_reaches_neither_replica_is_removed_itself),
		TEST(a_leader_stays_if_the_proposer_misses_its_replicas_too),
		TEST(an_eligible_replica_replaces_a_leader_that_restarts),
		TEST(an_eligible_replica_and_a_silent_leader_change_places),
		TEST(a_replica_that_missed_writes_or_restarted_is_not_eligible),
		TEST(an_eligible_replica_returns_unless_another_one_was_resynchronized),
		TEST(a_returning_replica_leads_only_when_the_leader_is_done),
		TEST(a_waiting_write_ends_eligibility),
		TEST(a_node_without_data_is_never_eligible),
		TEST(a_node_that_stops_is_not_eligible),
		TEST(two_copies_get_no_eligible_replicas),
		cmocka_unit_test(claims_replace_each_other),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
