/* Patches: their format, what a reader refuses, and random edits. test_patches.py has their sizes for real commands. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/prng.h"
#include "tests/support/patch_check.h"
#include "tests/support/seed.h"

enum { LEN_MAX = 8192, SET_FLAGS = 0x53455431, SORTED_SET_FLAGS = 0x5a535431, HASH_FLAGS = 0x48534831 };

static const uint8_t sample_base[] = "0123456789\1\0\0\0\2\0\0";
/* "ab", 4 bytes from byte 3, "c", two words from byte 10 less 2, "d" */
static const uint8_t sample[] = { 0x1c, 0x77, 0x73, 0x6e, 0x80, 0xb8, 0x87, 0x5f, 16, 0, 0, 7, 2, 8, 3, 1, 17, 10, 3,
	'a', 'b', 'c', 'd' };

static bool
fits(const uint8_t *patch, uint32_t len)
{
	return patch_fits(view_of(patch, len), view_of(sample_base, sizeof sample_base));
}

static void
the_format_stays_as_it_is(void **state)
{
	uint8_t result[16];

	(void)state;
	assert_true(fits(sample, sizeof sample));
	patch_apply(view_of(sample, sizeof sample), view_of(sample_base, sizeof sample_base), result);
	assert_memory_equal(result, "ab3456c\xff\xff\xff\xff\0\0\0\0d", sizeof result);
}

static void
a_patch_that_is_damaged_or_for_another_base_does_not_fit(void **state)
{
	/* the checksum, both lengths, a gap, a size, an offset, half a word, and a number without an end */
	static const uint8_t edits[][2] = { { 0, 0 }, { 8, 17 }, { 11, 200 }, { 12, 4 }, { 13, 10 }, { 17, 11 },
		{ 16, 13 }, { 18, 0x80 } };
	uint8_t bytes[sizeof sample];

	(void)state;
	for (uint32_t len = 0; len < sizeof sample; len++)
		assert_false(fits(sample, len));
	for (size_t i = 0; i < sizeof edits / sizeof *edits; i++) {
		memcpy(bytes, sample, sizeof bytes);
		bytes[edits[i][0]] = edits[i][1];
		assert_false(fits(bytes, sizeof bytes));
	}
	assert_false(patch_fits(view_of(sample, sizeof sample), view_of(sample_base, sizeof sample_base - 1)));
}

/* Replaces a few bytes with others, moves a piece, or raises some words. Returns the new length. */
static uint32_t
edit(struct prng *prng, uint8_t *value, uint32_t len)
{
	const uint32_t at = 12 + (uint32_t)prng_below(prng, len - 64), gone = (uint32_t)prng_below(prng, 16);
	const uint32_t added = (uint32_t)prng_below(prng, 16), from = (uint32_t)prng_below(prng, len - 32);

	if (prng_below(prng, 4) == 0) {
		for (uint32_t i = at / 4 * 4; i < at + 40; i += 4)
			store_le32(value + i, load_le32(value + i) + added - gone);
		return len;
	}
	memmove(value + at + added, value + at + gone, len - at - gone);
	memmove(value + at, value + from, added);
	return len + added - gone;
}

static void
random_edits_come_back_in_every_layout(void **state)
{
	static const uint32_t flags[] = { HASH_FLAGS, SET_FLAGS, SORTED_SET_FLAGS, 0 };
	static uint8_t base[LEN_MAX], result[2 * LEN_MAX];
	struct prng prng = { test_seed(1) };
	uint32_t made = 0;

	(void)state;
	for (uint32_t round = 0; round < 2000; round++) {
		const uint32_t base_len = 600 + (uint32_t)prng_below(&prng, round % 8 ? 600 : LEN_MAX - 600);
		const uint64_t alphabet = round % 3 ? 256 : 2;
		uint32_t len = base_len;

		for (uint32_t i = 0; i < len; i++)
			base[i] = (uint8_t)prng_below(&prng, alphabet);
		store_le32(base + 4, (uint32_t)prng_below(&prng, 50));
		memcpy(result, base, len);
		store_le32(result + 4, load_le32(base + 4) + (uint32_t)prng_below(&prng, 3) - 1);
		for (uint64_t edits = prng_below(&prng, round % 5 ? 4 : 30); edits > 0; edits--)
			len = edit(&prng, result, len);
		made += patch_round_trip(view_of(base, base_len), view_of(result, len), flags[round % 4] == 0,
		    flags[round % 4]) > 0;
	}
	assert_in_range(made, 1400, 2000);
}

static void
distant_edits_cost_only_their_bytes_and_other_values_get_no_patch(void **state)
{
	static uint8_t base[LEN_MAX], result[LEN_MAX];
	struct prng prng = { 1 };

	(void)state;
	for (uint32_t i = 0; i < LEN_MAX; i++) {
		base[i] = (uint8_t)prng_next(&prng);
		result[i] = (uint8_t)prng_next(&prng);
	}
	assert_int_equal(patch_round_trip(view_of(base, LEN_MAX), view_of(result, LEN_MAX), false, HASH_FLAGS), 0);
	memcpy(result + 10, base, 1000);
	memcpy(result + 1020, base + 1000, LEN_MAX - 1030);
	assert_in_range(patch_round_trip(view_of(base, LEN_MAX), view_of(result, LEN_MAX), false, HASH_FLAGS), 1, 80);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_format_stays_as_it_is),
		cmocka_unit_test(a_patch_that_is_damaged_or_for_another_base_does_not_fit),
		cmocka_unit_test(random_edits_come_back_in_every_layout),
		cmocka_unit_test(distant_edits_cost_only_their_bytes_and_other_values_get_no_patch),
	};

	return cmocka_run_group_tests_name("patches", tests, NULL, NULL);
}
