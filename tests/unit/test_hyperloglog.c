/* HyperLogLogs (collection/hyperloglog.h). The expected bytes and counts are those of Valkey 9.1. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "collection/hyperloglog.h"

#define BYTES(text) view_of(text, sizeof(text) - 1)
#define SPARSE "HYLL\1\0\0\0\0\0\0\0\0\0\0\x80"

static uint8_t rooms[3][HLL_DENSE_LEN];

static struct hll
numbers(uint8_t *room, uint32_t from, uint32_t end)
{
	struct hll hll = { hll_empty(), room };
	char text[16];

	for (uint32_t i = from; i < end; i++)
		hll_add(&hll, view_of(text, (uint32_t)snprintf(text, sizeof text, "%u", i)));
	assert_int_equal(hll_check(hll.value), HLL_SOUND);
	return hll;
}

static void
a_small_value_has_the_bytes_of_valkey(void **state)
{
	struct hll hll = { hll_empty(), rooms[0] };

	(void)state;
	assert_int_equal(hll_count(hll.value), 0);
	assert_true(hll_add(&hll, BYTES("a")) && hll_add(&hll, BYTES("b")) && hll_add(&hll, BYTES("c")));
	assert_false(hll_add(&hll, BYTES("b")));
	assert_true(view_equal(hll.value, BYTES(SPARSE "\x60\xf3\x80\x50\xb1\x84\x4b\xfb\x80\x42\x5a")));
}

static void
estimates_and_lengths_are_those_of_valkey(void **state)
{
	static const uint32_t cases[][3] = { { 100, 100, 287 }, { 1000, 1001, 1923 }, { 100000, 99565, 12304 } };

	(void)state;
	for (uint32_t i = 0; i < 3; i++) {
		const struct view value = numbers(rooms[0], 0, cases[i][0]).value;
		uint8_t registers[HLL_REGISTERS] = { 0 };

		assert_int_equal(hll_count(value), cases[i][1]);
		hll_merge(registers, value); /* hll_add() alone does not join equal neighbours */
		assert_int_equal(hll_compose(registers, true, rooms[1]).len, cases[i][2]);
		assert_int_equal(hll_is_dense(value), i == 2);
	}
}

static void
a_merge_equals_the_union_in_either_encoding(void **state)
{
	(void)state;
	for (uint32_t count = 3; count < 20000; count *= 3) {
		uint8_t merged[HLL_REGISTERS] = { 0 }, whole[HLL_REGISTERS] = { 0 };

		hll_merge(merged, numbers(rooms[0], 0, count / 3).value);
		hll_merge(merged, numbers(rooms[1], count / 4, count).value);
		hll_merge(whole, numbers(rooms[2], 0, count).value);
		assert_memory_equal(merged, whole, sizeof whole);
		for (int may_be_sparse = 0; may_be_sparse < 2; may_be_sparse++) {
			const struct view value = hll_compose(whole, may_be_sparse, rooms[0]);

			assert_int_equal(hll_is_dense(value), !may_be_sparse || count > 2000);
			memset(merged, 0, sizeof merged);
			hll_merge(merged, value);
			assert_memory_equal(merged, whole, sizeof whole);
			assert_int_equal(hll_count(value), hll_count_registers(whole));
		}
	}
}

static void
an_addition_outdates_the_stored_count(void **state)
{
	struct hll hll = { BYTES("HYLL\1\0\0\0\7\0\0\0\0\0\0\0\x7f\xff"), rooms[0] };

	(void)state;
	assert_int_equal(hll_stored_count(hll.value), 7);
	assert_true(hll_add(&hll, BYTES("a")));
	assert_true(hll_stored_count(hll.value) < 0);
	assert_int_equal(hll_count(hll.value), 1);
}

static void
other_strings_are_told_from_damaged_values(void **state)
{
	(void)state;
	assert_int_equal(hll_check(BYTES("HYLL")), HLL_FOREIGN);
	assert_int_equal(hll_check(BYTES("an ordinary string")), HLL_FOREIGN);
	assert_int_equal(hll_check(view_of(numbers(rooms[0], 0, 5000).value.data, HLL_DENSE_LEN - 1)), HLL_FOREIGN);
	assert_int_equal(hll_check(BYTES(SPARSE "\x7f\xff")), HLL_SOUND);
	assert_int_equal(hll_check(BYTES(SPARSE "\x7f\xfe")), HLL_DAMAGED);     /* one register is missing */
	assert_int_equal(hll_check(BYTES(SPARSE "\x7f\xff\x80")), HLL_DAMAGED); /* one too many */
	assert_int_equal(hll_check(BYTES(SPARSE "\x7f")), HLL_DAMAGED);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_small_value_has_the_bytes_of_valkey),
		cmocka_unit_test(estimates_and_lengths_are_those_of_valkey),
		cmocka_unit_test(a_merge_equals_the_union_in_either_encoding),
		cmocka_unit_test(an_addition_outdates_the_stored_count),
		cmocka_unit_test(other_strings_are_told_from_damaged_values),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
