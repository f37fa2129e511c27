/* Unit tests of the epoch on disk: what is written is read, whatever a crash left beside it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "slipringd/core/floor.h"
#include "tests/support/scratch.h"

static struct error error;

static void
what_is_written_is_read(void **state)
{
	uint64_t epoch = 9;

	(void)state;
	assert_int_equal(floor_read(scratch_path("n1.epoch"), &epoch, &error), STATUS_OK);
	assert_int_equal(epoch, 0); /* nothing yet */
	for (uint64_t n = 1; n != 0; n *= 10) {
		assert_int_equal(floor_write(scratch_path("n1.epoch"), n, &error), STATUS_OK);
		assert_int_equal(floor_read(scratch_path("n1.epoch"), &epoch, &error), STATUS_OK);
		assert_int_equal(epoch, n);
		if (n > UINT64_MAX / 10)
			break;
	}
	assert_int_not_equal(access(scratch_path("n1.epoch.new"), F_OK), 0);
}

static void
a_write_that_was_cut_leaves_the_former_number(void **state)
{
	uint64_t epoch;

	(void)state;
	assert_int_equal(floor_write(scratch_path("n1.epoch"), 41, &error), STATUS_OK);
	scratch_put("n1.epoch.new", "4"); /* of 42 */
	assert_int_equal(floor_read(scratch_path("n1.epoch"), &epoch, &error), STATUS_OK);
	assert_int_equal(epoch, 41);
	assert_int_equal(floor_write(scratch_path("n1.epoch"), 43, &error), STATUS_OK);
	assert_int_equal(floor_read(scratch_path("n1.epoch"), &epoch, &error), STATUS_OK);
	assert_int_equal(epoch, 43);
}

static void
what_is_no_number_is_refused(void **state)
{
	static const char *const texts[] = { "", "\n", "twelve\n", "12", "12 \n", "-3\n", "99999999999999999999\n" };
	uint64_t epoch;

	(void)state;
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
		scratch_put("n1.epoch", texts[i]);
		assert_int_equal(floor_read(scratch_path("n1.epoch"), &epoch, &error), STATUS_INVALID);
		assert_non_null(strstr(error.text, "does not contain an epoch number"));
	}
}

/* tests/released holds what each release wrote. */
static void
what_releases_wrote_is_read(void **state)
{
	static const struct { const char *path; uint64_t epoch; } files[] = {
		{ "tests/released/0d21145/n1.epoch", 1 },
		{ "tests/released/6916fa9/n1.epoch", 3 },
		{ "tests/released/72ea2e8/n1.epoch", 2 },
	};
	uint64_t epoch;

	(void)state;
	for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
		assert_int_equal(access(files[i].path, F_OK), 0);
		assert_int_equal(floor_read(files[i].path, &epoch, &error), STATUS_OK);
		assert_int_equal(epoch, files[i].epoch);
	}
}

static void
a_directory_that_is_not_there_is_named(void **state)
{
	uint64_t epoch;

	(void)state;
	assert_int_equal(floor_write("/nonexistent/n1.epoch", 1, &error), STATUS_IO);
	assert_non_null(strstr(error.text, "state_dir: /nonexistent/n1.epoch: No such file"));
	assert_int_equal(floor_read("/tmp", &epoch, &error), STATUS_INVALID);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_is_written_is_read),
		cmocka_unit_test(a_write_that_was_cut_leaves_the_former_number),
		cmocka_unit_test(what_is_no_number_is_refused),
		cmocka_unit_test(what_releases_wrote_is_read),
		cmocka_unit_test(a_directory_that_is_not_there_is_named),
	};

	return cmocka_run_group_tests(tests, scratch_begin, scratch_end);
}
