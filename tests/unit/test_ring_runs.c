/* Unit tests of lib/ring/runs.c: version 2 of the table, and the stages between the versions. */
#include "tests/support/long.h"
#include "tests/unit/ring_rig.h"

#include "ring/slot.h"

static struct ring_snapshot one, other;

static bool
has_same_owners(const struct ring_table *table, uint16_t a, uint16_t b)
{
	for (unsigned n = 0; n < table->owner_count; n++)
		if (ring_owner(table, a, n) != ring_owner(table, b, n))
			return false;
	return true;
}

static uint32_t
count_ranges(const struct ring_table *table)
{
	uint32_t count = 1;

	for (uint32_t slot = 1; slot < SLOT_COUNT; slot++)
		count += !has_same_owners(table, slot, slot - 1);
	return count;
}

static void
build_stage(struct ring_snapshot *snapshot, uint8_t stage)
{
	snapshot->topology.stage = stage;
	ring_rig_build(snapshot);
}

static void
draw_topology(struct prng *prng, struct ring_topology *topology)
{
	uint16_t count = (uint16_t)(1 + prng_below(prng, 16));
	uint64_t racks = prng_below(prng, 3) ? 1 + prng_below(prng, 7) : 0;
	uint64_t heaviest = (const uint64_t[]){ 1, 4, 1000, 65535 }[prng_below(prng, 4)];

	memset(topology, 0, sizeof *topology);
	topology->replication = (uint8_t)(1 + prng_below(prng, RING_OWNERS_MAX));
	for (uint16_t i = 0; i < count; i++) {
		struct ring_member member = { .id = prng_next(prng), .index = i, .state = RING_ALIVE,
			.weight = (uint16_t)(1 + prng_below(prng, heaviest)),
			.rack = racks && prng_below(prng, 20) ? (uint32_t)(1 + prng_below(prng, racks)) : 0 };

		assert_true(ring_topology_add(topology, &member));
	}
}

/* With RING_SEED set, the random tests take that seed and run 50 times as long. */
static uint32_t
begin_random(struct prng *prng, uint32_t rounds)
{
	const char *given = getenv("RING_SEED");

	prng->state = given ? strtoull(given, NULL, 0) : 1;
	return given ? 50 * rounds : rounds;
}

static void
up_to_16_members_have_at_most_1024_ranges(void **state)
{
	struct prng prng;
	uint32_t most = 0;

	(void)state;
	for (uint32_t rounds = begin_random(&prng, 100); rounds > 0; rounds--) {
		uint32_t ranges;

		draw_topology(&prng, &one.topology);
		build_stage(&one, RING_STAGE_LAST);
		ring_rig_check(&one);
		ranges = count_ranges(&one.table);
		most = ranges > most ? ranges : most;
	}
	print_message("at most %u ranges\n", most);
	assert_in_range(most, 1, 1024);
}

static void
equal_members_own_and_lead_equal_shares(void **state)
{
	uint32_t slots[16], firsts[16];

	(void)state;
	for (uint16_t count = 2; count <= 16; count++)
		for (unsigned replication = 1; replication <= RING_OWNERS_MAX; replication++) {
			ring_rig_named(&one.topology, "n", count, replication);
			build_stage(&one, RING_STAGE_LAST);
			ring_shares(&one.table, slots, firsts);
			for (uint16_t i = 0; i < count; i++) {
				uint32_t fair = SLOT_COUNT * one.table.owner_count / count, first = SLOT_COUNT / count;

				assert_in_range(slots[i], fair - count, fair + 1);
				assert_in_range(firsts[i], first * 98 / 100, first * 102 / 100);
			}
		}
}

/* The largest number of slots that one worker of any member leads, in thousandths of its member's mean. */
static uint32_t
busiest_worker(const struct ring_table *table, uint32_t worker_count)
{
	uint32_t led[16][WORKER_MAX] = { { 0 } }, firsts[16], most = 0;

	ring_shares(table, NULL, firsts);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		uint16_t owner = ring_executor(table, slot);
		uint32_t load = ++led[owner][slot_worker(slot, worker_count)] * worker_count * 1000 / firsts[owner];

		most = load > most ? load : most;
	}
	return most;
}

static void
workers_share_at_least_as_evenly_as_in_version_1(void **state)
{
	static const uint16_t counts[] = { 3, 5, 8, 16 };

	(void)state;
	for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++) {
		ring_rig_named(&one.topology, "n", counts[i], 3);
		other.topology = one.topology;
		build_stage(&one, 0);
		build_stage(&other, RING_STAGE_LAST);
		for (uint32_t workers = 1; workers <= WORKER_MAX; workers++)
			assert_in_range(busiest_worker(&other.table, workers), 1000,
			    busiest_worker(&one.table, workers));
	}
}

static void
a_join_moves_little_more_than_it_must(void **state)
{
	(void)state;
	for (uint16_t count = 3; count < 16; count++) {
		ring_rig_named(&one.topology, "n", count, 3);
		ring_rig_named(&other.topology, "n", (uint16_t)(count + 1), 3);
		build_stage(&one, RING_STAGE_LAST);
		build_stage(&other, RING_STAGE_LAST);
		assert_in_range(ring_moved(&one, &other).copies, 1, 3 * SLOT_COUNT / (count + 1) * 13 / 10);
	}
}

static void
expect_one_new_owner_at_most(const struct ring_table *before, const struct ring_table *after)
{
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		unsigned new_owners = 0;

		for (unsigned n = 0; n < after->owner_count; n++)
			new_owners += !ring_owns(before, slot, ring_owner(after, slot, n));
		if (new_owners > 1)
			fail_msg("slot %u gets %u new owners", slot, new_owners);
	}
}

static void
each_stage_replaces_one_owner_and_keeps_the_racks(void **state)
{
	struct prng prng;

	(void)state;
	for (uint32_t rounds = begin_random(&prng, short_or_long(3, 10)); rounds > 0; rounds--) {
		draw_topology(&prng, &one.topology);
		build_stage(&one, 0);
		for (unsigned stage = 1; stage <= RING_STAGE_LAST; stage++) {
			other = one;
			build_stage(&one, stage);
			ring_rig_check_slots(&one);
			expect_one_new_owner_at_most(&other.table, &one.table);
			assert_true(one.table.digest != other.table.digest);
			if (stage >= RING_MOVE_PARTS + (unsigned)one.table.owner_count)
				assert_true(ring_table_digest(&one.table) == ring_table_digest(&other.table));
		}
	}
}

/* Nodes of different releases must compute the same stages. Version 1 and 2 themselves are in ring.json. */
static void
the_stages_do_not_change(void **state)
{
	uint64_t sum = 0;

	(void)state;
	ring_rig_named(&one.topology, "n", 9, 3);
	for (uint16_t i = 0; i < 9; i++)
		one.topology.members[i].rack = i % 5;
	for (unsigned stage = 1; stage < RING_STAGE_LAST; stage++) {
		build_stage(&one, stage);
		sum += ring_table_digest(&one.table) ^ one.table.digest;
	}
	assert_int_equal(sum, 0xb78ddccce1dd17b4ull);
	one.topology.stage = RING_STAGE_LAST + 1;
	assert_int_equal(ring_topology_check(&one.topology), RING_BAD_STAGE);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(up_to_16_members_have_at_most_1024_ranges),
		cmocka_unit_test(equal_members_own_and_lead_equal_shares),
		cmocka_unit_test(workers_share_at_least_as_evenly_as_in_version_1),
		cmocka_unit_test(a_join_moves_little_more_than_it_must),
		cmocka_unit_test(each_stage_replaces_one_owner_and_keeps_the_racks),
		cmocka_unit_test(the_stages_do_not_change),
	};

	return cmocka_run_group_tests_name("ring_runs", tests, NULL, NULL);
}
