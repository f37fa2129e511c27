/* Unit tests of tests/sim/checkers/linear: histories that are linearizable, and histories that are not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/prng.h"
#include "tests/sim/checkers/linear.h"

enum { NEVER = -1 };

/* Called, answered, kind, value, result, expected. */
#define OP(from, to, what, in, out, old) { \
	.called = (from), .answered = (to) == NEVER ? LINEAR_PENDING : (uint64_t)(to), \
	.kind = LINEAR_##what, .value = (in), .result = (out), .expected = (old) }
#define RIGHT(...) \
	assert_int_equal(check((struct linear_op[]){ __VA_ARGS__ }, \
	    sizeof (struct linear_op[]){ __VA_ARGS__ }), LINEAR_RIGHT)
#define WRONG(...) \
	assert_int_equal(check((struct linear_op[]){ __VA_ARGS__ }, \
	    sizeof (struct linear_op[]){ __VA_ARGS__ }), LINEAR_WRONG)

static enum linear_verdict
check(const struct linear_op *ops, size_t size)
{
	return linear_check(ops, (uint32_t)(size / sizeof *ops));
}

static void
reads_see_the_last_write_that_was_answered(void **state)
{
	(void)state;
	RIGHT(OP(1, 2, SET, 10, 0, 0), OP(3, 4, READ, 0, 10, 0));
	WRONG(OP(1, 2, SET, 10, 0, 0), OP(3, 4, READ, 0, 0, 0));
	WRONG(OP(1, 2, SET, 10, 0, 0), OP(3, 4, SET, 20, 0, 0), OP(5, 6, READ, 0, 10, 0));
}

static void
reads_during_a_write_see_either_value_but_do_not_go_back(void **state)
{
	(void)state;
	RIGHT(OP(1, 6, SET, 10, 0, 0), OP(2, 3, READ, 0, 0, 0), OP(4, 5, READ, 0, 10, 0));
	WRONG(OP(1, 6, SET, 10, 0, 0), OP(2, 3, READ, 0, 10, 0), OP(4, 5, READ, 0, 0, 0));
}

static void
a_write_of_unknown_outcome_happens_late_or_never(void **state)
{
	(void)state;
	RIGHT(OP(1, NEVER, SET, 10, 0, 0), OP(2, 3, READ, 0, 0, 0), OP(4, 5, READ, 0, 10, 0));
	RIGHT(OP(1, NEVER, SET, 10, 0, 0), OP(2, 3, READ, 0, 0, 0), OP(4, 5, READ, 0, 0, 0));
	WRONG(OP(1, NEVER, SET, 10, 0, 0), OP(2, 3, READ, 0, 10, 0), OP(4, 5, READ, 0, 0, 0));
	WRONG(OP(1, 2, READ, 0, 10, 0), OP(3, NEVER, SET, 10, 0, 0));
}

static void
counters_count_each_increment_once(void **state)
{
	(void)state;
	RIGHT(OP(1, 4, INCR, 1, 2, 0), OP(2, 3, INCR, 1, 1, 0));
	WRONG(OP(1, 4, INCR, 1, 1, 0), OP(2, 3, INCR, 1, 1, 0));
	WRONG(OP(1, 2, INCR, 1, 2, 0), OP(3, 4, INCR, 1, 1, 0));
	/* The first increment does not create the key. */
	RIGHT(OP(1, 2, INCR, 0, 0, 0), OP(3, 4, INCR, 1, 1, 0), OP(5, 6, INCR, 0, 2, 0));
}

static void
one_of_two_concurrent_adds_or_swaps_wins(void **state)
{
	(void)state;
	RIGHT(OP(1, 4, ADD, 10, 1, 0), OP(2, 3, ADD, 20, 0, 0), OP(5, 6, READ, 0, 10, 0));
	WRONG(OP(1, 4, ADD, 10, 1, 0), OP(2, 3, ADD, 20, 1, 0));
	WRONG(OP(1, 4, ADD, 10, 0, 0), OP(2, 3, ADD, 20, 0, 0));
	RIGHT(OP(1, 2, SET, 5, 0, 0), OP(3, 6, CAS, 10, 1, 5), OP(4, 5, CAS, 20, 0, 5), OP(7, 8, READ, 0, 10, 0));
	WRONG(OP(1, 2, SET, 5, 0, 0), OP(3, 6, CAS, 10, 1, 5), OP(4, 5, CAS, 20, 1, 5));
}

static void
a_value_is_deleted_once(void **state)
{
	(void)state;
	RIGHT(OP(1, 2, SET, 5, 0, 0), OP(3, 6, DELETE, 0, 0, 0), OP(4, 5, DELETE, 0, 1, 0));
	WRONG(OP(1, 2, SET, 5, 0, 0), OP(3, 6, DELETE, 0, 1, 0), OP(4, 5, DELETE, 0, 1, 0));
	WRONG(OP(1, 2, SET, 5, 0, 0), OP(3, 4, DELETE, 0, 1, 0), OP(5, 6, READ, 0, 5, 0));
}

/*
 * A history is linearizable if each operation takes effect between its call and its answer. With one answer changed,
 * nearly all such histories must be rejected.
 */
static void
histories_of_an_atomic_register_are_linearizable(void **state)
{
	struct prng prng = { 42 };
	uint32_t wrong = 0;

	(void)state;
	for (uint32_t run = 0; run < 300; run++) {
		struct linear_op ops[LINEAR_OPS_MAX];
		uint64_t value = 0;

		for (uint32_t i = 0; i < LINEAR_OPS_MAX; i++) { /* operation i takes effect at 1000 * (i + 5) */
			struct linear_op *op = &ops[i];

			*op = (struct linear_op){ .called = 1000 * (i + 5) - prng_below(&prng, 4) * 1000 - 2 * i - 1,
				.answered = 1000 * (i + 5) + prng_below(&prng, 4) * 1000 + 2 * i, .kind = LINEAR_SET,
				.value = i + 1 };
			if (prng_below(&prng, 2)) {
				op->kind = LINEAR_READ;
				op->result = value;
			} else {
				value = op->value;
			}
		}
		assert_int_equal(linear_check(ops, LINEAR_OPS_MAX), LINEAR_RIGHT);
		for (uint32_t i = LINEAR_OPS_MAX / 2; i < LINEAR_OPS_MAX; i++)
			if (ops[i].kind == LINEAR_READ) {
				ops[i].result = 1 + prng_below(&prng, LINEAR_OPS_MAX / 4);
				break;
			}
		wrong += linear_check(ops, LINEAR_OPS_MAX) == LINEAR_WRONG;
	}
	assert_in_range(wrong, 290, 300);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(reads_see_the_last_write_that_was_answered),
		cmocka_unit_test(reads_during_a_write_see_either_value_but_do_not_go_back),
		cmocka_unit_test(a_write_of_unknown_outcome_happens_late_or_never),
		cmocka_unit_test(counters_count_each_increment_once),
		cmocka_unit_test(one_of_two_concurrent_adds_or_swaps_wins),
		cmocka_unit_test(a_value_is_deleted_once),
		cmocka_unit_test(histories_of_an_atomic_register_are_linearizable),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
