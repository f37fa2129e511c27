/* Unit tests of lib/base/shortest. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/prng.h"
#include "base/shortest.h"

static const char *
text_of(double number)
{
	static char text[SHORTEST_LEN_MAX + 1];

	text[shortest_compose(number, text)] = 0;
	return text;
}

static void
the_notation_is_that_of_redis(void **state)
{
	static const char *const texts[] = { "0", "-0", "inf", "-inf", "nan", "0.1", "-2.25", "0.30000000000000004",
		"1000000000000000000", "4611686018427387904", "4611686018427389000", "5e+18", "12345678901230000000",
		"1.23456789012e+19", "0.000001", "1e-7", "0.0012345678", "1.2345678e-4", "1234.1234567",
		"1.23451234567e+4", "1735664000.123456", "5e-324", "-1.7976931348623157e+308" };

	(void)state;
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
		assert_string_equal(text_of(strtod(texts[i], NULL)), texts[i]);
}

/* Without the zeros at both ends. */
static int
count_digits(const char *text)
{
	int count = 0, zeros = 0;

	for (; *text && *text != 'e'; text++) {
		zeros = *text == '0' ? zeros + (count > 0) : *text == '.' || *text == '-' ? zeros : 0;
		count += (*text >= '1' && *text <= '9') || (*text == '0' && count > 0);
	}
	return count - zeros;
}

static void
a_text_reads_back_and_no_shorter_one_does(void **state)
{
	struct prng prng = { 1 };

	(void)state;
	for (int i = 0; i < 30000; i++) {
		const double fraction = i % 7 == 0 ? 1 : prng_unit(&prng);
		const double number = i % 3 == 0 ? (double)prng_below(&prng, 1000000) / 1000 + 0.001 :
		    ldexp(fraction, (int)prng_below(&prng, i % 3 == 1 ? 70 : 2000) - (i % 3 == 1 ? 20 : 1000));
		const int digits = count_digits(text_of(number));
		char shorter[SHORTEST_LEN_MAX];

		assert_true(strtod(text_of(number), NULL) == number);
		snprintf(shorter, sizeof shorter, "%.*e", digits - 2, number);
		if (digits > 1 && (number < 0x1p53 || number > 0x1p62) && strtod(shorter, NULL) == number)
			fail_msg("%s could be %s", text_of(number), shorter);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_notation_is_that_of_redis),
		cmocka_unit_test(a_text_reads_back_and_no_shorter_one_does),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
