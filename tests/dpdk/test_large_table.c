/* One writer's table for billions of keys: its size, and positions of more than 32 bits. */
#include "tests/conformance/store.h"

#include "base/prng.h"
#include "proto/walk.h"
#include "store/shard.h"

#define KEYS_PROMISED 4000000000ull

static struct store_config
one_writer(uint64_t gib)
{
	return (struct store_config){ .shard_count = 2, .one_writer = true, .memory_bytes = gib << 30,
		.expected_item_size = 256, .grows = true };
}

/* The smallest item takes 32 bytes. */
static void
a_table_starts_small_and_may_grow_for_a_full_budget(void **state)
{
	(void)state;
	for (uint64_t gib = 8; gib <= 3200; gib = gib == 8 ? 200 / 8 : gib * 2) {
		const struct store_config config = one_writer(gib);
		const struct sizing size = sizing_of(&config);
		const uint64_t fitting = config.memory_bytes / (32 + 16);

		assert_in_range(size.bytes, 1, 65 << 20);
		assert_true(sizing_items(size.buckets_max, SIZING_LOAD_MAX_PERCENT) >=
		    (fitting < KEYS_PROMISED ? fitting : KEYS_PROMISED));
		assert_true(size.buckets_total >= 3ull * size.buckets_max);
		assert_true(size.positions_total < 1ull << KEYMAP_POSITION_BITS);
		assert_int_equal(store_table_bytes(&config), 0);
	}
}

static void
a_shard_among_several_fits_a_cursor(void **state)
{
	struct store_config config = one_writer(200);

	(void)state;
	config.one_writer = false;
	assert_true(sizing_of(&config).positions_total <= 1 << WALK_POSITION_BITS);
}

static uint32_t
count_keys(struct shard *shard, struct now now, uint64_t *highest)
{
	uint32_t count = 0, steps = UINT32_MAX;

	for (uint64_t position = 0; shard_walk(shard, &now, &position, &steps); count++)
		*highest = position - 1;
	return count;
}

/* Only the pages that these keys touch are resident. */
static void
keys_at_high_positions_are_listed_expired_and_evicted(void **state)
{
	enum { KEYS = 3000 };
	struct store_config config = one_writer(200);
	struct now now = at_ms(0);
	struct shard_stats stats;
	uint64_t highest = 0;

	(void)state;
#ifdef __SANITIZE_ADDRESS__
	skip(); /* the sanitizer would touch an eighth of the reserved addresses */
#endif
	config.shard_count = 1;
	config.items_max = KEYS_PROMISED;
	struct store *store = new_store(config);
	struct shard *shard = store_shard(store, 0);

	assert_true(shard->items_limit >= KEYS_PROMISED);
	fill(store, now, "lasting", KEYS, 10, 0);
	fill(store, now, "brief", KEYS, 10, now.wall_ms + 1000);
	assert_int_equal(count_keys(shard, now, &highest), 2 * KEYS);
	assert_true(highest > UINT32_MAX);
	now = at_ms(5000);
	assert_int_equal(evict_expired(shard, &now, UINT32_MAX), KEYS);
	for (const uint32_t rounds = shard->queue_rounds; shard->queue_rounds < rounds + 2;)
		evict_sweep_queue(shard);
	assert_int_equal(shard->queue.small.count, KEYS);
	assert_int_equal(count_keys(shard, now, &highest), KEYS);
	while (shard_evict(shard, &now, SHARD_EVICT_MAX) > 0)
		;
	store_stats(store, &stats);
	assert_true(stats.evictions == KEYS && stats.items == 0);
	store_destroy(store);
}

static void
a_bitmap_skips_any_distance(void **state)
{
	enum { BITS = 200 };
	const uint64_t end = 1ull << 33;
	uint64_t set[BITS], at = 0;
	struct prng prng = { 3 };
	struct taken taken;
	struct error error;

	(void)state;
	assert_int_equal(taken_init(&taken, end, &error), STATUS_OK);
	for (uint32_t i = 0; i < BITS; i++) {
		set[i] = at += 1 + prng_below(&prng, 1ull << prng_below(&prng, 28));
		taken_add(&taken, at);
	}
	for (uint32_t i = 0; i < BITS; i++) {
		assert_int_equal(taken_next(&taken, 0), set[0]);
		assert_int_equal(taken_next(&taken, set[i] + 1), i + 1 < BITS ? set[i + 1] : end);
	}
	taken_add(&taken, end - 1);
	for (uint32_t i = 0; i < BITS; i++) {
		taken_remove(&taken, set[i]);
		assert_int_equal(taken_next(&taken, 0), i + 1 < BITS ? set[i + 1] : end - 1);
	}
	taken_clear(&taken);
	assert_int_equal(taken_next(&taken, 0), end);
	taken_deinit(&taken);
}

static void
a_cursor_holds_any_position_in_a_double(void **state)
{
	const struct stream_facts facts = { .one_writer = true };
	const uint64_t position = (1ull << KEYMAP_POSITION_BITS) - 5;
	struct request request = { .op = OP_KEYS };
	struct walk walk = { .member = 1023, .epoch = 2047 };

	(void)state;
	walk_ask(&walk, &facts, WALK_NODE, &request);
	assert_true(walk_advance(&walk, &facts, WALK_NODE,
	    &(struct response){ .number = position, .client_flags = 1 }));
	walk = walk_of_cursor((uint64_t)(double)walk_cursor(&walk), true);
	walk_ask(&walk, &facts, WALK_NODE, &request);
	assert_true(request.handle == position && request.slot == 0 && walk.epoch == 2047);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_table_starts_small_and_may_grow_for_a_full_budget),
		cmocka_unit_test(a_shard_among_several_fits_a_cursor),
		cmocka_unit_test(keys_at_high_positions_are_listed_expired_and_evicted),
		cmocka_unit_test(a_bitmap_skips_any_distance),
		cmocka_unit_test(a_cursor_holds_any_position_in_a_double),
	};

	return cmocka_run_group_tests_name("large_table", tests, start_reader, stop_reader);
}
