/* Unit tests of the clock file: after a restart the clock continues, whatever the wall clock says. */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "slipringd/clock_file.h"
#include "tests/support/scratch.h"

static struct error error;

static uint64_t
read_floor_ms(void)
{
	uint64_t ms = 1;

	assert_int_equal(clock_file_read(scratch_path("n1.clock"), &ms, &error), STATUS_OK);
	return ms;
}

static void
the_clock_continues_until_the_machine_restarts(void **state)
{
	uint64_t hour = 3600000, date = (uint64_t)time(NULL) * 1000, boot = clock_file_boot_ms();
	char text[96];

	(void)state;
	assert_int_equal(read_floor_ms(), 0); /* nothing yet */
	assert_int_equal(clock_file_write(scratch_path("n1.clock"), boot - 5000, date + 2 * hour, &error), STATUS_OK);
	assert_in_range(read_floor_ms(), date + 2 * hour + 5000, date + 2 * hour + 60000);
	/* After a reboot: first with the wall clock two hours behind, then with a correct one. */
	snprintf(text, sizeof text, "%" PRIu64 " 1 another\n", date + 2 * hour);
	scratch_put("n1.clock", text);
	assert_int_equal(read_floor_ms(), date + 3 * hour);
	snprintf(text, sizeof text, "%" PRIu64 " 1 another\n", date - 1000);
	scratch_put("n1.clock", text);
	assert_int_equal(read_floor_ms(), 0);
}

static void
an_invalid_file_is_reported(void **state)
{
	static const char *const texts[] = { "", "x\n", "5\n", "99999999999999 1 another\n" };
	uint64_t ms;

	(void)state;
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
		scratch_put("n1.clock", texts[i]);
		assert_int_equal(clock_file_read(scratch_path("n1.clock"), &ms, &error), STATUS_INVALID);
		assert_int_equal(ms, 0);
	}
	assert_int_equal(clock_file_write("/nowhere/n1.clock", 1, 1, &error), STATUS_IO);
}

/* The machine that wrote them has restarted since, so the clock continues only if the date is before theirs. */
static void
what_releases_wrote_is_read(void **state)
{
	static const struct { const char *path; uint64_t written_ms; } files[] = {
		{ "tests/released/6916fa9/n1.clock", 1798265707091 },
		{ "tests/released/72ea2e8/n1.clock", 1798432376087 },
	};
	uint64_t ms;

	(void)state;
	for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
		assert_int_equal(access(files[i].path, F_OK), 0);
		assert_int_equal(clock_file_read(files[i].path, &ms, &error), STATUS_OK);
		assert_true(ms == 0 || ms == files[i].written_ms + 3600000);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_clock_continues_until_the_machine_restarts),
		cmocka_unit_test(an_invalid_file_is_reported),
		cmocka_unit_test(what_releases_wrote_is_read),
	};

	return cmocka_run_group_tests_name("clock file", tests, scratch_begin, scratch_end);
}
