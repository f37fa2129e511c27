/* With one slot, who leads under the next table (lib/cluster/succession). */
#include "ring/mapping.h"
#include "tests/unit/sync_rig.h"

static void
found(uint16_t nodes)
{
	mapping_set_one_slot(true);
	setup_synced(nodes, 3);
	authority.levels.minimum = FEATURE_RELEASE_0_5;
}

static uint16_t
owner(unsigned rank)
{
	sync_owners(&authority);
	return ring_owner(&sync_->before, 0, rank);
}

static uint16_t
leader(void)
{
	sync_owners(&authority);
	return sync_leader(&sync_->before, 0);
}

/* Returns whether some owner needed it. */
static bool
finish_resyncs(void)
{
	uint16_t claims[MEMBERS_MAX];
	uint32_t listed = 0;

	sync_owners(&authority);
	for (uint16_t i = 0; i < authority.committed.ring.count; i++)
		if (ring_owns(&sync_->before, 0, i) &&
		    !ring_is_synced(&sync_->before, 0, ring_rank(&sync_->before, 0, i)))
			claims[listed++] = claim_of(i, CLAIM_RESYNCED);
	return listed > 0 && claims_set(&sync_->claims, leader(), claims, listed) && next_table();
}

static void
restart(uint16_t position, bool is_clean)
{
	const uint16_t claim = claim_of(position, CLAIM_SILENT);
	struct member *member = member_of(position);
	struct peer_record record = member->record;

	if (is_clean) {
		claims_set(&sync_->claims, position, &claim, 1);
		assert_true(next_table());
	}
	record.boot++;
	members_set(&members, member, &record, now_ns);
	assert_true(next_table());
	member->named_epoch = authority.committed.ring.epoch;
	assert_true(finish_resyncs());
	assert_false(next_table());
}

static void
a_former_leader_stays_a_replica(void **state)
{
	(void)state;
	found(3);
	for (int i = 0; i < 4; i++) {
		const uint16_t former = leader(), next = owner(1);

		restart(former, false);
		assert_int_equal(leader(), next);
		assert_true(ring_in_sync_is_full(authority.committed.marks, 3));
	}
}

static void
no_table_has_a_pin_while_an_earlier_release_may_join(void **state)
{
	(void)state;
	found(3);
	const uint16_t first = leader();

	authority.levels.minimum = FEATURE_RELEASE_0_4;
	restart(first, true);
	assert_int_equal(leader(), first);
	for (uint16_t i = 0; i < 3; i++)
		assert_false(authority.committed.ring.members[i].is_pinned);
}

static void
a_rolling_restart_in_any_order_changes_the_leader_at_most_twice(void **state)
{
	for (uint16_t order = 0; order < 6; order++) {
		const uint16_t first = order / 2, second = (first + 1 + order % 2) % 3;
		const uint16_t victims[] = { first, second, 3 - first - second };
		uint32_t changes = 0;

		if (order > 0)
			teardown(state);
		found(3);
		for (int i = 0; i < 3; i++) {
			const uint16_t before = leader();

			restart(victims[i], true);
			changes += leader() != before;
		}
		assert_in_range(changes, 1, 2);
	}
}

static void
a_leader_that_stops_prefers_the_higher_level_to_the_newer_process(void **state)
{
	(void)state;
	found(3);
	const uint16_t newer = owner(1), upgraded = owner(2);

	restart(newer, true);
	member_of(upgraded)->record.feature_level = FEATURE_LATEST + 1;
	restart(leader(), true);
	assert_int_equal(leader(), upgraded);
}

static void
an_order_counts_only_for_a_replica_in_sync(void **state)
{
	(void)state;
	found(4);
	const uint16_t first = leader(), second = owner(1), third = owner(2), spare = 6 - first - second - third;

	sync_->heir = member_of(spare)->id;
	assert_false(next_table());
	sync_->heir = member_of(third)->id;
	assert_true(next_table());
	assert_true(leader() == third && ring_in_sync_is_full(authority.committed.marks, 3));
	assert_false(next_table());
	state_set(second, PEER_SUSPECTED);
	pass(150);
	sync_->heir = member_of(second)->id;
	assert_true(next_table());
	assert_int_equal(leader(), third);
}

static uint32_t
count_racks(void)
{
	const struct ring_member *all = authority.committed.ring.members;
	const uint32_t a = all[owner(0)].rack, b = all[owner(1)].rack, c = all[owner(2)].rack;

	return 1 + (b != a || b == 0) + ((c != a && c != b) || c == 0);
}

/* Heavy nodes take all three places by their scores. */
static void
nodes_that_join_leave_the_leader_and_the_racks(void **state)
{
	(void)state;
	found(5);
	const uint64_t id = member_of(leader())->id;
	struct peer_record record = member_of(leader())->record;

	record.rack = 1;
	members_set(&members, member_of(leader()), &record, now_ns);
	for (int i = 5; i < MEMBERS_MAX; i++) {
		record.id_len = (uint8_t)snprintf(record.id, sizeof record.id, "n%d", i + 1);
		record.rack = (uint32_t)(1 + i % 3);
		record.weight = UINT16_MAX;
		members_add(&members, &record, 0)->heard_ns = now_ns;
		assert_true(next_table());
		while (finish_resyncs())
			;
		assert_true(member_of(leader())->id == id && leader() == owner(0) && count_racks() == 3);
		assert_true(ring_in_sync_is_full(authority.committed.marks, 3));
	}
	assert_true(member_of(owner(1))->record.weight == UINT16_MAX);
	assert_true(member_of(owner(2))->record.weight == UINT16_MAX);
}

static void
a_drained_leader_hands_over_and_does_not_get_the_lead_back(void **state)
{
	(void)state;
	found(4);
	const uint16_t former = leader();

	state_set(former, PEER_LEAVING);
	assert_true(next_table());
	const uint16_t heir = leader();

	assert_true(heir != former && finish_resyncs());
	state_set(former, PEER_ALIVE);
	assert_true(next_table() && finish_resyncs());
	assert_int_equal(leader(), heir);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(a_former_leader_stays_a_replica, teardown),
		cmocka_unit_test_teardown(no_table_has_a_pin_while_an_earlier_release_may_join, teardown),
		cmocka_unit_test_teardown(a_rolling_restart_in_any_order_changes_the_leader_at_most_twice, teardown),
		cmocka_unit_test_teardown(a_leader_that_stops_prefers_the_higher_level_to_the_newer_process, teardown),
		cmocka_unit_test_teardown(an_order_counts_only_for_a_replica_in_sync, teardown),
		cmocka_unit_test_teardown(nodes_that_join_leave_the_leader_and_the_racks, teardown),
		cmocka_unit_test_teardown(a_drained_leader_hands_over_and_does_not_get_the_lead_back, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
