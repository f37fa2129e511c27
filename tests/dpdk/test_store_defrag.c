/* A shard that needs free pages moves small items together, instead of evicting until whole slabs are empty. */
#include "tests/conformance/store.h"
#include "tests/dpdk/eal.h"

#include "store/keymap_rte.h"
#include "store/page_items.h"

enum { MIB = 1 << 20, SETS_PER_TICK = 32, SETS_PER_PERIOD = 512 };

/* The only place where this reader is quiescent, so the grace thread's speed does not matter. */
static void
pass_grace_period(void)
{
	const struct timespec pause = { 0, 50000 };
	uint64_t stamp = reclaim_stamp();

	reclaim_offline();
	while (reclaim_completed() <= stamp)
		nanosleep(&pause, NULL);
	reclaim_online();
}

static const char *
key_of(uint32_t number)
{
	static char key[16];

	snprintf(key, sizeof key, "%07u", number);
	return key;
}

/* The expiry wheel grows after the arena is full. Each page that it took cost nearly all items. */
static void
tiny_items_with_mixed_expiries_stay_in_a_full_cache(void **state)
{
	struct store *store = new_store((struct store_config){ .shard_count = 1, .memory_bytes = 16 * MIB,
	    .expected_item_size = 256, .grows = true });
	struct shard *shard = store_shard(store, 0);
	struct now now = at_ms(0);
	struct prng prng = { 5 };
	uint64_t most = 0;

	(void)state;
	for (uint32_t i = 0; i < 700000; i++) {
		uint64_t expiry_ms = now.wall_ms + 1000 + prng_below(&prng, 3600000);

		assert_int_equal(set(store, now, key_of(i), view_text("v"), expiry_ms), STORE_OK);
		if (i % SETS_PER_PERIOD == 0)
			pass_grace_period();
		if (i % SETS_PER_TICK == 0)
			shard_tick(shard, &now, 16);
		most = shard->items > most ? shard->items : most;
		assert_true(shard->items >= most * 2 / 3);
	}
	assert_true(shard->evictions > most);
	store_destroy(store);
}

enum { KEYS = 120000, KEPT_ONE_IN = 3, VALUE_LEN = 100, STAGED_KEYS = 900 };

/* Items come in all three layouts, and in classes of jemalloc's and of the arena's own. */
static void
store_numbered(struct store *store, const struct now *now, uint32_t number)
{
	struct shard *shard = store_shard(store, 0);
	struct view key = view_text(key_of(number));
	uint32_t layout = number / KEPT_ONE_IN % 3;
	struct item *item;

	assert_int_equal(layout == 0 ? shard_take_plain(shard, now, key, VALUE_LEN, &item) :
	    layout == 1 ? shard_take(shard, now, key, VALUE_LEN, &item) :
	    shard_take_extra(shard, now, key, VALUE_LEN, number + 1, &item), STORE_OK);
	memset(item_value_room(item), (uint8_t)number, VALUE_LEN);
	item_set_client_flags(item, layout == 0 ? 0 : number);
	item_set_expiry_ms(item, layout == 0 ? 0 : now->wall_ms + 60000 + number);
	item_set_state(item, ITEM_STALE);
	assert_int_equal(shard_publish(shard, now, item, store_digest(store, key)), STORE_OK);
}

static void
assert_numbered(const struct item *item, const struct now *now, uint32_t number)
{
	uint32_t layout = number / KEPT_ONE_IN % 3;
	uint8_t value[VALUE_LEN];

	memset(value, (uint8_t)number, sizeof value);
	assert_true(view_equal(item_value(item), view_of(value, sizeof value)));
	assert_int_equal(item_client_flags(item), layout == 0 ? 0 : number);
	assert_int_equal(item_expiry_ms(item), layout == 0 ? 0 : now->wall_ms + 60000 + number);
	assert_int_equal(item_own_cas(item), layout == 2 ? number + 1 : 0);
	assert_int_equal(item_state(item), ITEM_STALE);
}

/* Leaves live items in every slab. */
static void
fill_sparsely(struct store *store, const struct now *now)
{
	struct shard *shard = store_shard(store, 0);

	for (uint32_t i = 0; i < KEYS; i++)
		store_numbered(store, now, i);
	for (uint32_t i = 0; i < KEYS; i++) {
		struct view key = view_text(key_of(i));
		uint64_t digest = store_digest(store, key);

		if (i % KEPT_ONE_IN != 0)
			shard_remove(shard, shard_find(shard, now, key, digest), digest);
	}
	while (shard->retired.chain.count > 0) {
		pass_grace_period();
		shard_tick(shard, now, KEYS);
	}
}

static void
a_lower_budget_moves_items_and_changes_none(void **state)
{
	static uint64_t versions[KEYS];
	const struct now now = at_ms(0);
	struct store *store;
	struct shard *shard;
	uint32_t kept = 0;

	tested_table = *state;
	store = new_store((struct store_config){ .shard_count = 1, .memory_bytes = 32 * MIB, .items_max = KEYS,
	    .staged_max = 1024 });
	shard = store_shard(store, 0);
	fill_sparsely(store, &now);
	shard_stage(shard, true);
	for (uint32_t i = 0; i < STAGED_KEYS; i++)
		store_numbered(store, &now, i * KEPT_ONE_IN);
	for (uint32_t i = 0; i < KEYS; i += KEPT_ONE_IN)
		versions[i] = shard_find(shard, &now, view_text(key_of(i)),
		    store_digest(store, view_text(key_of(i))))->version;
	assert_true(store_resize(store, shard->table_bytes + 12 * MIB));
	for (uint32_t round = 0; shard->budget_bytes != shard->budget_goal || shard->defrag.stage; round++) {
		assert_true(round < 10000);
		pass_grace_period();
		shard_tick(shard, &now, 64);
	}
	assert_int_equal(shard_written(shard), STAGED_KEYS);
	shard_commit(shard, STAGED_KEYS);
	for (uint32_t i = 0; i < KEYS; i += KEPT_ONE_IN) {
		const struct item *item = get(store, now, key_of(i));

		if (!item)
			continue;
		assert_numbered(item, &now, i);
		assert_int_equal(item->version, versions[i]);
		kept++;
	}
	print_message("%u of %u items kept\n", kept, KEYS / KEPT_ONE_IN);
	assert_true(kept > KEYS / KEPT_ONE_IN / 2);
	store_destroy(store);
}

/* Writes wait for the end of a pass, so its size must not follow the number of free blocks. */
static void
a_pass_drains_only_its_share_and_the_next_one_follows(void **state)
{
	struct store *store = new_store((struct store_config){ .shard_count = 1, .memory_bytes = 32 * MIB,
	    .items_max = KEYS });
	struct shard *shard = store_shard(store, 0);
	const struct now now = at_ms(0);

	(void)state;
	fill_sparsely(store, &now);
	/* The address sanitizer's allocator has no gaps to close. */
	for (uint32_t pass = 0; pass < 2 && arena_free_bytes(shard->arena) > 0; pass++) {
		const uint64_t active = arena_active(shard->arena);

		assert_true(defrag_begin(shard, MIB, 2 * MIB));
		while (shard->defrag.stage != DEFRAG_IDLE) {
			pass_grace_period();
			shard_tick(shard, &now, 1024);
		}
		assert_in_range(active - arena_active(shard->arena), MIB, 3 * MIB);
	}
	assert_int_equal(shard->items, KEYS / KEPT_ONE_IN);
	store_destroy(store);
}

/* An overwritten item keeps its place in the queue, so each victim is in another slab than the one before. */
static void
fill_in_mixed_order(struct store *store, const struct now *now)
{
	static const char value[VALUE_LEN];
	struct prng prng = { 7 };

	for (uint32_t i = 0; i < 5 * KEYS; i++) {
		const char *key = key_of(i < KEYS ? i : (uint32_t)prng_below(&prng, KEYS));

		assert_int_equal(set(store, *now, key, view_of(value, sizeof value), 0), STORE_OK);
		if (i % SETS_PER_PERIOD == 0)
			pass_grace_period();
		if (i % SETS_PER_TICK == 0)
			shard_tick(store_shard(store, 0), now, 16);
	}
}

/* Many connections ask in each round, and time passes as on an overloaded machine. Returns the rounds. */
static uint32_t
await_room(struct shard *shard, struct now *now, uint64_t bytes)
{
	enum { ROUND_MS = 100, CONNECTIONS = 16 };
	uint32_t rounds = 0;

	for (; !shard_make_room(shard, now, bytes); rounds++) {
		for (uint32_t i = 1; i < CONNECTIONS; i++)
			if (shard_make_room(shard, now, bytes))
				return rounds + 1;
		/* Otherwise lib/serve/room.c would refuse the write after 300 ms. */
		assert_true(rounds < 300 / ROUND_MS || shard_is_freeing(shard, now));
		assert_true(rounds < 10000);
		pass_grace_period();
		now->mono_ns += ROUND_MS * NS_PER_MS;
		now->wall_ms += ROUND_MS;
		shard_tick(shard, now, 4);
	}
	return rounds;
}

static void
larger_values_get_room_among_scattered_items_and_evict_few(void **state)
{
	enum { LARGER = 5000, BATCH = 16, WRITTEN = 2 * MIB };
	static const char value[LARGER];
	struct store *store = new_store((struct store_config){ .shard_count = 1, .memory_bytes = 20 * MIB,
	    .items_max = 2 * KEYS });
	struct shard *shard = store_shard(store, 0);
	struct now now = at_ms(0);
	uint64_t item_bytes;
	uint32_t rounds = 0;

	(void)state;
	fill_in_mixed_order(store, &now);
	item_bytes = shard->item_bytes;
	for (uint32_t i = 0; i < WRITTEN / LARGER; i++) {
		if (i % BATCH == 0)
			rounds += await_room(shard, &now, BATCH * LARGER);
		assert_int_equal(set(store, now, key_of(KEYS + i), view_of(value, sizeof value), 0), STORE_OK);
		assert_true(shard->item_bytes > item_bytes - item_bytes / 8);
	}
	assert_true(rounds > 0);
	store_destroy(store);
}

/* Every third page stays, and has spare room. */
static void
moved_pages_stay_in_their_directory_and_keep_their_room(void **state)
{
	enum { PAGES = 30000, SPARE = 100 };
	static const struct item *before[PAGES];
	struct store *store = new_store((struct store_config){ .shard_count = 1, .memory_bytes = 32 * MIB,
	    .items_max = 2 * PAGES });
	struct shard *shard = store_shard(store, 0);
	const struct tree_name name = { .id = 7 };
	const struct now now = at_ms(0);
	uint8_t room[PAGE_KEY_LEN];
	uint32_t moved = 0;
	struct item *page;

	(void)state;
	for (uint32_t i = 0; i < PAGES; i++) {
		const struct view key = page_key(room, &name, i);

		assert_int_equal(shard_take_page(shard, &now, key, VALUE_LEN, SPARE, &page), STORE_OK);
		memset(item_value_room(page), (uint8_t)i, VALUE_LEN);
		assert_int_equal(shard_publish(shard, &now, page, store_digest(store, key)), STORE_OK);
		before[i] = page;
	}
	for (uint32_t i = 0; i < PAGES; i++)
		if (i % KEPT_ONE_IN != 0)
			shard_remove(shard, shard_find_page(shard, &name, i),
			    store_digest(store, page_key(room, &name, i)));
	for (bool has_begun = false; !has_begun || shard->defrag.stage != DEFRAG_IDLE;) {
		if (!has_begun && shard->retired.chain.count == 0 && !(has_begun = defrag_begin(shard, 0, UINT64_MAX)))
			break; /* the address sanitizer's allocator has no gaps to close */
		pass_grace_period();
		shard_tick(shard, &now, 1024);
	}
	for (uint32_t i = 0; i < PAGES; i += KEPT_ONE_IN) {
		const struct view key = page_key(room, &name, i);

		page = shard_find_page(shard, &name, i);
		assert_ptr_equal(page, shard_find(shard, &now, key, store_digest(store, key)));
		assert_true(page && page_value(page).data[VALUE_LEN - 1] == (uint8_t)i);
		assert_true(page_fits(page, VALUE_LEN + SPARE, 0));
		moved += page != before[i];
	}
	assert_true(moved > PAGES / KEPT_ONE_IN / 10 || arena_free_bytes(shard->arena) == 0);
	assert_int_equal(trees_find(&shard->trees, &name)->bytes, shard->item_bytes);
	store_destroy(store);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(tiny_items_with_mixed_expiries_stay_in_a_full_cache),
		cmocka_unit_test(a_pass_drains_only_its_share_and_the_next_one_follows),
		cmocka_unit_test(larger_values_get_room_among_scattered_items_and_evict_few),
		cmocka_unit_test(moved_pages_stay_in_their_directory_and_keep_their_room),
		cmocka_unit_test_prestate(a_lower_budget_moves_items_and_changes_none, NULL),
		cmocka_unit_test_prestate(a_lower_budget_moves_items_and_changes_none,
		    (void *)(uintptr_t)&keymap_rte_hash),
	};

	eal_start();
	return cmocka_run_group_tests_name("defragmentation", tests, start_reader, stop_reader);
}
