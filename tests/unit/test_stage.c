/* Unit tests of lib/cluster/authority_stage.c: which version of the table a cluster takes, and in which steps. */
#include "tests/unit/ring_rig.h"

#include "cluster/authority_state.h"
#include "cluster/sync.h"

static struct members members;
static struct authority authority;
static struct ring_in_sync in_sync;
static struct ring_topology *const ring = &authority.committed.ring;

/* A cluster of members that all know version 2, are up and in sync, and have the current table. */
static void
begin(uint16_t count, uint8_t replication, uint8_t stage)
{
	members_deinit(&members);
	assert_true(members_init(&members, 64));
	ring_rig_named(ring, "n", count, replication);
	ring->epoch = 5;
	ring->stage = stage;
	authority.committed.copied = true;
	authority.committed.marks = &in_sync;
	ring_in_sync_set_all(&in_sync, ring_owner_count(ring));
	for (uint16_t i = 0; i < count; i++) {
		struct peer_record record = { .boot = 1, .incarnation = 1, .state = PEER_ALIVE, .weight = 64,
			.abilities = PEER_KEEPS_COPIES | PEER_KNOWS_RUNS };
		struct member *member;

		record.id_len = (uint8_t)snprintf(record.id, sizeof record.id, "n%d", i + 1);
		member = members_add(&members, &record, 0);
		member->watched = true;
		member->epoch = ring->epoch;
	}
}

static uint8_t
next_stage(void)
{
	return authority_stage_wanted(&authority, &members, ring, false);
}

/* Returns how many steps the cluster takes. */
static uint32_t
move_to(uint8_t goal)
{
	uint32_t steps = 0;

	for (; steps <= RING_STAGE_LAST && authority_changes_version(&authority, &members); steps++)
		ring->stage = next_stage();
	assert_int_equal(ring->stage, goal);
	assert_int_equal(next_stage(), goal);
	return steps;
}

static void
a_cluster_moves_in_steps_and_one_member_takes_it_back(void **state)
{
	(void)state;
	for (unsigned replication = 1; replication <= RING_OWNERS_MAX; replication++) {
		begin(6, replication, 0);
		assert_int_equal(move_to(RING_STAGE_LAST), RING_MOVE_PARTS + replication - 1);
		members_at(&members, 2)->record.abilities |= PEER_DECLINES_RUNS;
		assert_int_equal(move_to(0), RING_MOVE_PARTS + replication - 1);
	}
}

static void
one_step_is_enough_without_keys_to_move(void **state)
{
	(void)state;
	begin(3, 3, 0);
	assert_int_equal(move_to(RING_STAGE_LAST), 1);
	begin(6, 3, 0);
	ring->epoch = 0;
	assert_int_equal(next_stage(), RING_STAGE_LAST);
}

static void
a_step_waits_for_every_member_and_every_replica(void **state)
{
	(void)state;
	begin(6, 3, 4);
	assert_int_equal(authority_stage_wanted(&authority, &members, ring, true), 4);
	in_sync.synced[100] = 3;
	assert_int_equal(next_stage(), 4);
	begin(6, 3, 4);
	members_at(&members, 2)->record.state = PEER_SUSPECTED;
	assert_int_equal(next_stage(), 4);
	begin(6, 3, 4);
	members_at(&members, 2)->epoch--;
	assert_int_equal(next_stage(), 4);
	assert_true(authority_changes_version(&authority, &members));
}

static void
large_clusters_use_version_1(void **state)
{
	(void)state;
	begin(24, 3, 0);
	move_to(RING_STAGE_LAST);
	begin(25, 3, 0);
	move_to(0);
	begin(32, 3, RING_STAGE_LAST);
	move_to(RING_STAGE_LAST);
	begin(33, 3, RING_STAGE_LAST);
	assert_int_equal(move_to(0), RING_MOVE_PARTS + 2);
}

static int
teardown(void **state)
{
	(void)state;
	members_deinit(&members);
	return 0;
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_cluster_moves_in_steps_and_one_member_takes_it_back),
		cmocka_unit_test(one_step_is_enough_without_keys_to_move),
		cmocka_unit_test(a_step_waits_for_every_member_and_every_replica),
		cmocka_unit_test(large_clusters_use_version_1),
	};

	return cmocka_run_group_tests_name("stage", tests, NULL, teardown);
}
