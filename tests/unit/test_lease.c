/* Unit tests of lib/cluster/lease: which nodes may answer and until when, and leaders' claims about replicas. */
#include "tests/unit/gossip_rig.h"

#include "cluster/authority_state.h"
#include "seal/seal.h"

static int
setup_replicated(int n)
{
	cluster_config_default(&common);
	common.members_max = 8;
	common.key_count = 1;
	common.dead_delay_ns = 5 * NS_PER_SEC;
	common.copies = true;
	count = n;
	begin();
	return 0;
}

static int
setup_three(void **state)
{
	(void)state;
	return setup_replicated(3);
}

static int
setup_pair(void **state)
{
	(void)state;
	return setup_replicated(2);
}

static uint64_t
lease_packets(int node, uint64_t ms)
{
	uint64_t before = nodes[node].counters.packets_out;

	pass(ms);
	return nodes[node].counters.packets_out - before;
}

static void
leases_last_while_a_majority_is_there(void **state)
{
	(void)state;
	assert_int_equal(in_sync(0), 3 * SLOT_COUNT);
	for (int ms = 0; ms < 1000; ms++) {
		pass(1);
		for (int i = 0; i < count; i++)
			assert_true(has_lease(i) && cluster_is_named(&nodes[i]));
	}
	isolated[2] = true;
	pass(500);
	assert_true(has_lease(0) && has_lease(1));
	isolated[1] = true;
	pass(100);
	assert_false(has_lease(0));
	isolated[1] = isolated[2] = false;
	pass(200);
	assert_true(has_lease(0) && has_lease(1) && has_lease(2));
}

/* Requests are blocked until then. */
static void
a_dead_node_is_out_of_sync_after_a_fifth_of_a_second(void **state)
{
	uint64_t epoch = cluster_topology(&nodes[0])->epoch;
	int ms = 0;

	(void)state;
	for (int phase = 0; phase < 10; phase++) {
		isolated[2] = true;
		for (ms = 0; ms < 1000 && (in_sync(0) != 2 * SLOT_COUNT || in_sync(1) != 2 * SLOT_COUNT); ms++)
			pass(1);
		assert_in_range(ms, 130, 250);
		assert_int_equal(cluster_topology(&nodes[0])->epoch, epoch + 1);
		if (phase == 9)
			break;
		teardown(NULL);
		setup_replicated(3);
		pass((uint64_t)phase * 7);
		epoch = cluster_topology(&nodes[0])->epoch;
	}
}

/* So a new leader need not wait for its lease. */
static void
the_lease_of_a_dead_node_is_known_to_have_expired(void **state)
{
	struct now now = { 0 };
	int ms = 0;

	(void)state;
	pass(500);
	isolated[2] = true;
	for (; ms < 1000 && !cluster_lease_has_expired(&nodes[0], now, nodes[2].self->id); ms++) {
		pass(1);
		now.mono_ns = now_ns;
		assert_false(cluster_lease_has_expired(&nodes[0], now, nodes[1].self->id));
		assert_true(!has_lease(2) || !cluster_lease_has_expired(&nodes[0], now, nodes[2].self->id));
	}
	assert_in_range(ms, 160, 290);
	assert_int_equal(in_sync(0), 2 * SLOT_COUNT);
}

static void
report(int leader, int replica, uint8_t claim)
{
	struct cluster_report entry = { nodes[replica].self->id, nodes[replica].config.boot, claim,
		cluster_topology(&nodes[leader])->epoch, NULL };

	cluster_report(&nodes[leader], (struct now){ .mono_ns = now_ns }, &entry, 1);
	assert_true(cluster_deadline(&nodes[leader]) <= now_ns);
}

static void
leaders_decide_when_a_replica_is_in_sync(void **state)
{
	(void)state;
	isolated[2] = true;
	pass(300);
	isolated[2] = false;
	pass(1000);
	assert_int_equal(in_sync(0), 2 * SLOT_COUNT);
	report(0, 2, CLUSTER_RESYNCED);
	pass(700);
	assert_in_range(in_sync(0), 2 * SLOT_COUNT + 1000, 3 * SLOT_COUNT - 1000); /* in its own slots */
	report(1, 2, CLUSTER_RESYNCED);
	pass(700);
	assert_int_equal(in_sync(0), 3 * SLOT_COUNT);
	report(1, 0, CLUSTER_SILENT);
	pass(20);
	assert_in_range(in_sync(0), 2 * SLOT_COUNT + 1000, 3 * SLOT_COUNT - 1000);
}

/* Replication may still work under the former table, in which this node led other slots. */
static void
a_claim_counts_only_for_its_epoch_and_its_slots(void **state)
{
	static struct slot_set slots;
	struct cluster_report claim = { nodes[2].self->id, nodes[2].config.boot, CLUSTER_RESYNCED,
		cluster_topology(&nodes[0])->epoch, &slots };

	(void)state;
	isolated[2] = true;
	pass(300);
	isolated[2] = false;
	pass(1000);
	memset(&slots, 0xff, sizeof slots);
	cluster_report(&nodes[0], (struct now){ .mono_ns = now_ns }, &claim, 1);
	pass(700);
	assert_int_equal(in_sync(0), 2 * SLOT_COUNT);
	claim.epoch = cluster_topology(&nodes[0])->epoch;
	memset(&slots, 0, sizeof slots / 2);
	cluster_report(&nodes[0], (struct now){ .mono_ns = now_ns }, &claim, 1);
	pass(700);
	assert_int_equal(in_sync(0), 2 * SLOT_COUNT);
	memset(&slots, 0xff, sizeof slots);
	cluster_report(&nodes[0], (struct now){ .mono_ns = now_ns }, &claim, 1);
	pass(700);
	assert_true(in_sync(0) > 2 * SLOT_COUNT);
}

static void
a_node_without_data_is_removed(void **state)
{
	const uint16_t self = ring_find_id(cluster_topology(&nodes[1]), nodes[1].self->id);

	(void)state;
	report(1, 1, CLUSTER_NO_DATA);
	assert_int_equal(claims_find(&nodes[1].authority.config.sync->claims, self, self), CLAIM_NO_DATA);
	pass(20);
	assert_int_equal(in_sync(0), 2 * SLOT_COUNT);
	assert_int_equal(nodes[0].counters.malformed + nodes[2].counters.malformed, 0);
}

static void
slots_that_were_declared_empty_are_reported_once(void **state)
{
	static struct slot_set slots;

	(void)state;
	cluster_take_emptied(&nodes[0], &slots); /* the first table of a cluster declares all of them empty */
	assert_int_equal(slot_set_count(&slots), SLOT_COUNT);
	cluster_take_emptied(&nodes[0], &slots);
	assert_false(slot_set_any(&slots));
}

static void
a_node_that_stops_hands_over_at_once(void **state)
{
	(void)state;
	report(1, 1, CLUSTER_SILENT);
	pass(20);
	assert_int_equal(in_sync(0), 2 * SLOT_COUNT);
	assert_int_equal(in_sync(1), 2 * SLOT_COUNT);
	/* It keeps its slots, so a restart moves nothing. */
	assert_true(ring_is_owner(cluster_topology(&nodes[0]), nodes[1].self->id));
}

static void
a_restarted_node_gets_no_lease_before_the_table_names_it(void **state)
{
	uint64_t epoch = cluster_topology(&nodes[0])->epoch;

	(void)state;
	cluster_deinit(&nodes[2]);
	start(2, 999);
	for (int ms = 0; ms < 3000; ms++) {
		pass(1);
		assert_true(!has_lease(2) || cluster_is_named(&nodes[2]));
		if (!cluster_is_named(&nodes[2]) && cluster_topology(&nodes[2])->epoch)
			assert_int_equal(nodes[2].lease.until_ns, 0);
	}
	assert_true(has_lease(2) && cluster_topology(&nodes[2])->epoch > epoch);
	assert_int_equal(nodes[0].authority.committed.boots[ring_find_id(cluster_topology(&nodes[0]),
	    nodes[2].self->id)], 999);
	assert_int_equal(in_sync(0), 2 * SLOT_COUNT);
}

static void
a_node_that_voted_for_a_newer_table_grants_no_lease(void **state)
{
	(void)state;
	for (int i = 1; i < count; i++) {
		nodes[i].authority.known = cluster_topology(&nodes[i])->epoch + 1;
		nodes[i].authority.accepted_ns = now_ns;
	}
	pass(110);
	for (int i = 0; i < count; i++)
		assert_false(has_lease(i));
	pass(2500); /* the proposal failed, so another epoch is decided */
	for (int i = 0; i < count; i++)
		assert_true(has_lease(i));
}

static void
restart_with(int node, uint64_t lease_ms, uint8_t level)
{
	cluster_deinit(&nodes[node]);
	common.lease_ns = lease_ms * NS_PER_MS;
	common.feature_level = level;
	start(node, now_ns);
	pass(3000);
}

static void
new_leaders_wait_for_the_longest_lease_time(void **state)
{
	(void)state;
	restart_with(2, 300, FEATURE_LATEST);
	for (int i = 0; i < count; i++)
		assert_true(has_lease(i) && cluster_lease_wait_ns(&nodes[i]) == 480 * NS_PER_MS);
	restart_with(2, 50, FEATURE_LATEST);
	for (int i = 0; i < count; i++)
		assert_true(has_lease(i) && cluster_lease_wait_ns(&nodes[i]) == 160 * NS_PER_MS);
	nodes[0].authority.committed.boots[ring_find_id(cluster_topology(&nodes[0]), nodes[1].self->id)]++;
	lease_times_update(&nodes[0]); /* a process that it has never heard of may have any */
	assert_int_equal(cluster_lease_wait_ns(&nodes[0]), 800 * NS_PER_MS);
}

static void
of_two_nodes_each_keeps_its_lease_alone(void **state)
{
	(void)state;
	assert_null(cluster_marks(&nodes[0]));
	assert_in_range(lease_packets(0, 1000), 10, 40 + 2 * 8); /* heartbeats, and leases both ways */
	isolated[1] = true;
	for (int ms = 0; ms < 8000; ms++) {
		pass(1);
		assert_true(has_lease(0));
	}
}

static void
begin_with_one_copy(int n)
{
	teardown(NULL);
	common.members_max = 2 * MANY;
	common.replication = 1;
	count = n;
	begin();
	assert_null(cluster_marks(&nodes[0]));
	assert_true(cluster_needs_lease(&nodes[0]));
}

/* Half of the nodes suffice, because the others are no majority. */
static void
with_one_copy_a_lease_ends_when_the_others_could_be_a_majority(void **state)
{
	(void)state;
	for (int n = 3; n <= MANY; n += n < 5 ? 1 : MANY - 5) {
		int last = n - 1;

		begin_with_one_copy(n);
		for (; last >= (n + 1) / 2; last--)
			isolated[last] = true;
		pass(1000);
		assert_true(has_lease(0));
		isolated[last] = true;
		pass(300);
		assert_true(has_lease(0)); /* a short stall */
		pass(200);
		assert_false(has_lease(0));
	}
}

static void
with_one_copy_a_restarted_node_outlasts_the_lease_of_its_former_process(void **state)
{
	(void)state;
	begin_with_one_copy(3);
	assert_int_equal(cluster_takeover_wait_ns(&nodes[2]), 0);
	cluster_deinit(&nodes[2]);
	start(2, 999);
	pass(2000);
	assert_true(cluster_is_named(&nodes[2]));
	assert_true(cluster_takeover_wait_ns(&nodes[2]) >= lease_length_ns(&nodes[2]) * 3 / 2);
}

static void
an_earlier_release_grants_no_lease_for_one_copy_so_none_is_needed(void **state)
{
	(void)state;
	common.min_feature_level = FEATURE_RELEASE_0_4;
	begin_with_one_copy(3);
	cluster_deinit(&nodes[2]);
	common.feature_level = FEATURE_RELEASE_0_4;
	start(2, 999);
	pass(2000);
	assert_false(cluster_needs_lease(&nodes[0]) || cluster_needs_lease(&nodes[2]));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup_three, teardown)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(leases_last_while_a_majority_is_there),
		TEST(a_dead_node_is_out_of_sync_after_a_fifth_of_a_second),
		TEST(the_lease_of_a_dead_node_is_known_to_have_expired),
		TEST(leaders_decide_when_a_replica_is_in_sync),
		TEST(a_claim_counts_only_for_its_epoch_and_its_slots),
		TEST(a_node_without_data_is_removed),
		TEST(slots_that_were_declared_empty_are_reported_once),
		TEST(a_node_that_stops_hands_over_at_once),
		TEST(a_restarted_node_gets_no_lease_before_the_table_names_it),
		TEST(a_node_that_voted_for_a_newer_table_grants_no_lease),
		TEST(new_leaders_wait_for_the_longest_lease_time),
		TEST(with_one_copy_a_lease_ends_when_the_others_could_be_a_majority),
		TEST(with_one_copy_a_restarted_node_outlasts_the_lease_of_its_former_process),
		TEST(an_earlier_release_grants_no_lease_for_one_copy_so_none_is_needed),
		cmocka_unit_test_setup_teardown(of_two_nodes_each_keeps_its_lease_alone, setup_pair, teardown),
	};

	return seal_start() ? cmocka_run_group_tests(tests, NULL, NULL) : 1;
}
