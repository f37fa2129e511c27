/* Write sets against a model, with and without staging (store/write_set.h). */
#define RIG_STAGED_MAX 4096
#define RIG_STEP_KEYS 5000
#include "tests/unit/serve_rig.h"

#include "base/prng.h"
#include "store/shard.h"
#include "store/write_set.h"

enum { KEYS = 40, SLICE = 100 };

static struct write_set *set;
static struct shard *shard;

static int
start(void **state)
{
	(void)state;
	rig_start(1, NULL);
	shard = store_shard(rig.store, 0);
	shard_stage(shard, false);
	set = write_set_create();
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	write_set_destroy(set);
	rig_stop();
	return 0;
}

static struct lookup
lookup_of(const uint32_t *key)
{
	struct view name = view_of(key, sizeof *key);

	return (struct lookup){ name, store_digest(rig.store, name), 0, false };
}

/* A value is told by its length, and 0 is none. */
static void
put(uint32_t key, uint32_t len)
{
	struct lookup lookup = lookup_of(&key);
	struct item *item = shard_find(shard, &rig.now, lookup.key, lookup.digest);

	if (len > 0) {
		assert_int_equal(shard_take(shard, &rig.now, lookup.key, len, &item), STORE_OK);
		assert_int_equal(shard_publish(shard, &rig.now, item, lookup.digest), STORE_OK);
	} else if (item) {
		shard_remove(shard, item, lookup.digest);
	} else {
		assert_true(shard_remove_absent(shard, lookup.key, lookup.digest));
	}
}

static void
expect(uint32_t key, uint32_t for_owner, uint32_t for_readers)
{
	struct lookup lookup = lookup_of(&key);
	const struct item *item = shard_find(shard, &rig.now, lookup.key, lookup.digest);
	uint64_t expired = 0;

	assert_int_equal(item ? item->value_len : 0, for_owner);
	store_find(rig.store, &rig.now, &lookup, 1, &item, &expired);
	assert_int_equal(item ? item->value_len : 0, for_readers);
}

static void
commit(void)
{
	assert_int_equal(write_set_prepare(set, &rig.now), WRITE_SET_OK);
	write_set_commit(set, &rig.now);
}

static void
tick(uint32_t rounds)
{
	shard_commit(shard, shard_written(shard));
	while (rounds-- > 0) {
		shard_tick(shard, &rig.now, 10000);
		reclaim_quiescent();
	}
}

static void
readers_see_a_set_only_after_its_commit(void **state)
{
	uint32_t published[KEYS] = { 0 }, pending[KEYS];
	struct prng prng = { 52 };
	struct shard_stats stats;

	(void)state;
	for (uint32_t round = 0; round < 2000; round++) {
		shard_stage(shard, round % 2);
		memcpy(pending, published, sizeof pending);
		write_set_open(set, shard, &rig.now, 0);
		for (uint64_t left = prng_below(&prng, FRAME_OPS_MAX); left > 0; left--) {
			uint32_t key = (uint32_t)prng_below(&prng, KEYS);
			struct lookup lookup = lookup_of(&key);

			if (left % 8 == 0)
				assert_true(shard_restage(shard, &rig.now, lookup.key, lookup.digest));
			else
				put(key, pending[key] = (uint32_t)prng_below(&prng, 4) * (1 + round));
			expect(key, pending[key], published[key]);
		}
		if (prng_below(&prng, 3) == 0) {
			write_set_abort(set);
		} else {
			commit();
			memcpy(published, pending, sizeof pending);
		}
		tick(1);
		for (uint32_t key = 0; key < KEYS; key++)
			expect(key, published[key], published[key]);
	}
	for (uint32_t key = 0; key < KEYS; key++)
		put(key, 0);
	tick(10);
	shard_stats(shard, &stats);
	assert_int_equal(stats.active_bytes, 0);
}

static void
a_flush_hides_all_of_a_set_or_makes_it_start_again(void **state)
{
	(void)state;
	write_set_open(set, shard, &rig.now, 0);
	put(1, 1);
	store_flush(rig.store, &rig.now, 0);
	assert_int_equal(write_set_prepare(set, &rig.now), WRITE_SET_BUSY);
	write_set_abort(set);
	write_set_open(set, shard, &rig.now, 0);
	put(1, 1);
	put(2, 1);
	assert_int_equal(write_set_prepare(set, &rig.now), WRITE_SET_OK);
	store_flush(rig.store, &rig.now, 0);
	write_set_commit(set, &rig.now);
	expect(1, 0, 0);
	expect(2, 0, 0);
	assert_int_equal(shard_live(shard, 0), 0);
}

static enum write_set_state
try_keys(uint32_t first, uint32_t count, uint32_t len)
{
	enum write_set_state result;

	write_set_open(set, shard, &rig.now, 0);
	for (uint32_t key = first; key < first + count; key++)
		put(key, len);
	result = write_set_prepare(set, &rig.now);
	if (result == WRITE_SET_OK)
		write_set_commit(set, &rig.now);
	else
		write_set_abort(set);
	return result;
}

static void
a_set_waits_for_entries_and_leaves_others_theirs(void **state)
{
	(void)state;
	assert_int_equal(try_keys(0, 5000, 1), WRITE_SET_OK);
	assert_int_equal(try_keys(0, 5000, 2), WRITE_SET_OK); /* more than the retire list's limit */
	put(0, 3);
	expect(4999, 2, 2);
	assert_int_equal(try_keys(0, 5000, 4), WRITE_SET_BUSY);
	tick(10);
	shard_stage(shard, true);
	assert_int_equal(try_keys(0, RIG_STAGED_MAX, 4), WRITE_SET_TOO_LARGE);
	assert_int_equal(try_keys(0, RIG_STAGED_MAX / 2, 4), WRITE_SET_OK);
	assert_int_equal(try_keys(0, RIG_STAGED_MAX / 2, 5), WRITE_SET_BUSY);
	expect(1, 4, 2);
}

static void
a_full_table_evicts_older_keys_for_a_set(void **state)
{
	enum { COUNT = 500 };

	(void)state;
	for (uint32_t round = 0; round < 40; round++) {
		shard_stage(shard, round % 2);
		assert_int_equal(try_keys(round * COUNT, COUNT, 1), WRITE_SET_OK);
		tick(5);
		for (uint32_t key = round * COUNT; key < (round + 1) * COUNT; key++)
			expect(key, 1, 1);
	}
	assert_true(store_evictions(rig.store, 0) > 0);
}

static void
open_large(uint32_t count, uint32_t len)
{
	shard->step_slice = SLICE;
	write_set_make_long(set);
	write_set_open(set, shard, &rig.now, 0);
	for (uint32_t key = 0; key < count; key++)
		put(key, len);
}

static uint32_t
close_in_slices(void)
{
	uint32_t slices = 1;

	for (; write_set_is_closing(set); slices++)
		write_set_close_slice(set, &rig.now);
	return slices;
}

static void
a_large_set_borrows_entries_and_is_submitted_whole(void **state)
{
	struct shard_stats stats;

	(void)state;
	shard_stage(shard, true);
	for (uint32_t len = 1; len <= 4; len++) {
		const uint64_t before = shard_written(shard);

		open_large(RIG_STEP_KEYS, len % 4);
		commit();
		shard_submit(shard);
		assert_int_equal(shard_written(shard), before + RIG_STEP_KEYS);
		assert_int_equal(store_submitted(rig.store, 0), before);
		assert_in_range(close_in_slices(), RIG_STEP_KEYS / SLICE, RIG_STEP_KEYS / SLICE + 1);
		assert_int_equal(store_submitted(rig.store, 0), before + RIG_STEP_KEYS);
		expect(RIG_STEP_KEYS - 1, len % 4, len - 1);
		do
			tick(10);
		while (shard_is_committing(shard));
		for (uint32_t key = 0; key < RIG_STEP_KEYS; key++)
			expect(key, len % 4, len % 4);
	}
	open_large(RIG_STEP_KEYS, 1);
	write_set_abort(set);
	assert_true(close_in_slices() > 1);
	tick(10);
	shard_stats(shard, &stats);
	assert_int_equal(stats.active_bytes, 0);
	assert_int_equal(shard->retired.loan, 0);
}

static void
a_large_set_fails_at_the_first_key_beyond_its_bound(void **state)
{
	const uint32_t key = RIG_STEP_KEYS;
	const struct lookup lookup = lookup_of(&key);

	(void)state;
	shard_stage(shard, true);
	open_large(RIG_STEP_KEYS, 1);
	put(0, 2);
	assert_int_equal(write_set_usage(set)->state, WRITE_SET_OK);
	assert_false(shard_remove_absent(shard, lookup.key, lookup.digest));
	assert_int_equal(write_set_usage(set)->state, WRITE_SET_TOO_LARGE);
	assert_int_equal(write_set_usage(set)->bound, WRITE_BOUND_KEYS);
	write_set_abort(set);
	close_in_slices();
	expect(0, 0, 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(readers_see_a_set_only_after_its_commit, start, stop),
		cmocka_unit_test_setup_teardown(a_flush_hides_all_of_a_set_or_makes_it_start_again, start, stop),
		cmocka_unit_test_setup_teardown(a_set_waits_for_entries_and_leaves_others_theirs, start, stop),
		cmocka_unit_test_setup_teardown(a_full_table_evicts_older_keys_for_a_set, start, stop),
		cmocka_unit_test_setup_teardown(a_large_set_borrows_entries_and_is_submitted_whole, start, stop),
		cmocka_unit_test_setup_teardown(a_large_set_fails_at_the_first_key_beyond_its_bound, start, stop),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
