/* The end of a reply is found wherever its bytes are divided. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "proto/resp/delegate/reply_scan.h"

static const char *const replies[] = { "+OK\r\n", "-ERR *3 $5\r\n", "$-1\r\n", "*-1\r\n", "_\r\n", "*0\r\n",
	"$0\r\n\r\n", "$10\r\n\r\n*2\r\n$9\r\n\r\n", "=5\r\ntxt:\n\r\n", "*2\r\n*1\r\n$1\r\n*\r\n$-1\r\n",
	"%2\r\n+a\r\n~1\r\n,-1.5e10\r\n#t\r\n(123456789012345678901234567890\r\n", ":-0000000012\r\n" };

static void
in_pieces_of_any_length(void **state)
{
	struct reply_scan scan = { 0 };
	char text[200] = "";

	(void)state;
	for (uint32_t piece_len = 1; piece_len < sizeof text / 2; piece_len++) {
		for (size_t i = 0; i < sizeof replies / sizeof *replies; i++) {
			uint32_t at = 0;

			snprintf(text, sizeof text, "%s+next\r\n", replies[i]);
			do
				at += reply_scan_take(&scan, view_of(text + at, piece_len));
			while (at < strlen(replies[i]) && !reply_scan_is_complete(&scan));
			assert_true(reply_scan_is_complete(&scan));
			assert_int_equal(at, strlen(replies[i]));
		}
		assert_int_equal(reply_scan_integer(&scan), -12);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(in_pieces_of_any_length) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
