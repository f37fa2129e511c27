/*
 * timed.h - assertions that hold only if the machine does not stall.
 *
 * `make test` must give the same result on a busy machine, so it leaves them out with TEST_TIMED=no.
 * `make test-long` and single suites check them.
 */
#ifndef TESTS_SUPPORT_TIMED_H
#define TESTS_SUPPORT_TIMED_H

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

static inline bool
timing_is_checked(void)
{
	const char *text = getenv("TEST_TIMED");

	return !text || strcmp(text, "no") != 0;
}

/* A stall only makes a duration longer, so the lower bound always applies. */
#define assert_duration(elapsed, least, most) \
	assert_in_range(elapsed, least, timing_is_checked() ? (uint64_t)(most) : UINT64_MAX)

#endif
