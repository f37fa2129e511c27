/* Which clients have cached which keys, when there are more than the table holds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/prng.h"
#include "serve/notify/track_table.h"

static struct view
key_of(uint32_t number, char text[128])
{
	return view_of(text, (uint32_t)snprintf(text, 128, "%s%u",
	    number % 3 ? "key-" : "a-key-whose-name-is-longer-than-what-an-entry-has-room-for-which-is-told-", number));
}

/* Few digests, so that keys share them. */
static uint64_t
digest_of(uint32_t number)
{
	return number / 2 * 0x9e3779b97f4a7c15ull;
}

static void
all_clients_of_a_key_are_found_once(void **state)
{
	struct track_table table;
	struct track_entry entry;
	uint64_t found = 0;
	char text[128];

	(void)state;
	assert_true(track_table_init(&table, 64, 0));
	for (uint32_t round = 0; round < 2; round++) /* the second time they are there */
		for (uint32_t client = 0; client < 40; client++)
			for (uint32_t key = 0; key < 10; key++)
				assert_false(track_table_put(&table, digest_of(key), key_of(key, text), client,
				    client + 1, &entry));
	while (track_table_take(&table, digest_of(3), key_of(3, text), &entry)) {
		assert_true(entry.cache_id == entry.connection + 1 && !(found >> entry.connection & 1));
		found |= 1ull << entry.connection;
	}
	assert_true(found == (1ull << 40) - 1);
	assert_true(track_table_take(&table, digest_of(2), key_of(2, text), &entry));
	track_table_deinit(&table);
}

/* Every key is either in the table, or was evicted and returned to the caller. */
static void
a_full_table_returns_the_entries_that_it_evicts(void **state)
{
	static bool present[2 * TRACK_ENTRIES_MIN];
	struct track_table table;
	struct track_entry entry;
	struct prng prng = { 3 };
	uint32_t count = 0;
	char text[128];

	(void)state;
	assert_true(track_table_init(&table, 64, 0));
	for (uint32_t i = 0; i < 4 * TRACK_ENTRIES_MIN; i++) {
		uint32_t key = prng_below(&prng, 2 * TRACK_ENTRIES_MIN);

		if (prng_below(&prng, 8) == 0) {
			assert_int_equal(track_table_take(&table, digest_of(key), key_of(key, text), &entry),
			    present[key]);
			count -= present[key];
			present[key] = false;
			continue;
		}
		while (track_table_put(&table, digest_of(key), key_of(key, text), key, 1, &entry)) {
			assert_true(present[entry.connection]);
			assert_true(view_equal(track_table_name(&table, &entry), key_of(entry.connection, text)));
			present[entry.connection] = false;
			count--;
		}
		count += !present[key];
		present[key] = true;
		assert_true(count <= TRACK_ENTRIES_MIN);
	}
	assert_true(count > TRACK_ENTRIES_MIN / 10 * 8);
	track_table_deinit(&table);
}

/* The ring buffer of long names is full long before the table is. */
static void
long_keys_are_evicted_in_order_with_their_whole_names(void **state)
{
	enum { LEN = 8191, FIT = TRACK_NAMES_SIZE / 8200, KEYS = 3 * FIT };
	static char text[LEN + 1], expected[LEN + 1];
	struct track_table table;
	struct track_entry entry;
	uint32_t evicted = 0;

	(void)state;
	assert_true(track_table_init(&table, 64, 0));
	for (uint32_t key = 0; key < KEYS; key++) {
		snprintf(text, sizeof text, "%0*u", LEN, key);
		while (track_table_put(&table, digest_of(key), view_of(text, LEN), 0, 1, &entry)) {
			snprintf(expected, sizeof expected, "%0*u", LEN, evicted++);
			assert_true(view_equal(track_table_name(&table, &entry), view_of(expected, LEN)));
		}
	}
	assert_int_equal(evicted, KEYS - FIT);
	track_table_deinit(&table);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_clients_of_a_key_are_found_once),
		cmocka_unit_test(a_full_table_returns_the_entries_that_it_evicts),
		cmocka_unit_test(long_keys_are_evicted_in_order_with_their_whole_names),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
