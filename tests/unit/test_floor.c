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

#define AT(epoch) (&(struct cluster_memo){ .floor = (epoch) })

static void
what_is_written_is_read(void **state)
{
	struct cluster_memo memo = { .floor = 9 };

	(void)state;
	assert_int_equal(floor_read(scratch_path("n1.epoch"), &memo, &error), STATUS_OK);
	assert_int_equal(memo.floor, 0); /* nothing yet */
	for (uint64_t n = 1; n != 0; n *= 10) {
		assert_int_equal(floor_write(scratch_path("n1.epoch"), AT(n), &error), STATUS_OK);
		assert_int_equal(floor_read(scratch_path("n1.epoch"), &memo, &error), STATUS_OK);
		assert_int_equal(memo.floor, n);
		if (n > UINT64_MAX / 10)
			break;
	}
	assert_int_not_equal(access(scratch_path("n1.epoch.new"), F_OK), 0);
}

/* Release 0.4.0 reads 47 bytes, and wants only the first line of them. */
static void
the_whole_memo_is_kept_behind_a_first_line_that_earlier_releases_read(void **state)
{
	struct cluster_memo memo = { .floor = UINT64_MAX, .known = UINT64_MAX - 1, .owners.count = RING_MEMBERS_MAX,
		.factor = RING_OWNERS_MAX, .is_inherited = true }, read;
	char line[48];
	FILE *file;

	(void)state;
	memset(&memo.trace, 0xfe, sizeof memo.trace);
	memset(memo.owners.filter, 0xfd, sizeof memo.owners.filter);
	assert_int_equal(floor_write(scratch_path("n1.epoch"), &memo, &error), STATUS_OK);
	assert_int_equal(floor_read(scratch_path("n1.epoch"), &read, &error), STATUS_OK);
	assert_true(cluster_memo_equal(&memo, &read));
	assert_non_null(file = fopen(scratch_path("n1.epoch"), "r"));
	assert_string_equal(fgets(line, sizeof line, file), "18446744073709551615\n");
	fclose(file);
}

static void
a_write_that_was_cut_leaves_the_former_number(void **state)
{
	struct cluster_memo memo;

	(void)state;
	assert_int_equal(floor_write(scratch_path("n1.epoch"), AT(41), &error), STATUS_OK);
	scratch_put("n1.epoch.new", "4"); /* of 42 */
	assert_int_equal(floor_read(scratch_path("n1.epoch"), &memo, &error), STATUS_OK);
	assert_int_equal(memo.floor, 41);
	assert_int_equal(floor_write(scratch_path("n1.epoch"), AT(43), &error), STATUS_OK);
	assert_int_equal(floor_read(scratch_path("n1.epoch"), &memo, &error), STATUS_OK);
	assert_int_equal(memo.floor, 43);
}

static void
what_is_no_number_is_refused(void **state)
{
	static const char *const texts[] = { "", "\n", "twelve\n", "12", "12 \n", "-3\n", "99999999999999999999\n",
		"12\n12 3\n", "12\n1 3 6 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0\n" };
	struct cluster_memo memo;

	(void)state;
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
		scratch_put("n1.epoch", texts[i]);
		assert_int_equal(floor_read(scratch_path("n1.epoch"), &memo, &error), STATUS_INVALID);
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
	struct cluster_memo memo;

	(void)state;
	for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
		assert_int_equal(access(files[i].path, F_OK), 0);
		assert_int_equal(floor_read(files[i].path, &memo, &error), STATUS_OK);
		assert_int_equal(memo.floor, files[i].epoch);
		assert_true(memo.is_inherited && memo.known == memo.floor && memo.factor == 0);
	}
}

static void
a_directory_that_is_not_there_is_named(void **state)
{
	struct cluster_memo memo;

	(void)state;
	assert_int_equal(floor_write("/nonexistent/n1.epoch", AT(1), &error), STATUS_IO);
	assert_non_null(strstr(error.text, "state_dir: /nonexistent/n1.epoch: No such file"));
	assert_int_equal(floor_read("/tmp", &memo, &error), STATUS_INVALID);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_is_written_is_read),
		cmocka_unit_test(the_whole_memo_is_kept_behind_a_first_line_that_earlier_releases_read),
		cmocka_unit_test(a_write_that_was_cut_leaves_the_former_number),
		cmocka_unit_test(what_is_no_number_is_refused),
		cmocka_unit_test(what_releases_wrote_is_read),
		cmocka_unit_test(a_directory_that_is_not_there_is_named),
	};

	return cmocka_run_group_tests(tests, scratch_begin, scratch_end);
}
