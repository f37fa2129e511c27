/* INCRBYFLOAT's arithmetic. The expected results are those of x86's own instructions, and must hold on ARM too. */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>
#include <xxhash.h>

#include "base/prng.h"
#include "serve/floats.h"

static const char *
sum_of(const char *first, const char *second)
{
	static char text[FLOAT_LEN_MAX];
	long double a, b;

	if (!float_parse(view_text(first), &a) || !float_parse(view_text(second), &b))
		return "no number";
	if (!isfinite(float_add(a, b)))
		return "too large";
	text[float_compose(float_add(a, b), text)] = '\0';
	return text;
}

static void
results_have_64_bits_of_precision(void **state)
{
	static const char *const cases[][3] = {
		{ "10.5", "0.1", "10.6" },
		{ "1000", "1.8", "1001.79999999999999999" },
		{ "18446744073709551616", "1", "18446744073709551616" }, /* halfway, to the even one */
		{ "18446744073709551618", "1", "18446744073709551620" },
		{ "18446744073709551616", "0x1.000000000000001p0", "18446744073709551618" }, /* not rounded twice */
		{ "-18446744073709551618", "-0x0.fffffffffffffffp0", "-18446744073709551618" },
		{ "18446744073709551617.00000000000000000000000000000001", "0", "18446744073709551618" },
		{ "-18446744073709551618.99999999999999999999999999999999", "0", "-18446744073709551618" },
		{ "0x1p-16445", "0", "0" },
		{ "0x1p-16446", "0", "no number" },
		{ "0x1.ffffffffffffffffp16383", "0", "no number" },
		{ "0x1.fffffffffffffffep16383", "0x1p16319", "too large" },
		{ "inf", "1", "too large" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
		assert_string_equal(sum_of(cases[i][0], cases[i][1]), cases[i][2]);
}

static void
draw_number(struct prng *prng, char *text, size_t size)
{
	const uint64_t bits = prng_next(prng), whole = prng_next(prng) >> bits % 64, fraction = prng_next(prng);

	snprintf(text, size, "%s%lu.%lue%d", bits & 64 ? "-" : "", whole, fraction >> (bits >> 8) % 64,
	    (int)((bits >> 16) % 21) - 10);
}

static void
many_sums_and_timeouts_are_those_of_x86(void **state)
{
	struct prng prng = { .state = 1 };
	uint64_t digest = 0;

	(void)state;
	for (uint32_t i = 0; i < 20000; i++) {
		char a[64], b[64];
		const char *sum;
		long double seconds;

		draw_number(&prng, a, sizeof a);
		draw_number(&prng, b, sizeof b);
		sum = sum_of(a, b);
		snprintf(a, sizeof a, "%u.%03u", i / 1000, i % 1000);
		assert_true(float_parse(view_text(a), &seconds));
		digest = XXH64(sum, strlen(sum), digest + (uint64_t)ceill(float_multiply(seconds, 1000)));
	}
	assert_int_equal(digest, 0x57490716d4431780);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(results_have_64_bits_of_precision),
		cmocka_unit_test(many_sums_and_timeouts_are_those_of_x86),
	};

	return cmocka_run_group_tests_name("floats", tests, NULL, NULL);
}
