/* The keys that a step reports for a listing are found again, and damaged bytes are never read beyond their end. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/prng.h"
#include "proto/resp/delegate/changed_keys.h"
#include "tests/support/seed.h"

enum { NAMES = 64 };

static struct blocks blocks;

static struct view
name_of(uint32_t number)
{
	static char name[16];

	return view_of(name, (uint32_t)snprintf(name, sizeof name, "\r\n%u", number * 7919 % 1000));
}

/* `chosen` has a bit for each name. */
static struct changed_keys
compose(uint64_t chosen)
{
	struct changed_keys keys = { 0 };
	uint8_t bytes[1024];
	struct writer out = writer_of(bytes, sizeof bytes);

	writer_bytes(&out, "$0\r\n", 4); /* only the scan for the reply's end reads this length */
	for (uint32_t i = 0; i < NAMES; i++)
		if (chosen >> i & 1)
			changed_key_put(&out, (struct changed_key){ name_of(i), (uint8_t)i, CHANGED_KEY_MISSING });
	writer_bytes(&out, "\r\n", 2);
	assert_true(resp_piece_add(&keys.reply, &blocks, bytes, (uint32_t)(out.at - bytes)));
	return keys;
}

static void
each_key_is_found_and_no_other(void **state)
{
	struct prng prng = { test_seed(1) };

	(void)state;
	for (uint32_t round = 0; round < 1000; round++) {
		const uint64_t chosen = prng_next(&prng) >> round % NAMES;
		struct changed_keys keys = compose(chosen);

		assert_true(changed_keys_read(&keys, &blocks));
		assert_int_equal(keys.count, __builtin_popcountll(chosen));
		for (uint32_t i = 0; i < NAMES; i++)
			assert_int_equal(changed_keys_has(&keys, name_of(i)), chosen >> i & 1);
		for (uint32_t i = 0; i < keys.count; i++) {
			const struct changed_key key = changed_keys_at(&keys, i);

			assert_true(view_equal(key.name, name_of(key.before)));
		}
		changed_keys_clear(&keys, &blocks);
	}
	assert_int_equal(blocks.used, 0);
}

static void
names_stay_within_a_damaged_reply(void **state)
{
	struct prng prng = { test_seed(2) };

	(void)state;
	for (uint32_t round = 0; round < 20000; round++) {
		struct changed_keys keys = compose(prng_next(&prng));

		keys.reply.bytes[prng_below(&prng, keys.reply.len)] = (uint8_t)prng_next(&prng);
		keys.reply.len -= (uint32_t)prng_below(&prng, keys.reply.len);
		if (!changed_keys_read(&keys, &blocks))
			assert_int_equal(keys.count, 0);
		for (uint32_t i = 0; i < keys.count; i++) {
			const struct view name = changed_keys_at(&keys, i).name;

			assert_in_range(name.data + name.len - keys.reply.bytes, 0, keys.reply.len);
		}
		changed_keys_clear(&keys, &blocks);
	}
	assert_int_equal(blocks.used, 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(each_key_is_found_and_no_other),
		cmocka_unit_test(names_stay_within_a_damaged_reply) };

	CHECK(blocks_init(&blocks, BLOCK_MAX));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
