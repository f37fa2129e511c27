/*
 * seed.h - the seed of a random test. It is fixed unless TEST_SEED is set, as by `make test-long`.
 */
#ifndef TESTS_SUPPORT_SEED_H
#define TESTS_SUPPORT_SEED_H

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Also prints the seed, so that a failure can be replayed. */
static inline uint64_t
test_seed(uint64_t fixed)
{
	const char *text = getenv("TEST_SEED");
	uint64_t seed = text && *text ? strtoull(text, NULL, 10) : fixed;

	printf("TEST_SEED=%" PRIu64 "\n", seed);
	(void)fflush(stdout); /* the test may crash */
	return seed;
}

#endif
