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
abilities_that_an_older_node_has_dropped_are_fetched(void **state)
{
	struct peer_record *record = &members_find(&nodes[0].members, nodes[1].self->id)->record;

	(void)state;
	nodes[1].self->record.abilities |= 1 << 20;
	record->abilities &= PEER_FIRST_ABILITIES;
	pass(400);
	assert_int_equal(record->abilities, nodes[1].self->record.abilities);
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
	record.abilities |= 1u << 31;
	for (record.disk = 0; record.disk < 2; record.disk++) {
		struct writer out = writer_of(bytes, sizeof bytes);
		struct reader in = reader_of(bytes, sizeof bytes);

		peer_record_compose(&out, &record);
		assert_int_equal(out.at - bytes, peer_record_len(&record));
		assert_true(peer_record_parse(&in, &read) && read.feature_level == FEATURE_LATEST);
		assert_int_equal(read.lease_us, 100000);
		assert_int_equal(read.abilities, record.abilities);
		store_le16(bytes, load_le16(bytes) - 8); /* as release b9634ef2 passes it on */
		in = reader_of(bytes, sizeof bytes);
		assert_true(peer_record_parse(&in, &read) && read.feature_level == FEATURE_LATEST);
		assert_int_equal(read.abilities, record.abilities & PEER_FIRST_ABILITIES);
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

static void
a_founder_of_the_last_release_allows_no_newer_data(void **state)
{
	(void)state;
	found_with(FEATURE_RELEASE_0_3);
	for (int i = 0; i < count; i++)
		restart(i, FEATURE_RELEASE_0_4);
	expect_level(FEATURE_RELEASE_0_4);
	for (int i = 0; i < count; i++) {
		assert_true(cluster_may_store(&nodes[i], FEATURE_RELEASE_0_3));
		assert_false(cluster_may_store(&nodes[i], FEATURE_RELEASE_0_4));
	}
}

static void
levels_beyond_the_header_spread_and_shut_out_lower_ones(void **state)
{
	static const uint8_t levels[] = { FEATURE_RELEASE_0_4, PEER_HEADER_LEVEL_MAX, PEER_HEADER_LEVEL_MAX + 1, 255 };

	(void)state;
	for (size_t k = 0; k < sizeof levels; k++) {
		found_with(levels[k]);
		for (int i = 0; i < count; i++)
			assert_true(cluster_may_store(&nodes[i], levels[k]));
		cluster_require_level(&nodes[2], levels[k]);
		pass(200);
		restart(1, levels[k] - 1);
		assert_int_not_equal(state_of(0, 1), PEER_ALIVE);
		restart(1, levels[k]);
		assert_int_equal(state_of(0, 1), PEER_ALIVE);
		assert_int_equal(cluster_topology(&nodes[1])->epoch, cluster_topology(&nodes[0])->epoch);
		expect_databases(true, levels[k]);
		assert_int_equal(nodes[0].counters.unknown_sections, 0);
	}
}

static void
a_full_packet_has_the_highest_levels_that_fit(void **state)
{
	const struct peer_header sent = { .history.is_known = true, .levels = { 40, 30, 20 }, .sender = 1,
		.state = PEER_ALIVE };
	const struct peer_levels capped = { 13, 13, 9 };
	uint8_t bytes[PEER_HEADER_LEN + PEER_HISTORY_LEN + 7];

	(void)state;
	for (uint32_t lacking = 0; lacking < 2; lacking++) {
		struct writer out = writer_of(bytes, sizeof bytes - lacking);
		struct peer_header read;
		struct reader in;

		peer_header_compose(&out, &sent);
		peer_levels_compose(&out, &sent.levels);
		in = reader_of(bytes, (size_t)(out.at - bytes));
		assert_true(!out.failed && peer_header_parse(&in, &read));
		assert_memory_equal(&read.levels, lacking ? &capped : &sent.levels, sizeof capped);
	}
}

static struct view
save_votes(int node)
{
	static uint8_t bytes[CLUSTER_VOTES_LEN_MAX];
	struct writer out = writer_of(bytes, sizeof bytes);
	const struct cluster_event saved = { .kind = CLUSTER_SAVED, .id = cluster_votes_compose(&nodes[node], &out) };

	cluster_step(&nodes[node], (struct now){ .mono_ns = now_ns }, &saved, &actions);
	deliver(node, &actions);
	return view_of(bytes, (uint32_t)(out.at - bytes));
}

static void
the_disk_keeps_whole_levels(void **state)
{
	struct view votes;

	teardown(state);
	common.copies = true;
	common.feature_level = 40;
	for (int i = 0; i < count; i++) {
		common.disk = (uint64_t)(count - i);
		start(i, 500 + common.disk);
	}
	for (int ms = 0; ms < 3000; ms++, pass(1))
		if (cluster_has_unsaved_votes(&nodes[ms % count]))
			save_votes(ms % count);
	cluster_require_level(&nodes[2], 30);
	votes = save_votes(2);
	cluster_deinit(&nodes[2]);
	start(2, 600);
	assert_true(cluster_votes_restore(&nodes[2], votes));
	assert_int_equal(nodes[2].authority.levels.minimum, 30);
	assert_int_equal(nodes[2].authority.levels.founder, 40);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_lowest_level_counts),
		TEST(a_dead_member_counts_until_its_slots_have_moved),
		TEST(a_level_that_an_older_node_has_dropped_is_fetched),
		TEST(abilities_that_an_older_node_has_dropped_are_fetched),
		TEST(an_owner_without_a_record_lowers_only_the_certain_level),
		TEST(the_level_follows_the_disk),
		TEST(a_new_cluster_admits_older_nodes_until_it_uses_databases),
		TEST(an_upgraded_cluster_needs_the_setting),
		TEST(the_setting_waits_for_the_last_upgrade),
		TEST(a_founder_of_the_last_release_allows_no_newer_data),
		TEST(levels_beyond_the_header_spread_and_shut_out_lower_ones),
		TEST(a_full_packet_has_the_highest_levels_that_fit),
		TEST(the_disk_keeps_whole_levels),
	};

	assert_true(seal_start());
	aead_start();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
