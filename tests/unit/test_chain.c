/* Unit tests of lib/store/chain: order, chunks that pass between chains, sweeping. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/prng.h"
#include "store/chain.h"

static struct chain_pool
new_pool(uint64_t records, uint32_t words, uint32_t chains)
{
	struct chain_pool pool;
	struct error error;

	assert_int_equal(chain_pool_init(&pool, records, words, chains, 1, &error), STATUS_OK);
	return pool;
}

static void
records_come_out_in_order_and_chunks_go_back(void **state)
{
	struct chain_pool pool = new_pool(1000, 2, 1);
	struct chain chain;

	(void)state;
	chain_init(&pool, &chain);
	assert_null(chain_peek(&pool, &chain));
	for (uint32_t round = 0; round < 3; round++) {
		for (uint32_t i = 0; i < 1000; i++) {
			uint32_t record[2] = { i, round };

			assert_true(chain_push(&pool, &chain, 0, record));
		}
		for (uint32_t i = 0; i < 1000; i++) {
			const uint32_t *record = chain_peek(&pool, &chain);

			assert_true(record[0] == i && record[1] == round);
			chain_drop(&pool, &chain);
		}
		assert_int_equal(chain.count, 0);
		assert_int_equal(pool.used, 0);
	}
	/* A thousand records of 2 words need 34 chunks, whatever the rounds. */
	assert_int_equal(chain_pool_bytes(&pool), 34 * CHAIN_CHUNK_BYTES);
	chain_pool_deinit(&pool);
}

static void
a_pool_without_chunks_says_so(void **state)
{
	struct chain_pool pool = new_pool(60, 1, 1);
	struct chain chain;
	uint32_t record = 7, pushed = 0;

	(void)state;
	chain_init(&pool, &chain);
	while (chain_push(&pool, &chain, 0, &record))
		pushed++;
	assert_int_equal(pushed, pool.chunk_count * CHAIN_CHUNK_WORDS);
	chain_drop(&pool, &chain);
	assert_false(chain_push(&pool, &chain, 0, &record)); /* the first chunk still holds records */
	chain_pool_deinit(&pool);
}

static bool
keeps(uint32_t value, uint32_t dropped)
{
	return value % 8 >= dropped;
}

/* Sweeps `chunks` chunks, dropping values whose remainder by 8 is below `dropped`. */
static void
sweep(struct chain_pool *pool, struct chain *chain, uint32_t chunks, uint32_t dropped)
{
	while (chunks-- > 0) {
		struct chain_chunk chunk;

		if (!chain_sweep_take(pool, chain, &chunk))
			continue;
		for (uint32_t i = chunk.begin; i < chunk.end; i++)
			if (keeps(chunk.words[i], dropped))
				chain_sweep_keep(pool, chain, 0, chunk.words[i]);
	}
}

static void
a_sweep_keeps_the_order_and_gives_chunks_back(void **state)
{
	struct chain_pool pool = new_pool(6000, 1, 1);
	struct chain chain;

	(void)state;
	chain_init(&pool, &chain);
	for (uint32_t dropped = 0; dropped <= 8; dropped++) {
		chain_sweep_restart(&pool, &chain);
		for (uint32_t i = 0; i < 6000; i++)
			assert_true(chain_push(&pool, &chain, 0, &i));
		for (uint32_t i = 0; i < 37; i++)
			chain_drop(&pool, &chain);
		sweep(&pool, &chain, 102, dropped);
		assert_true(pool.used <= chain.count / CHAIN_CHUNK_WORDS + 2);
		for (uint32_t i = 37; i < 6000; i++) {
			if (!keeps(i, dropped))
				continue;
			assert_int_equal(*chain_peek(&pool, &chain), i);
			chain_drop(&pool, &chain);
		}
		assert_int_equal(chain.count, 0);
		assert_int_equal(pool.used, 0);
	}
	chain_pool_deinit(&pool);
}

static void
records_behind_the_oldest_are_found_across_chunks(void **state)
{
	struct chain_pool pool = new_pool(100, 2, 1);
	struct chain chain;

	(void)state;
	chain_init(&pool, &chain);
	assert_null(chain_peek_ahead(&pool, &chain, 0));
	for (uint32_t i = 0; i < 100; i++)
		assert_true(chain_push(&pool, &chain, 0, (uint32_t[]){ i, 0 }));
	assert_null(chain_peek_ahead(&pool, &chain, CHAIN_CHUNK_WORDS)); /* it is in the third chunk */
	for (uint32_t i = 0; i < 100; i++) {
		if (i + 8 < 100)
			assert_int_equal(*chain_peek_ahead(&pool, &chain, 8), i + 8);
		else
			assert_null(chain_peek_ahead(&pool, &chain, 8));
		chain_drop(&pool, &chain);
	}
	chain_pool_deinit(&pool);
}

/* Pushes, drops and sweeps in any order: what stays comes out in order. */
static void
sweeping_while_the_queue_moves_loses_nothing(void **state)
{
	struct chain_pool pool = new_pool(4000, 1, 1);
	struct prng prng = { 5 };
	struct chain chain;
	uint32_t next = 0, last = 0;
	uint64_t keepers = 0; /* queued values that no sweep may drop */

	(void)state;
	chain_init(&pool, &chain);
	for (int step = 0; step < 300000; step++) {
		uint64_t choice = prng_below(&prng, 20);

		if (choice < 10 && keepers < 2000) {
			next++;
			assert_true(chain_push(&pool, &chain, 0, &next));
			keepers += keeps(next, 5);
		} else if (choice < 17 && chain.count > 0) {
			uint32_t value = *chain_peek(&pool, &chain);

			assert_true(value > last);
			last = value;
			keepers -= keeps(value, 5);
			chain_drop(&pool, &chain);
		} else {
			sweep(&pool, &chain, 1, 5);
		}
		assert_true(chain.count >= keepers);
	}
	sweep(&pool, &chain, 400, 5);
	assert_int_equal(chain.count, keepers);
	chain_pool_deinit(&pool);
}

static void
a_round_ends_although_records_keep_coming(void **state)
{
	struct chain_pool pool = new_pool(1000, 1, 1);
	struct chain_chunk chunk;
	struct chain chain;
	uint32_t steps = 0;

	(void)state;
	chain_init(&pool, &chain);
	do
		assert_true(chain_push(&pool, &chain, 0, &steps) && ++steps < 10);
	while (chain_sweep_take(&pool, &chain, &chunk));
	chain_pool_deinit(&pool);
}

/* A record is its own number, and each sweep moves it to the next lane, as the growth of a table does. */
static void
lanes_keep_their_records_and_about_the_order(void **state)
{
	enum { LANES = 16, RECORDS = 50000, DISORDER = 4 * LANES * CHAIN_CHUNK_WORDS };
	static uint8_t lanes[8 * RECORDS];
	struct prng prng = { 7 };
	struct chain_pool pool;
	struct chain chain;
	struct error error;
	uint32_t pushed = 0, dropped = 0;

	(void)state;
	assert_int_equal(chain_pool_init(&pool, RECORDS, 1, 1, LANES, &error), STATUS_OK);
	chain_init(&pool, &chain);
	while (dropped < sizeof lanes) {
		struct chain_chunk chunk;

		while (chain.count < RECORDS && pushed < sizeof lanes) {
			lanes[pushed] = (uint8_t)prng_below(&prng, LANES);
			assert_true(chain_push(&pool, &chain, lanes[pushed], &pushed));
			pushed++;
		}
		if (prng_below(&prng, 40) == 0 && chain_sweep_take(&pool, &chain, &chunk))
			for (uint32_t i = chunk.begin; i < chunk.end; i++) {
				lanes[chunk.words[i]] = (uint8_t)((chunk.lane + 1) % LANES);
				chain_sweep_keep(&pool, &chain, lanes[chunk.words[i]], chunk.words[i]);
			}
		const uint32_t record = *chain_peek(&pool, &chain);

		assert_int_equal(chain_peek_lane(&pool, &chain), lanes[record]);
		assert_in_range(record + DISORDER, dropped, dropped + 2 * DISORDER);
		lanes[record] = LANES; /* it comes only once */
		chain_drop(&pool, &chain);
		dropped++;
	}
	assert_true(chain.count == 0 && pool.used == 0);
	chain_pool_deinit(&pool);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(records_come_out_in_order_and_chunks_go_back),
		cmocka_unit_test(a_pool_without_chunks_says_so),
		cmocka_unit_test(a_sweep_keeps_the_order_and_gives_chunks_back),
		cmocka_unit_test(records_behind_the_oldest_are_found_across_chunks),
		cmocka_unit_test(sweeping_while_the_queue_moves_loses_nothing),
		cmocka_unit_test(a_round_ends_although_records_keep_coming),
		cmocka_unit_test(lanes_keep_their_records_and_about_the_order),
	};

	return cmocka_run_group_tests_name("chain", tests, NULL, NULL);
}
