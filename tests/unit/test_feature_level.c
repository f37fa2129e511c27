/* The feature level (proto/peer/feature.h): in a member's record, and of the cluster. */
#include "tests/unit/gossip_rig.h"

#include "seal/seal.h"

static void
restart(int node, uint8_t level)
{
	uint64_t boot = nodes[node].config.boot + 100;

	cluster_deinit(&nodes[node]);
	common.feature_level = level;
	start(node, boot);
	pass(3000);
}

static void
expect_level(uint8_t level)
{
	for (int i = 0; i < count; i++)
		assert_int_equal(cluster_feature_level(&nodes[i]), level);
}

static void
the_lowest_level_counts(void **state)
{
	(void)state;
	expect_level(FEATURE_LATEST);
	for (int i = 0; i < count; i++) {
		restart(i, FEATURE_LATEST + 1);
		expect_level(FEATURE_LATEST + (i == count - 1));
	}
	restart(1, FEATURE_NONE);
	expect_level(FEATURE_NONE);
}

static void
a_dead_member_counts_until_its_slots_have_moved(void **state)
{
	(void)state;
	restart(2, FEATURE_NONE);
	isolated[2] = true;
	for (int ms = 0; ms < 10000 && state_of(0, 2) != PEER_DEAD; ms++)
		pass(1);
	assert_int_equal(state_of(0, 2), PEER_DEAD);
	assert_int_equal(cluster_feature_level(&nodes[0]), FEATURE_NONE);
	pass(5000);
	assert_int_equal(cluster_feature_level(&nodes[0]), FEATURE_LATEST);
}

static void
a_level_that_an_older_node_has_dropped_is_fetched(void **state)
{
	(void)state;
	members_find(&nodes[0].members, nodes[1].self->id)->record.feature_level = FEATURE_NONE;
	assert_int_equal(cluster_feature_level(&nodes[0]), FEATURE_NONE);
	pass(400);
	expect_level(FEATURE_LATEST);
}

static void
an_owner_without_a_record_lowers_only_the_certain_level(void **state)
{
	(void)state;
	members_remove(&nodes[0].members, members_find(&nodes[0].members, nodes[1].self->id));
	assert_int_equal(cluster_feature_level(&nodes[0]), FEATURE_NONE);
	assert_int_equal(cluster_known_feature_level(&nodes[0]), FEATURE_LATEST);
	members_find(&nodes[0].members, nodes[2].self->id)->record.feature_level = FEATURE_DELEGATION;
	assert_int_equal(cluster_known_feature_level(&nodes[0]), FEATURE_DELEGATION);
}

static void
the_level_follows_the_disk(void **state)
{
	struct peer_record record = nodes[0].self->record, read;
	uint8_t bytes[300];

	(void)state;
	for (record.disk = 0; record.disk < 2; record.disk++) {
		struct writer out = writer_of(bytes, sizeof bytes);
		struct reader in = reader_of(bytes, sizeof bytes);

		peer_record_compose(&out, &record);
		assert_int_equal(out.at - bytes, peer_record_len(&record));
		assert_true(peer_record_parse(&in, &read) && read.feature_level == FEATURE_LATEST);
		assert_int_equal(read.lease_us, 100000);
		store_le16(bytes, load_le16(bytes) - 4); /* a level without its lease time */
		in = reader_of(bytes, sizeof bytes);
		assert_false(peer_record_parse(&in, &read));
		store_le16(bytes, load_le16(bytes) - 1); /* as release 72ea2e8 passes it on */
		in = reader_of(bytes, sizeof bytes);
		assert_true(peer_record_parse(&in, &read) && read.feature_level == FEATURE_NONE);
		assert_int_equal(read.disk, record.disk);
	}
}

/* --- the minimum ------------------------------------------------------------------------------ */

static void
found_with(uint8_t level)
{
	teardown(NULL);
	common.copies = true;
	common.feature_level = level;
	begin();
}

static void
expect_databases(bool available, uint8_t minimum)
{
	for (int i = 0; i < count; i++) {
		assert_int_equal(cluster_may_store(&nodes[i], FEATURE_DATABASES), available);
		assert_int_equal(nodes[i].authority.levels.minimum, minimum);
	}
}

static void
a_new_cluster_admits_older_nodes_until_it_uses_databases(void **state)
{
	(void)state;
	found_with(FEATURE_DATABASES);
	expect_databases(true, FEATURE_NONE);
	restart(1, FEATURE_DELEGATION);
	assert_int_equal(state_of(0, 1), PEER_ALIVE);
	expect_databases(false, FEATURE_NONE);
	restart(1, FEATURE_DATABASES);
	expect_databases(true, FEATURE_NONE);

	cluster_require_level(&nodes[2], FEATURE_DATABASES);
	pass(200);
	expect_databases(true, FEATURE_DATABASES);
	restart(1, FEATURE_DELEGATION);
	assert_int_not_equal(state_of(0, 1), PEER_ALIVE);
	assert_int_equal(cluster_topology(&nodes[1])->epoch, 0);
	restart(1, FEATURE_DATABASES);
	assert_int_equal(state_of(0, 1), PEER_ALIVE);
	expect_databases(true, FEATURE_DATABASES);
}

static void
an_upgraded_cluster_needs_the_setting(void **state)
{
	(void)state;
	found_with(FEATURE_DELEGATION);
	for (int i = 0; i < count; i++) {
		restart(i, FEATURE_DATABASES);
		expect_databases(false, FEATURE_NONE);
	}
	nodes[1].config.min_feature_level = FEATURE_DATABASES;
	pass(200);
	expect_databases(true, FEATURE_DATABASES);
	restart(1, FEATURE_DATABASES);
	expect_databases(true, FEATURE_DATABASES);
}

static void
the_setting_waits_for_the_last_upgrade(void **state)
{
	(void)state;
	found_with(FEATURE_DELEGATION);
	common.min_feature_level = FEATURE_DATABASES;
	for (int i = 0; i < count; i++) {
		expect_databases(false, FEATURE_NONE);
		restart(i, FEATURE_DATABASES);
		assert_int_equal(state_of(i, count - 1), PEER_ALIVE);
	}
	expect_databases(true, FEATURE_DATABASES);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_lowest_level_counts),
		TEST(a_dead_member_counts_until_its_slots_have_moved),
		TEST(a_level_that_an_older_node_has_dropped_is_fetched),
		TEST(an_owner_without_a_record_lowers_only_the_certain_level),
		TEST(the_level_follows_the_disk),
		TEST(a_new_cluster_admits_older_nodes_until_it_uses_databases),
		TEST(an_upgraded_cluster_needs_the_setting),
		TEST(the_setting_waits_for_the_last_upgrade),
	};

	assert_true(seal_start());
	aead_start();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
