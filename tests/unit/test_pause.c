/* Unit tests of lib/cluster/pause: time in which a node was stopped does not count towards its timeouts. */
#include "tests/unit/gossip_rig.h"

#include "cluster/authority_state.h"

/* No node runs meanwhile, as when the host of their virtual machines freezes. */
static void
pause_all(uint64_t ms)
{
	now_ns += ms * NS_PER_MS;
}

static void
kill_third(void)
{
	isolated[2] = true;
	for (int ms = 0; ms < 5000 && (state_of(0, 2) != PEER_DEAD || state_of(1, 2) != PEER_DEAD); ms++)
		pass(1);
	assert_int_equal(state_of(0, 2), PEER_DEAD);
}

static bool
third_owns_slots(void)
{
	return ring_is_owner(cluster_topology(&nodes[0]), nodes[2].self->id);
}

static void
a_pause_does_not_count_towards_dead_delay(void **state)
{
	(void)state;
	for (int i = 0; i < count; i++)
		nodes[i].authority.config.dead_delay_ns = 5 * NS_PER_SEC;
	kill_third();
	pass(1000);
	pause_all(60000);
	pass(3500);
	assert_true(third_owns_slots());
	pass(2000); /* the second before the stop has counted */
	assert_false(third_owns_slots());
}

static void
a_pause_does_not_count_as_listening_for_a_cluster(void **state)
{
	(void)state;
	teardown(NULL);
	for (int i = 0; i < count; i++)
		start(i, 200u + (uint32_t)i);
	pass(10);
	pause_all(60000);
	pass(common.found_delay_ns / NS_PER_MS - 100);
	assert_int_equal(cluster_topology(&nodes[0])->epoch, 0);
	pass(2000);
	assert_true(cluster_topology(&nodes[0])->epoch > 0);
}

static void
a_pause_does_not_cut_leaving_short(void **state)
{
	(void)state;
	order(2, CLUSTER_LEAVE);
	pass(10);
	pause_all(60000);
	for (int ms = 0; ms < 3000 && nodes[2].standing != PEER_LEFT; ms++)
		pass(1);
	assert_int_equal(nodes[2].standing, PEER_LEFT);
	assert_true(cluster_is_free(&nodes[2]));
}

static void
a_pause_does_not_count_as_silence_of_other_nodes(void **state)
{
	const struct member *second = members_find(&nodes[0].members, nodes[1].self->id);

	(void)state;
	isolated[1] = true;
	pause_all(60000);
	pass(1);
	assert_true(now_ns - second->heard_ns > 60 * NS_PER_SEC);
	assert_true(now_ns - member_silent_since_ns(second) <= 2 * common.heartbeat_ns);
	isolated[1] = false;
	pass(100);
	assert_int_equal(member_silent_since_ns(second), second->heard_ns);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_pause_does_not_count_towards_dead_delay, setup, teardown),
		cmocka_unit_test_setup_teardown(a_pause_does_not_count_as_listening_for_a_cluster, setup, teardown),
		cmocka_unit_test_setup_teardown(a_pause_does_not_cut_leaving_short, setup, teardown),
		cmocka_unit_test_setup_teardown(a_pause_does_not_count_as_silence_of_other_nodes, setup, teardown),
	};

	return cmocka_run_group_tests_name("pause", tests, NULL, NULL);
}
