/* How a store sizes its tables, what it refuses to be, and that churn never fills its queues. */
#include "tests/conformance/store.h"

#include "base/prng.h"
#include "store/load.h"
#include "store/shard.h"

static void
tables_too_large_for_the_budget_are_refused_with_a_hint(void **state)
{
	struct store_config config = { .shard_count = 1, .memory_bytes = 8 << 20, .items_max = 1000000 };
	struct error error = { 0 };

	(void)state;
	assert_null(store_create(&config, &error));
	assert_int_equal(error.status, STATUS_INVALID);
	assert_non_null(strstr(error.text, "items_max"));
}

static void
tables_follow_from_memory_and_the_expected_size(void **state)
{
	const uint32_t sizes[] = { 40, 256, 4096, 100000 };

	(void)state;
	for (uint32_t shards = 1; shards <= WORKER_MAX; shards *= 4) {
		for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
			struct store_config config = { .shard_count = shards, .memory_bytes = 64 << 20,
				.expected_item_size = sizes[i] };
			struct store *store = new_store(config);
			const struct shard *shard = store_shard(store, 0);
			uint64_t fit = config.memory_bytes / shards / (sizes[i] + 80);

			/* Within a factor of 2 of what fits. */
			assert_true(shard->items_limit * 2ull >= fit && shard->items_limit <= 4 * fit + 16);
			assert_int_equal(store_table_bytes(&config), shards * shard->map_bytes);
			store_destroy(store);
		}
	}
}

/* Puts and removes at random positions of a full and of a nearly empty table. */
static void
churn_leaves_no_more_queue_entries_than_positions(void **state)
{
	struct store *store = new_store((struct store_config){ .shard_count = 1, .memory_bytes = 8 << 20,
	    .items_max = 1600 });
	struct shard *shard = store_shard(store, 0);
	struct now now = at_ms(0);
	struct prng prng = { 77 };
	char key[16];

	(void)state;
	for (uint32_t step = 0; step < 300000; step++) {
		/* Long spells of mostly setting, and of mostly removing. */
		bool removing = prng_below(&prng, 10) < (step / 5000 % 2 ? 7 : 3);
		uint64_t digest;
		struct item *item;

		snprintf(key, sizeof key, "k%u", (unsigned)prng_below(&prng, 4000));
		digest = store_digest(store, view_text(key));
		item = shard_find(shard, &now, view_text(key), digest);
		if (removing && item)
			shard_remove(shard, item, digest);
		else if (!removing)
			assert_int_equal(set(store, now, key, view_text("v"), now.wall_ms + 1 + prng_below(&prng, 90000)), STORE_OK);
		now = at_ms(step / 3);
		reclaim_quiescent();
		shard_tick(shard, &now, 4);
		assert_true(shard->queue.items == shard->items);
		assert_true(shard->queue.small.count + shard->queue.main.count <= shard->entries);
		assert_true(shard->queue.small.count + shard->queue.main.count >= shard->items);
	}
	assert_true(shard->items_limit >= shard->items && shard->items > 0);
	assert_int_equal(shard->expiry.missed, 0);
	store_destroy(store);
}

/* What is sent to clients that take it slowly stays as long as they need; other items make room meanwhile. */
static void
items_held_by_slow_readers_stop_no_writes(void **state)
{
	enum { HELD = 4, LEN = 1 << 20 };
	static const uint8_t value[LEN];
	struct store *store = new_store(one_shard);
	struct shard *shard = store_shard(store, 0);
	struct item *held[HELD];
	struct shard_stats stats;
	char key[16];

	(void)state;
	for (uint32_t i = 0; i < HELD; i++) {
		struct now now = at_ms(0);
		uint64_t digest;

		snprintf(key, sizeof key, "held%u", i);
		digest = store_digest(store, view_text(key));
		assert_int_equal(set(store, now, key, view_of(value, LEN), 0), STORE_OK);
		held[i] = shard_find(shard, &now, view_text(key), digest);
		held[i]->pins++;
		shard_remove(shard, held[i], digest);
	}
	for (uint32_t i = 0; i < 1000; i++) {
		struct now now = at_ms(i);

		snprintf(key, sizeof key, "k%u", i);
		assert_int_equal(set(store, now, key, view_of(value, 100000), 0), STORE_OK);
		reclaim_quiescent();
		shard_tick(shard, &now, 4);
	}
	shard_stats(shard, &stats);
	assert_true(stats.retired >= HELD && stats.evictions > 800);
	for (uint32_t i = 0; i < HELD; i++)
		held[i]->pins--;
	settle(store, at_ms(1000));
	assert_int_equal(shard->retired.bytes, 0);
	store_destroy(store);
}

/* Evict gave up after 128 entries of a queue, though all of them were of items long deleted. */
static void
entries_of_deleted_items_hide_no_victim(void **state)
{
	enum { DELETED = 3000, LEFT = 1000 };
	struct store *store = new_store((struct store_config){ .shard_count = 1, .memory_bytes = 16 << 20, .items_max = 50000 });
	struct shard *shard = store_shard(store, 0);
	const struct now now = at_ms(0);
	char key[16];

	(void)state;
	for (uint32_t i = 0; i < DELETED + LEFT; i++) {
		snprintf(key, sizeof key, "k%u", i);
		assert_int_equal(set(store, now, key, view_text("v"), 0), STORE_OK);
	}
	for (uint32_t i = 0; i < DELETED; i++) {
		uint64_t digest;

		snprintf(key, sizeof key, "k%u", i);
		digest = store_digest(store, view_text(key));
		shard_remove(shard, shard_find(shard, &now, view_text(key), digest), digest);
	}
	assert_int_equal(shard_evict(shard, &now, 10), 10);
	assert_int_equal(shard->items, LEFT - 10);
	store_destroy(store);
}

/* At 64 positions a round and a round each 10 ms, the memory of 30 million flushed items would have come back after an hour. */
static void
flushed_items_are_taken_back_without_a_pause(void **state)
{
	enum { ITEMS = 40000, STEPS = 64 };
	struct store *store = new_store((struct store_config){ .shard_count = 1, .memory_bytes = 32 << 20, .items_max = ITEMS });
	struct shard *shard = store_shard(store, 0);
	uint32_t rounds = 0;
	char key[16];

	(void)state;
	for (uint32_t i = 0; i < ITEMS; i++) {
		struct now now = at_ms(0);

		snprintf(key, sizeof key, "k%u", i);
		assert_int_equal(set(store, now, key, view_text("v"), 0), STORE_OK);
	}
	const struct now now = at_ms(5000);
	store_flush(store, &now, 0);
	do {
		reclaim_quiescent();
		rounds++;
	} while (shard_tick(shard, &now, STEPS));
	assert_int_equal(shard->items, 0);
	assert_true(rounds <= ITEMS / STEPS);
	assert_false(shard_tick(shard, &now, STEPS)); /* the worker may sleep */
	store_destroy(store);
}

/* Of 32 MB to 12 and back, while a client writes all the time. */
static void
the_budget_changes_while_writes_go_on(void **state)
{
	enum { MIB = 1 << 20 };
	struct store *store = new_store((struct store_config){ .shard_count = 1, .memory_bytes = 32 * MIB, .items_max = 40000 });
	const uint64_t budgets[] = { 32 * MIB, 12 * MIB, 32 * MIB };
	struct shard *shard = store_shard(store, 0);
	static uint8_t value[1000];
	struct shard_stats stats;
	uint32_t number = 0;
	char key[16];

	(void)state;
	assert_false(store_resize(store, 33 * MIB)); /* the tables are not made for it */
	assert_false(store_resize(store, shard->map_bytes));
	for (uint32_t i = 0; i < 3; i++) {
		assert_true(store_resize(store, budgets[i]));
		for (uint32_t step = 0; step < 50000; step++) {
			struct now now = at_ms(number);

			snprintf(key, sizeof key, "k%u", number++);
			assert_int_equal(set(store, now, key, view_of(value, sizeof value), 0), STORE_OK);
			reclaim_quiescent();
			shard_tick(shard, &now, 4);
		}
		shard_stats(shard, &stats);
		assert_int_equal(stats.budget_bytes, budgets[i]);
		assert_true(stats.active_bytes + stats.table_bytes <= budgets[i]);
		assert_true(stats.active_bytes + stats.table_bytes > budgets[i] / 8 * 7);
	}
	store_destroy(store);
}

static void
the_budget_stays_above_the_protected_items(void **state)
{
	enum { MIB = 1 << 20 };
	struct store *store = new_store((struct store_config){ .shard_count = 1, .memory_bytes = 32 * MIB,
	    .items_max = 40000, .eviction = EVICTION_NONE });
	static uint8_t value[1000];
	char key[16];

	(void)state;
	for (uint32_t number = 0; number < 12000; number++) {
		snprintf(key, sizeof key, "k%u", number);
		assert_int_equal(set(store, at_ms(0), key, view_of(value, sizeof value), 0), STORE_OK);
	}
	assert_false(store_resize(store, 16 * MIB));
	assert_true(store_resize(store, 28 * MIB));
	store_destroy(store);
}

static void
large_protected_items_leave_the_reserve_free(void **state)
{
	enum { MIB = 1 << 20 };
	static const uint32_t lens[] = { 14000, 15000, 16384, 20000, 30000, 100000 };
	static uint8_t value[100000];
	char key[16];

	(void)state;
	for (const uint32_t *len = lens; len < lens + sizeof lens / sizeof *lens; len++) {
		struct store *store = new_store((struct store_config){ .shard_count = 1, .memory_bytes = 32 * MIB,
		    .items_max = 4000, .eviction = EVICTION_NONE });
		uint32_t number = 0;

		do
			snprintf(key, sizeof key, "k%u", number++);
		while (set(store, at_ms(0), key, view_of(value, *len), 0) == STORE_OK);
		assert_in_range(shard_room(store_shard(store, 0)), 4 * MIB, 8 * MIB);
		store_destroy(store);
	}
}

/* Anti-entropy excuses the keys that are missing in a shard that has lost some. */
static void
a_refusal_is_no_loss_where_all_keys_are_protected(void **state)
{
	enum { ITEMS_MAX = 64 };
	static const enum eviction_policy policies[] = { EVICTION_ALL, EVICTION_VOLATILE, EVICTION_NONE };
	const struct now now = at_ms(0);

	(void)state;
	for (const enum eviction_policy *policy = policies; policy < policies + 3; policy++) {
		struct store *store = new_store((struct store_config){ .shard_count = 1, .memory_bytes = 32 << 20,
		    .items_max = 4000, .eviction = *policy });
		struct shard *shard = store_shard(store, 0);
		struct item *taken[ITEMS_MAX];
		uint32_t count = 0;

		while (shard_take(shard, &now, view_text("key"), VALUE_LEN_MAX, &taken[count]) == STORE_OK)
			assert_in_range(++count, 1, ITEMS_MAX - 1);
		assert_int_equal(shard->refused_memory, 1);
		assert_int_equal(shard_has_lost(shard), *policy != EVICTION_NONE);
		while (count > 0)
			shard_give(shard, taken[--count]);
		store_destroy(store);
	}
}

/* Replicas of earlier releases could take more than their budget in such items. */
static void
the_padding_of_large_items_does_not_fail_a_load(void **state)
{
	struct store *store = new_store((struct store_config){ .shard_count = 1, .memory_bytes = 32 << 20,
	    .items_max = 4000, .eviction = EVICTION_NONE });
	struct shard *shard = store_shard(store, 0);
	const uint32_t fitting = (uint32_t)(shard_arena_limit(shard) / ARENA_LARGE_MIN);
	const struct now now = at_ms(0);
	static uint8_t value[16000];
	char key[16];

	(void)state;
	for (uint32_t number = 1; number <= fitting + 1; number++) {
		snprintf(key, sizeof key, "k%u", number);
		assert_true(shard_apply(shard, &now, &(struct store_copy){ .key = view_text(key), .version = number,
		    .value = view_of(value, sizeof value), .digest = store_digest(store, view_text(key)) }));
		assert_int_equal(shard_load_overflows(shard, false), number > fitting);
	}
	store_destroy(store);
}

static void
a_plain_item_is_smaller_and_keys_of_any_length_are_found(void **state)
{
	static const uint32_t lengths[] = { 16, 1023, 1024, 1025, 2048, RESP_KEY_LEN_MAX };
	static const uint8_t bytes[RESP_KEY_LEN_MAX];
	struct store *store = new_store(one_shard);
	struct shard *shard = store_shard(store, 0);
	struct now now = at_ms(0);

	(void)state;
	for (size_t i = 0; i < sizeof lengths / sizeof *lengths; i++) {
		struct view key = view_of(bytes, lengths[i]);
		struct item *item;

		assert_int_equal(shard_take_plain(shard, &now, key, 32, &item), STORE_OK);
		memset(item_value_room(item), 'v', 32);
		assert_int_equal(item_taken(item), (key.len < 1024 ? 16 : 28) + key.len + 32);
		assert_true(item_expiry_ms(item) == 0 && item_client_flags(item) == 0);
		assert_int_equal(shard_publish(shard, &now, item, store_digest(store, key)), STORE_OK);
		assert_ptr_equal(shard_find(shard, &now, key, store_digest(store, key)), item);
		assert_false(item_has_key(&keymap_nothing, key));
		shard_remove(shard, item, store_digest(store, key));
	}
	settle(store, now);
	store_destroy(store);
}

static void
apply_copy(struct store *store, struct view key, struct view value, uint32_t client_flags)
{
	const struct now now = at_ms(0);

	assert_true(shard_apply(store_shard(store, 0), &now, &(struct store_copy){ .key = key, .value = value,
	    .version = 1, .client_flags = client_flags, .digest = store_digest(store, key) }));
}

/* No grace period ends while the pages are rewritten, so the reserve for writes grows to its most. */
static void
a_stall_evicts_no_large_value_that_fits(void **state)
{
	enum { PAGE_LEN = 8000, PAGES = 1490, REWRITTEN = 450 };
	static const uint8_t page[PAGE_LEN];
	const struct tree_head head = { .name.id = 7, .flat_len = (uint64_t)PAGES * PAGE_LEN, .count = PAGE_LEN,
		.pages = PAGES };
	struct store *store = new_store(one_shard);
	struct shard *shard = store_shard(store, 0);
	const struct now now = at_ms(0);
	uint8_t room[TREE_HEAD_LEN_MAX];
	char key[16];

	(void)state;
	apply_copy(store, view_text("large"), tree_head_write(room, &head), STRING_HEAD_FLAGS);
	for (uint32_t i = 0; i < PAGES + REWRITTEN; i++) {
		apply_copy(store, page_key(room, &head.name, 1 + i % PAGES), view_of(page, PAGE_LEN), 0);
		shard_tick(shard, &now, 4);
	}
	assert_true(shard_is_overfull(shard));
	assert_int_equal(shard->evictions, 0);
	for (uint32_t i = 0; shard->evictions == 0; i++) { /* but it keeps its turn */
		reclaim_quiescent();
		shard_tick(shard, &now, 64);
		snprintf(key, sizeof key, "k%u", i);
		assert_int_equal(set(store, now, key, view_of(page, PAGE_LEN), 0), STORE_OK);
	}
	assert_null(get(store, now, "large"));
	store_destroy(store);
}

/* Ordinary changes are held back soon, because a leader may have staged any number of them. */
static void
a_replica_that_a_group_has_overfilled_takes_further_changes(void **state)
{
	static const uint8_t value[8000];
	const struct now now = at_ms(0);
	char key[16];

	(void)state;
	for (int is_group = 0; is_group < 2; is_group++) {
		struct store *store = new_store((struct store_config){ .shard_count = 1, .memory_bytes = 16 << 20,
		    .items_max = 13000, .eviction = EVICTION_NONE });
		struct shard *shard = store_shard(store, 0);

		for (uint32_t i = 0; i < 3000; i++) {
			snprintf(key, sizeof key, "k%u", i);
			apply_copy(store, view_text(key), view_of(value, sizeof value), 0);
			if (is_group)
				protection_follow_group(shard);
			protection_publish(shard);
		}
		assert_int_equal(store_copy_room(store, 0, false) >= 0, is_group);
		assert_true(store_fullness(store) >= FULLNESS_FULL);
		assert_int_equal(set(store, now, "new", view_text("v"), 0), STORE_NO_MEMORY);
		assert_int_equal(set(store, now, "k0", view_text("shorter"), 0), STORE_OK);
		store_destroy(store);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_plain_item_is_smaller_and_keys_of_any_length_are_found),
		cmocka_unit_test(a_stall_evicts_no_large_value_that_fits),
		cmocka_unit_test(a_replica_that_a_group_has_overfilled_takes_further_changes),
		cmocka_unit_test(the_budget_changes_while_writes_go_on),
		cmocka_unit_test(the_budget_stays_above_the_protected_items),
		cmocka_unit_test(large_protected_items_leave_the_reserve_free),
		cmocka_unit_test(a_refusal_is_no_loss_where_all_keys_are_protected),
		cmocka_unit_test(the_padding_of_large_items_does_not_fail_a_load),
		cmocka_unit_test(tables_too_large_for_the_budget_are_refused_with_a_hint),
		cmocka_unit_test(tables_follow_from_memory_and_the_expected_size),
		cmocka_unit_test(churn_leaves_no_more_queue_entries_than_positions),
		cmocka_unit_test(items_held_by_slow_readers_stop_no_writes),
		cmocka_unit_test(entries_of_deleted_items_hide_no_victim),
		cmocka_unit_test(flushed_items_are_taken_back_without_a_pause),
	};

	return cmocka_run_group_tests_name("store limits", tests, start_reader, stop_reader);
}
