/*
 * leaves.h - one suite for the store's leaves and for their models.
 *
 * Purpose: tests/unit/test_leaves.c runs it against the models, tests/dpdk/
 *   test_store_leaves.c against jemalloc and liburcu. What the store
 *   relies on is written down here.
 */
#ifndef TESTS_CONFORMANCE_LEAVES_H
#define TESTS_CONFORMANCE_LEAVES_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/prng.h"
#include "store/arena.h"
#include "store/reclaim.h"

static void
an_arena_gives_apart_memory_and_counts_it(void **state)
{
	enum { BLOCKS = 4000 };
	static uint8_t *blocks[BLOCKS];
	static size_t sizes[BLOCKS];
	struct error error;
	struct arena *arena = arena_create(NULL, &error);
	struct prng prng = { 3 };
	uint64_t total = 0;

	(void)state;
	assert_non_null(arena);
	assert_true(arena_active(arena) < 65536);
	for (int i = 0; i < BLOCKS; i++) {
		sizes[i] = 1 + prng_below(&prng, i % 40 == 0 ? 300000 : 1500);
		blocks[i] = arena_take(arena, sizes[i]);
		assert_non_null(blocks[i]);
		memset(blocks[i], i & 0xff, sizes[i]);
		assert_true(arena_rounded(sizes[i]) >= sizes[i]);
		total += arena_cost(sizes[i]);
	}
	assert_true(arena_active(arena) >= total);
	for (int i = 0; i < BLOCKS; i++) {
		assert_int_equal(blocks[i][0], i & 0xff);
		assert_int_equal(blocks[i][sizes[i] - 1], i & 0xff);
		arena_give(arena, blocks[i], sizes[i]);
	}
	arena_flush(arena);
	arena_trim(arena);
	assert_true(arena_active(arena) < 65536);
	arena_destroy(arena);
}

/* A class costs little more than its size, with the unused end of its slabs. */
static void
every_small_class_fills_its_pages_and_frees_them(void **state)
{
	enum { BYTES = 1 << 20 };
	static void *blocks[BYTES / 16];
	struct error error;
	struct arena *arena = arena_create(NULL, &error);

	(void)state;
	assert_non_null(arena);
	assert_int_equal(arena_rounded(1024 + 32), 1104);
	for (size_t size = 16; size <= 2048; size = arena_rounded(size + 1)) {
		for (size_t i = 0; i < BYTES / size; i++) {
			blocks[i] = arena_take(arena, size);
			assert_true(blocks[i] && (uintptr_t)blocks[i] % 16 == 0);
			memset(blocks[i], 0xff, size);
		}
		assert_true(arena_active(arena) < BYTES + BYTES / 32 + 65536);
		for (size_t i = 0; i < BYTES / size; i++)
			arena_give(arena, blocks[i], size);
		arena_flush(arena);
		assert_int_equal(arena_active(arena), 0);
	}
	arena_destroy(arena);
}

/* The reserve of a full shard is a twelfth, and must not go to what the items' sizes leave out. */
static void
every_class_costs_what_the_store_counts(void **state)
{
	enum { BYTES = 4 << 20 };
	static void *blocks[BYTES / 16];
	struct error error;
	struct arena *arena = arena_create(NULL, &error);

	(void)state;
	assert_non_null(arena);
	for (size_t below = 0; below <= 1 << 20; below = arena_rounded(below + 1)) {
		const size_t sizes[] = { below < 16 ? 16 : below + 1, arena_rounded(below + 1) };

		for (const size_t *size = sizes; size < sizes + 2; size++) {
			const size_t count = BYTES / arena_cost(*size), counted = count * arena_cost(*size);

			for (size_t i = 0; i < count; i++)
				assert_non_null(blocks[i] = arena_take(arena, *size));
			arena_flush(arena);
			assert_in_range(arena_active(arena), counted, counted + counted / 40);
			for (size_t i = 0; i < count; i++)
				arena_give(arena, blocks[i], *size);
		}
	}
	arena_destroy(arena);
}

static void
destroying_an_arena_gives_everything_back(void **state)
{
	struct error error;
	struct arena *arena = arena_create(NULL, &error);

	(void)state;
	assert_non_null(arena);
	for (int i = 0; i < 100; i++)
		assert_non_null(arena_take(arena, 100 + 1000 * (size_t)i));
	arena_destroy(arena); /* the sanitizers look for leaks */
}

/* True once the stamp's grace period is over; waits up to a second for it. */
static bool
completes(uint64_t stamp, bool quiescent)
{
	const struct timespec pause = { 0, 1000000 };

	for (int i = 0; i < (quiescent ? 1000 : 50); i++) {
		if (quiescent)
			reclaim_quiescent();
		if (reclaim_completed() > stamp)
			return true;
		nanosleep(&pause, NULL);
	}
	return false;
}

static void
a_grace_period_waits_for_readers_online_only(void **state)
{
	struct error error;
	uint64_t stamp;

	(void)state;
	assert_int_equal(reclaim_start(&error), STATUS_OK);
	reclaim_register();
	stamp = reclaim_stamp();
	assert_false(completes(stamp, false));
	assert_true(completes(stamp, true));
	stamp = reclaim_stamp();
	reclaim_offline();
	assert_true(completes(stamp, false));
	reclaim_online();
	stamp = reclaim_stamp();
	assert_false(completes(stamp, false));
	reclaim_unregister();
	assert_true(completes(stamp, false));
	reclaim_stop();
}

static const struct CMUnitTest leaf_tests[] = {
	cmocka_unit_test(an_arena_gives_apart_memory_and_counts_it),
	cmocka_unit_test(every_small_class_fills_its_pages_and_frees_them),
	cmocka_unit_test(every_class_costs_what_the_store_counts),
	cmocka_unit_test(destroying_an_arena_gives_everything_back),
	cmocka_unit_test(a_grace_period_waits_for_readers_online_only),
};

#endif
