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
found_with(uint8_t level, uint8_t setting)
{
	teardown(NULL);
	common.copies = true;
	common.replication = 1;
	common.feature_level = level;
	common.min_feature_level = setting;
	begin();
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
	found_with(FEATURE_LATEST, FEATURE_FLOOR);
	expect_level(FEATURE_LATEST);
	for (int i = 0; i < count; i++) {
		restart(i, FEATURE_LATEST + 1);
		expect_level(FEATURE_LATEST + (i == count - 1));
	}
	restart(1, FEATURE_FLOOR);
	expect_level(FEATURE_FLOOR);
}

static void
a_dead_member_counts_until_its_slots_have_moved(void **state)
{
	(void)state;
	found_with(FEATURE_LATEST, FEATURE_FLOOR);
	restart(2, FEATURE_FLOOR);
	isolated[2] = true;
	for (int ms = 0; ms < 10000 && state_of(0, 2) != PEER_DEAD; ms++)
		pass(1);
	assert_int_equal(state_of(0, 2), PEER_DEAD);
	assert_int_equal(cluster_feature_level(&nodes[0]), FEATURE_FLOOR);
	pass(5000);
	assert_int_equal(cluster_feature_level(&nodes[0]), FEATURE_LATEST);
}

static void
an_owner_without_a_record_lowers_only_the_certain_level(void **state)
{
	(void)state;
	members_remove(&nodes[0].members, members_find(&nodes[0].members, nodes[1].self->id));
	assert_int_equal(cluster_feature_level(&nodes[0]), FEATURE_NONE);
	assert_int_equal(cluster_known_feature_level(&nodes[0]), FEATURE_LATEST);
	members_find(&nodes[0].members, nodes[2].self->id)->record.feature_level = FEATURE_FLOOR;
	assert_int_equal(cluster_known_feature_level(&nodes[0]), FEATURE_FLOOR);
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
expect_minimum(uint8_t minimum)
{
	for (int i = 0; i < count; i++)
		assert_int_equal(nodes[i].authority.levels.minimum, minimum);
}

static void
the_minimum_rises_with_the_last_upgrade_unless_the_setting_holds_it(void **state)
{
	static const uint8_t settings[] = { FEATURE_LATEST, FEATURE_FLOOR, FEATURE_NONE };

	(void)state;
	for (size_t k = 0; k < sizeof settings; k++) {
		const bool is_held = settings[k] != FEATURE_LATEST;

		found_with(FEATURE_FLOOR, FEATURE_NONE);
		common.min_feature_level = settings[k];
		for (int i = 0; i < count; i++) {
			expect_minimum(i == 0 ? FEATURE_NONE : FEATURE_FLOOR);
			restart(i, FEATURE_LATEST);
			assert_true(nodes[i].has_floor && state_of(i, count - 1) == PEER_ALIVE);
		}
		expect_minimum(is_held ? FEATURE_FLOOR : FEATURE_LATEST);
		restart(1, FEATURE_FLOOR);
		assert_int_equal(state_of(0, 1) == PEER_ALIVE, is_held);
	}
}

static void
a_stray_node_below_the_floor_ends_no_member(void **state)
{
	(void)state;
	found_with(FEATURE_LATEST, FEATURE_NONE);
	expect_minimum(FEATURE_FLOOR);
	restart(1, FEATURE_FLOOR - 1);
	assert_false(nodes[0].refused || nodes[2].refused || state_of(0, 1) == PEER_ALIVE);
	assert_int_equal(cluster_topology(&nodes[1])->epoch, 0);
}

/* It may be a restarted member, which the others have not found yet. */
static void
a_cluster_of_one_keeps_the_floor(void **state)
{
	struct cluster_config config = nodes[0].config;

	teardown(state);
	count = 1;
	config.seed_count = 0;
	config.copies = true;
	assert_true(cluster_init(&nodes[0], &config, (struct now){ .mono_ns = now_ns }, 1));
	pass(3000);
	assert_true(cluster_topology(&nodes[0])->epoch != 0 && nodes[0].has_floor);
	expect_minimum(FEATURE_FLOOR);
}

static void
levels_beyond_the_header_spread_and_shut_out_lower_ones(void **state)
{
	static const uint8_t levels[] = { FEATURE_RELEASE_0_4, PEER_HEADER_LEVEL_MAX, PEER_HEADER_LEVEL_MAX + 1, 255 };

	(void)state;
	for (size_t k = 0; k < sizeof levels; k++) {
		found_with(levels[k], levels[k]);
		restart(1, levels[k] - 1);
		assert_int_not_equal(state_of(0, 1), PEER_ALIVE);
		restart(1, levels[k]);
		assert_int_equal(state_of(0, 1), PEER_ALIVE);
		assert_int_equal(cluster_topology(&nodes[1])->epoch, cluster_topology(&nodes[0])->epoch);
		expect_minimum(levels[k]);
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
	common.min_feature_level = 30;
	for (int i = 0; i < count; i++) {
		common.disk = (uint64_t)(count - i);
		start(i, 500 + common.disk);
	}
	for (int ms = 0; ms < 3000; ms++, pass(1))
		if (cluster_has_unsaved_votes(&nodes[ms % count]))
			save_votes(ms % count);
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
		TEST(an_owner_without_a_record_lowers_only_the_certain_level),
		TEST(the_level_follows_the_disk),
		TEST(the_minimum_rises_with_the_last_upgrade_unless_the_setting_holds_it),
		TEST(a_stray_node_below_the_floor_ends_no_member),
		TEST(a_cluster_of_one_keeps_the_floor),
		TEST(levels_beyond_the_header_spread_and_shut_out_lower_ones),
		TEST(a_full_packet_has_the_highest_levels_that_fit),
		TEST(the_disk_keeps_whole_levels),
	};

	assert_true(seal_start());
	aead_start();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
