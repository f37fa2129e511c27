/* A compact table that grows: capacity, eviction order, expiry, walks and staged writes. */
#include "tests/conformance/store.h"

static struct store *
new_growing(uint64_t mib, uint32_t staged_max)
{
	return new_store((struct store_config){ .shard_count = 1, .memory_bytes = mib << 20, .expected_item_size = 256,
	    .grows = true, .staged_max = staged_max });
}

static struct shard_stats
stats_of(struct store *store)
{
	struct shard_stats stats;

	store_stats(store, &stats);
	return stats;
}

static void
finish_growth(struct store *store, struct now now)
{
	while (shard_tick(store_shard(store, 0), &now, 64))
		reclaim_quiescent();
	assert_int_equal(store_shard(store, 0)->growth.stage, GROWTH_IDLE);
}

/* Returns how many items stay in a store that gets three times as many bytes as fit. */
static uint64_t
capacity_of(struct store *store, uint32_t value_len)
{
	struct shard_stats stats;

	fill(store, at_ms(0), "k", 3 * (8 << 20) / (value_len + 60), value_len, 0);
	stats = stats_of(store);
	assert_true(stats.active_bytes + stats.table_bytes <= stats.budget_bytes);
	store_destroy(store);
	return stats.items;
}

static void
it_holds_as_much_as_a_table_for_the_right_size(void **state)
{
	(void)state;
	for (uint32_t len = 20; len <= 2000; len *= 10) {
		struct store_config right = {
			.shard_count = 1, .memory_bytes = 8 << 20, .expected_item_size = len + 7
		};

		assert_true(capacity_of(new_growing(8, 0), len) * 100 >= capacity_of(new_store(right), len) * 97);
	}
}

static void
a_full_cache_follows_a_shift_to_small_items(void **state)
{
	struct store *store = new_growing(8, 0);

	(void)state;
	fill(store, at_ms(0), "large", 10000, 2000, 0);
	assert_true(capacity_of(store, 20) * 100 >= capacity_of(new_growing(8, 0), 20) * 90);
}

/* Eviction in the middle of a burst frees no slab, so it would go on until nearly all items are gone. */
static void
small_items_with_an_expiry_are_not_evicted_while_keys_move(void **state)
{
	struct store *store = new_growing(16, 0);
	struct shard *shard = store_shard(store, 0);
	struct now now = at_ms(0);
	char prefix[16];

	(void)state;
	for (uint32_t i = 0; stats_of(store).evictions == 0; i++) {
		snprintf(prefix, sizeof prefix, "%u-", i);
		fill(store, now, prefix, 100, 4, now.wall_ms + 9000000);
	}
	assert_int_not_equal(shard->growth.stage, GROWTH_MOVE);
	assert_true(shard->items < shard->growth.due_at);
	store_destroy(store);
}

static void
a_lower_budget_must_leave_room_for_items(void **state)
{
	struct store *store = new_growing(8, 0);
	struct now now = at_ms(0);
	uint64_t table_bytes;

	(void)state;
	fill(store, now, "k", 200000, 1, now.wall_ms + 9000000);
	finish_growth(store, now);
	table_bytes = stats_of(store).table_bytes;
	assert_true(table_bytes > 2 * store_shard(store, 0)->map_bytes);
	assert_false(store_resize(store, table_bytes));
	assert_true(store_resize(store, table_bytes * 3 / 2));
	assert_true(store_resize(store, 8 << 20));
	store_destroy(store);
}

static void
eviction_order_and_expiry_survive(void **state)
{
	struct store *store = new_growing(16, 0);
	struct shard *shard = store_shard(store, 0);
	struct now now = at_ms(0), later = at_ms(20000);

	(void)state;
	fill(store, now, "first", 64 * 100, 1, 0);
	fill(store, now, "brief", 20000, 1, now.wall_ms + 10000);
	fill(store, now, "last", 40000, 1, 0);
	finish_growth(store, now);
	assert_true(shard->growth.first > 0 && stats_of(store).evictions == 0);
	for (uint32_t i = 0; i < 100; i++)
		assert_int_equal(shard_evict(shard, &now, 64), 64);
	assert_int_equal(present(store, now, "first", 6400), 0);
	for (uint32_t i = 0; i < 30; i++)
		settle(store, later);
	assert_int_equal(stats_of(store).expired_reclaimed, 20000);
	assert_int_equal(present(store, later, "last", 40000), 40000);
	while (shard_evict(shard, &later, 64) > 0)
		;
	assert_int_equal(stats_of(store).items, 0);
	store_destroy(store);
}

/* A moved key leaves its new position behind, until that memory is released. */
static void
the_old_level_is_released_without_the_main_thread(void **state)
{
	struct store *store = new_growing(32, 0);
	struct shard *shard = store_shard(store, 0);

	(void)state;
	fill(store, at_ms(0), "k", 250000, 1, 0);
	finish_growth(store, at_ms(0));
	assert_true(shard->growth.first > 500000);
	for (uint64_t position = 0; position < shard->growth.first; position++)
		if (position % KEYMAP_BUCKET_POSITIONS < KEYMAP_WAYS)
			assert_int_equal(keymap_moved_to(shard->map, position), position);
	store_destroy(store);
}

enum { WALKED = 5000 };

/* Walks the shard, stores `added` new keys after each page, and returns the most times that a key was seen. */
static uint32_t
walk_while_adding(struct store *store, uint32_t added, bool holds_positions)
{
	struct shard *shard = store_shard(store, 0);
	struct now now = at_ms(0);
	uint8_t seen[WALKED] = { 0 };
	uint64_t position = 0;
	uint32_t most = 0;

	for (uint32_t page = 0; position < shard_positions(shard); page++) {
		uint32_t steps = 500, number;
		const struct item *item;
		char text[16];

		if (holds_positions)
			shard_hold_positions(shard, &now);
		while ((item = shard_walk(shard, &now, &position, &steps))) {
			snprintf(text, sizeof text, "%.*s", (int)item_key_len(item), item->bytes);
			if (sscanf(text, "k%u", &number) == 1)
				seen[number]++;
		}
		snprintf(text, sizeof text, "new%u-", page);
		if (page < 30 && position < shard_positions(shard))
			fill(store, now, text, added, 1, 0);
	}
	for (uint32_t i = 0; i < WALKED; i++) {
		assert_true(seen[i] > 0);
		most = seen[i] > most ? seen[i] : most;
	}
	return most;
}

static void
a_walk_misses_no_key(void **state)
{
	struct store *store = new_growing(8, 0);

	(void)state;
	fill(store, at_ms(0), "k", WALKED, 1, 0);
	assert_true(walk_while_adding(store, 1000, false) > 1);
	store_destroy(store);
}

static void
a_walk_that_holds_positions_sees_each_key_once(void **state)
{
	struct store *store = new_growing(8, 0);
	struct shard *shard = store_shard(store, 0);

	(void)state;
	fill(store, at_ms(0), "k", WALKED, 1, 0);
	fill(store, at_ms(0), "more", shard->growth.due_at - WALKED - 10, 1, 0);
	assert_int_equal(walk_while_adding(store, 10, true), 1);
	assert_int_equal(shard->growth.stage, GROWTH_MOVE);
	finish_growth(store, at_ms(6000));
	store_destroy(store);
}

enum { MODEL_KEYS = 40000, MODEL_STAGED = 2048 };

/* A key's value is a number; 0 stands for a missing key. */
struct model {
	uint32_t newest[MODEL_KEYS], committed[MODEL_KEYS];
	struct {
		uint32_t key, value;
	} writes[MODEL_STAGED];
};

static uint32_t
number_in(const struct item *item)
{
	return item ? load_le32(item_value(item).data) : 0;
}

/* Checks what the owner and readers see of a key, and then stores or removes it. */
static void
write_key(struct store *store, struct model *model, uint32_t key, uint32_t value)
{
	struct shard *shard = store_shard(store, 0);
	struct now now = at_ms(0);
	struct item *item;
	char text[16];

	snprintf(text, sizeof text, "%u", key);
	item = shard_find(shard, &now, view_text(text), store_digest(store, view_text(text)));
	assert_int_equal(number_in(item), model->newest[key]);
	assert_int_equal(number_in(get(store, now, text)), model->committed[key]);
	if (value != 0)
		assert_int_equal(set(store, now, text, view_of((const uint8_t *)&value, 4), 0), STORE_OK);
	else if (item)
		shard_remove(shard, item, store_digest(store, view_text(text)));
	else
		return;
	model->writes[shard_written(shard) % MODEL_STAGED].key = key;
	model->writes[shard_written(shard) % MODEL_STAGED].value = model->newest[key] = value;
}

static void
commit_up_to(struct store *store, struct model *model, uint64_t number)
{
	for (uint64_t at = store_committed(store, 0) + 1; at <= number; at++)
		model->committed[model->writes[at % MODEL_STAGED].key] = model->writes[at % MODEL_STAGED].value;
	shard_commit(store_shard(store, 0), number);
}

static void
staged_writes_follow_their_keys(void **state)
{
	static struct model model;
	struct store *store = new_growing(8, MODEL_STAGED);
	struct shard *shard = store_shard(store, 0);
	struct now now = at_ms(0);
	struct prng prng = { 9 };

	(void)state;
	shard_stage(shard, true);
	for (uint32_t step = 1; step < 5 * MODEL_KEYS; step++) {
		uint32_t keys = step / 5 + 1, among = step % 2 && keys > 200 ? 200 : keys;

		write_key(store, &model, keys - 1 - (uint32_t)prng_below(&prng, among),
		    prng_below(&prng, 4) ? step : 0);
		if (step % 500 == 0 && shard_written(shard) > 1000)
			commit_up_to(store, &model, shard_written(shard) - 1000);
		if (step % 16 == 0) {
			reclaim_quiescent();
			shard_tick(shard, &now, 16);
		}
	}
	assert_true(shard->growth.live_from > 0);
	commit_up_to(store, &model, shard_written(shard));
	finish_growth(store, now);
	assert_int_equal(keymap_used(shard->map), shard->items);
	while (shard_evict(shard, &now, 64) > 0)
		;
	assert_int_equal(keymap_used(shard->map), 0);
	store_destroy(store);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(it_holds_as_much_as_a_table_for_the_right_size),
		cmocka_unit_test(a_full_cache_follows_a_shift_to_small_items),
		cmocka_unit_test(small_items_with_an_expiry_are_not_evicted_while_keys_move),
		cmocka_unit_test(a_lower_budget_must_leave_room_for_items),
		cmocka_unit_test(eviction_order_and_expiry_survive),
		cmocka_unit_test(the_old_level_is_released_without_the_main_thread),
		cmocka_unit_test(a_walk_misses_no_key),
		cmocka_unit_test(a_walk_that_holds_positions_sees_each_key_once),
		cmocka_unit_test(staged_writes_follow_their_keys),
	};

	return cmocka_run_group_tests_name("growth", tests, start_reader, stop_reader);
}
