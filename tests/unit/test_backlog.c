/* Unit tests of lib/replication/backlog: the keys that were written while an owner was absent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/prng.h"
#include "replication/backlog.h"
#include "ring/slot.h"

enum { SIZE = 1 << 12, KEYS = 300, ROUNDS = 20000 };

/* Distinct keys of varying length. */
static struct view
key_of(uint32_t number)
{
	static char key[64];
	int len = snprintf(key, sizeof key, "%u%.*s", number, (int)(number % 40),
	    "----------------------------------------");

	return view_of((const uint8_t *)key, (uint32_t)len);
}

/* Counts how often each key is listed from position `from` on. */
static void
read_all(const struct backlog *backlog, uint64_t from, uint32_t named[KEYS])
{
	struct view key;
	uint16_t slot;

	memset(named, 0, KEYS * sizeof *named);
	while (backlog_next(backlog, &from, backlog->end, &slot, &key)) {
		uint32_t number = 0;

		for (uint32_t i = 0; i < key.len && key.data[i] != '-'; i++)
			number = number * 10 + key.data[i] - '0';
		assert_true(number < KEYS && view_equal(key, key_of(number)));
		assert_int_equal(slot, slot_of_key(key));
		named[number]++;
	}
}

static void
a_reader_finds_every_key_written_since_its_position(void **state)
{
	struct prng prng = { .state = 5 };
	uint32_t named[KEYS], lost = 0, kept = 0;
	bool written[KEYS] = { false };
	struct backlog backlog;
	uint64_t position;

	(void)state;
	assert_true(backlog_init(&backlog, SIZE));
	position = backlog_checkpoint(&backlog);
	for (uint32_t i = 0; i < ROUNDS; i++) {
		uint32_t number = (uint32_t)prng_below(&prng, KEYS);

		backlog_add(&backlog, slot_of_key(key_of(number)), key_of(number));
		written[number] = true;
		assert_true(backlog.end - backlog.first <= SIZE);
		if (prng_below(&prng, 40) > 0)
			continue;
		if (position >= backlog.first) {
			read_all(&backlog, position, named);
			for (uint32_t k = 0; k < KEYS; k++)
				assert_int_equal(named[k] > 0, written[k]);
			kept++;
		} else {
			lost++;
		}
		position = backlog_checkpoint(&backlog);
		memset(written, 0, sizeof written);
	}
	assert_true(kept > 100 && lost > 0);
	backlog_deinit(&backlog);
}

static void
repeated_writes_of_a_key_take_one_entry(void **state)
{
	uint32_t named[KEYS];
	struct backlog backlog;
	uint64_t position;

	(void)state;
	assert_true(backlog_init(&backlog, SIZE));
	for (uint32_t i = 0; i < ROUNDS; i++)
		backlog_add(&backlog, slot_of_key(key_of(7)), key_of(7));
	read_all(&backlog, 0, named);
	assert_int_equal(named[7], 1);
	position = backlog_checkpoint(&backlog); /* a reader that starts here has not seen the key */
	backlog_add(&backlog, slot_of_key(key_of(7)), key_of(7));
	read_all(&backlog, position, named);
	assert_int_equal(named[7], 1);
	backlog_deinit(&backlog);
}

static void
keys_of_one_slot_that_are_written_in_turn_take_one_entry_each(void **state)
{
	enum { HOT = 5000 };
	struct backlog backlog;

	(void)state;
	assert_true(backlog_init(&backlog, 1 << 20));
	for (uint32_t i = 0; i < 10 * HOT; i++)
		backlog_add(&backlog, 0, view_of(&(uint32_t){ i % HOT }, sizeof i));
	assert_int_equal(backlog.end, HOT * 8); /* a head and a key of four bytes each */
	backlog_deinit(&backlog);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_reader_finds_every_key_written_since_its_position),
		cmocka_unit_test(repeated_writes_of_a_key_take_one_entry),
		cmocka_unit_test(keys_of_one_slot_that_are_written_in_turn_take_one_entry_each),
	};

	return cmocka_run_group_tests_name("backlog", tests, NULL, NULL);
}
