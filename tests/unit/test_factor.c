/* Unit tests of lib/cluster/factor: the number of copies in a cluster whose nodes have no setting. */
#include "tests/unit/gossip_rig.h"

#include "cluster/factor.h"
#include "seal/seal.h"

static void
found_cluster(int n, uint8_t feature_level, uint8_t replication)
{
	cluster_config_default(&common);
	common.members_max = 8;
	common.key_count = 1;
	common.dead_delay_ns = 2 * NS_PER_SEC;
	common.copies = true;
	common.feature_level = feature_level;
	common.replication = replication;
	count = n;
	begin();
}

/* Of this release, and without a setting. */
static void
restart(int node, struct cluster_memo memo)
{
	static uint64_t boot = 1000;

	common.feature_level = FEATURE_LATEST;
	common.replication = FACTOR_AUTO;
	common.memo = memo;
	if (nodes[node].self)
		cluster_deinit(&nodes[node]);
	start(node, ++boot);
	count = node < count ? count : node + 1;
}

static void
expect_factor(uint8_t factor)
{
	pass(4000);
	for (int i = 0; i < count; i++)
		if (!isolated[i]) {
			assert_true(cluster_is_named(&nodes[i]));
			assert_int_equal(cluster_topology(&nodes[i])->replication, factor);
		}
}

static void
a_new_cluster_has_as_many_copies_as_it_can_keep_up_to_three(void **)
{
	found_cluster(2, FEATURE_LATEST, FACTOR_AUTO);
	expect_factor(1);
	witness = 3;
	restart(2, (struct cluster_memo){});
	expect_factor(2);
	restart(3, (struct cluster_memo){});
	expect_factor(3);
	restart(4, (struct cluster_memo){});
	expect_factor(3);
	witness = 0;
}

static void
a_death_does_not_lower_it(void **)
{
	found_cluster(3, FEATURE_LATEST, FACTOR_AUTO);
	isolated[2] = true;
	expect_factor(3);
	assert_non_null(cluster_marks(&nodes[0]));
}

static void
a_drained_node_is_the_witness_of_the_other_two(void **)
{
	found_cluster(3, FEATURE_LATEST, FACTOR_AUTO);
	order(2, CLUSTER_DRAIN);
	expect_factor(2);
	assert_true(cluster_votes(&nodes[2]) && cluster_is_free(&nodes[2]));
	assert_int_equal(in_sync(0), 2 * SLOT_COUNT);
}

static void
an_inherited_cluster_keeps_its_factor(void **)
{
	for (uint8_t factor = 1; factor <= 2; factor++) {
		found_cluster(3, FEATURE_RELEASE_0_4, factor);
		for (int i = 0; i < count; i++) { /* the last one has lost its epoch file */
			const uint64_t floor = i < 2 ? cluster_epoch_floor(&nodes[i]) : 0;

			restart(i, (struct cluster_memo){ .floor = floor, .is_inherited = floor != 0 });
			expect_factor(factor);
		}
		for (int forgetful = 0; forgetful <= count; forgetful++) {
			for (int i = 0; i < count; i++)
				restart(i, i == forgetful ? (struct cluster_memo){} : cluster_memo(&nodes[i]));
			expect_factor(factor);
		}
		teardown(nullptr);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(a_new_cluster_has_as_many_copies_as_it_can_keep_up_to_three, teardown),
		cmocka_unit_test_teardown(a_death_does_not_lower_it, teardown),
		cmocka_unit_test_teardown(a_drained_node_is_the_witness_of_the_other_two, teardown),
		cmocka_unit_test(an_inherited_cluster_keeps_its_factor),
	};

	return seal_start() ? cmocka_run_group_tests(tests, nullptr, nullptr) : 1;
}
