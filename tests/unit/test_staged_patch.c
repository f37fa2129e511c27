/* Which staged writes get patches, and which versions of a collection are sent at all. */
#include "replication/staged_change.h"
#include "tests/conformance/store.h"

enum { HASH_FLAGS = 0x48534831, PATCHED_LEN = 2000, HOUR_MS = 3600 * MS_PER_SEC };

static struct store *
open_store(void)
{
	struct store_config config = one_shard;
	struct store *store;

	config.staged_max = 1024;
	store = new_store(config);
	shard_stage(store_shard(store, 0), true);
	return store;
}

/* Stages a value that has one byte set, and returns its change. */
static struct change
stage_update(struct store *store, struct now now, uint32_t client_flags, uint32_t at, uint64_t expiry_ms)
{
	struct shard *shard = store_shard(store, 0);
	struct store_change write;
	struct item *item;

	assert_int_equal(shard_take(shard, &now, view_text("k"), PATCHED_LEN, &item), STORE_OK);
	memset(item_value_room(item), 0, PATCHED_LEN);
	item_value_room(item)[at] = 1;
	item_set_client_flags(item, client_flags);
	item_set_expiry_ms(item, expiry_ms);
	assert_int_equal(shard_publish(shard, &now, item, store_digest(store, view_text("k"))), STORE_OK);
	shard_submit(shard);
	store_change(store, 0, shard_written(shard), &write);
	return staged_change_of(&write, true);
}

static bool
is_patched(struct store *store, struct now now, uint32_t client_flags, uint64_t expiry_ms)
{
	return stage_update(store, now, client_flags, 7, expiry_ms).kind == CHANGE_PATCH;
}

static void
end_store(struct store *store, struct now now)
{
	shard_commit(store_shard(store, 0), shard_written(store_shard(store, 0)));
	settle(store, now);
	store_destroy(store);
}

static void
only_a_collection_whose_base_lasts_gets_a_patch(void **state)
{
	struct store *store = open_store();
	const struct now now = at_ms(0), later = at_ms(5), last = at_ms(HOUR_MS - 1000);

	(void)state;
	assert_false(is_patched(store, now, HASH_FLAGS, 0)); /* it has no base */
	assert_true(is_patched(store, now, HASH_FLAGS, 0));
	assert_false(is_patched(store, now, 0, 0) || is_patched(store, now, 0, 0)); /* a string */
	assert_false(is_patched(store, now, HASH_FLAGS, 0));
	store_choose_flush(store); /* another worker is about to flush, and its version will not cover the next write */
	assert_false(is_patched(store, later, HASH_FLAGS, 0));
	assert_true(is_patched(store, later, HASH_FLAGS, 0));
	assert_false(is_patched(store, later, HASH_FLAGS, now.wall_ms + HOUR_MS));
	assert_true(is_patched(store, later, HASH_FLAGS, now.wall_ms + HOUR_MS));
	assert_false(is_patched(store, last, HASH_FLAGS, now.wall_ms + HOUR_MS));
	assert_false(is_patched(store, last, HASH_FLAGS, 0));
	assert_true(is_patched(store, last, HASH_FLAGS, 0));
	store_flush(store, &last, last.wall_ms + HOUR_MS);
	assert_false(is_patched(store, last, HASH_FLAGS, 0));
	end_store(store, last);
}

static void
a_patch_skips_the_version_that_its_group_has_dropped(void **state)
{
	static const uint8_t first[PATCHED_LEN] = { [1] = 1 };
	struct store *store = open_store();
	struct shard *shard = store_shard(store, 0);
	const struct now now = at_ms(0);
	uint8_t patch[PATCHED_LEN];
	struct change change;

	(void)state;
	stage_update(store, now, HASH_FLAGS, 1, 0);
	shard_group(shard, true);
	assert_int_equal(set(store, now, "k", view_of(first, PATCHED_LEN - 1), 0), STORE_OK);
	change = stage_update(store, now, HASH_FLAGS, 900, 0);
	CHECK(change.kind == CHANGE_PATCH && change.recipe);
	patch_compose(change.recipe, change.value, patch);
	assert_true(patch_fits(view_of(patch, change.recipe->len), view_of(first, sizeof first)));
	end_store(store, now);
}

static void
stage_hash(struct shard *shard, const struct now *now, const char *key)
{
	struct item *item;

	assert_int_equal(shard_take(shard, now, view_text(key), 100, &item), STORE_OK);
	memset(item_value_room(item), 0, 100);
	item_set_client_flags(item, HASH_FLAGS);
	assert_int_equal(shard_publish(shard, now, item, keymap_digest_of(shard->map, item)), STORE_OK);
}

static void
a_run_sends_only_the_last_version_of_a_collection(void **state)
{
	static const struct {
		const char *key;
		uint64_t author;
		bool is_sent, is_joined;
	} writes[] = { { "{b}1", 0, true, false }, { "{a}1", 0, false, false }, { "{a}2", 0, true, true },
		{ "{a}1", 0, true, true }, { "{b}1", 0, true, false }, { "{b}1", 7, true, false } };
	struct store *store = open_store();
	struct shard *shard = store_shard(store, 0);
	const struct now now = at_ms(0);
	const uint32_t count = sizeof writes / sizeof *writes;
	struct store_change change;

	(void)state;
	for (uint32_t i = 0; i < count; i++) {
		shard->author = writes[i].author;
		stage_hash(shard, &now, writes[i].key);
	}
	shard_submit(shard);
	stage_hash(shard, &now, "{b}1"); /* the core may be reading the last one by now */
	for (uint32_t i = 0; i < count; i++) {
		store_change(store, 0, i + 1, &change);
		assert_int_equal(change.kind, writes[i].is_sent ? CHANGE_SET : CHANGE_NOTHING);
		assert_int_equal(change.joined, writes[i].is_joined);
	}
	end_store(store, now);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_collection_whose_base_lasts_gets_a_patch),
		cmocka_unit_test(a_patch_skips_the_version_that_its_group_has_dropped),
		cmocka_unit_test(a_run_sends_only_the_last_version_of_a_collection),
	};

	return cmocka_run_group_tests_name("staged patches", tests, start_reader, stop_reader);
}
