/*
 * long.h - how many cases a costly test runs. `make test` (TEST_LONG=no) runs a sample; all other targets run all.
 */
#ifndef TESTS_SUPPORT_LONG_H
#define TESTS_SUPPORT_LONG_H

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

static inline uint32_t
short_or_long(uint32_t in_short_runs, uint32_t otherwise)
{
	const char *text = getenv("TEST_LONG");

	return text && strcmp(text, "no") == 0 ? in_short_runs : otherwise;
}

#endif
