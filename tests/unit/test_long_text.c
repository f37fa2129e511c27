/* The pool of long texts (base/long_text.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/long_text.h"

enum { MIB = 1 << 20 };

static void
only_one_text_may_grow_beyond_the_pool(void **state)
{
	struct long_text_pool pool = { 0 };
	struct long_texts texts = { &pool, .limit = 4 * MIB };
	struct long_text *first = long_text_take(&texts, 2 * MIB, false);
	struct long_text *second = long_text_take(&texts, 2 * MIB, false);

	(void)state;
	assert_true(long_text_grow(first, LONG_TEXT_MAX, false));
	assert_true(long_text_grow(second, 4 * MIB, false));
	assert_false(long_text_grow(second, 4 * MIB + 1, false));
	assert_null(long_text_take(&texts, 1, false));
	long_text_give(first);
	assert_true(long_text_grow(second, LONG_TEXT_MAX, false));
	long_text_give(second);
	assert_int_equal(pool.bytes, 0);
}

static void
a_spare_is_used_again_until_it_is_idle(void **state)
{
	struct long_text_pool pool = { 0 };
	struct long_texts texts = { &pool, .limit = 4 * MIB };
	struct long_text *text = long_text_take(&texts, 2 * MIB, false);

	(void)state;
	long_text_give(text);
	assert_ptr_equal(long_text_take(&texts, MIB, false), text);
	long_text_give(text);
	long_texts_tick(&texts, &(struct now){ .mono_ns = NS_PER_SEC });
	assert_int_equal(pool.bytes, 2 * MIB);
	long_texts_tick(&texts, &(struct now){ .mono_ns = 2 * NS_PER_SEC });
	assert_int_equal(pool.bytes, 0);
}

static void
a_text_is_used_again_only_after_its_last_reader(void **state)
{
	struct long_text_pool pool = { 0 };
	struct long_texts texts = { &pool, .limit = 4 * MIB };
	struct long_text *text = long_text_take(&texts, MIB, false), *other;

	(void)state;
	text->bytes[0] = 7;
	long_text_hold(text);
	long_text_give(text);
	assert_int_equal(pool.bytes, 0);
	other = long_text_take(&texts, MIB, false);
	assert_ptr_not_equal(other, text);
	assert_int_equal(text->bytes[0], 7);
	long_text_let_go(text);
	assert_ptr_equal(long_text_take(&texts, MIB, false), text);
	assert_int_equal(pool.bytes, 2 * MIB);
	long_text_give(text);
	long_text_give(other);
	long_texts_tick(&texts, NULL);
	assert_int_equal(pool.bytes, 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_one_text_may_grow_beyond_the_pool),
		cmocka_unit_test(a_spare_is_used_again_until_it_is_idle),
		cmocka_unit_test(a_text_is_used_again_only_after_its_last_reader),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
