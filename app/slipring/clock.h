/*
 * clock.h - the monotonic clock of the tool's own measurements, and the date. The library reads its own clock.
 */
#ifndef SLIPRING_CLOCK_H
#define SLIPRING_CLOCK_H

#include <stdint.h>
#include <time.h>

#include "base/now.h"

static inline uint64_t
clock_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * NS_PER_SEC + (uint64_t)t.tv_nsec;
}

/* Milliseconds since 1970. */
static inline uint64_t
clock_date_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_REALTIME, &t);
	return (uint64_t)t.tv_sec * MS_PER_SEC + (uint64_t)t.tv_nsec / NS_PER_MS;
}

#endif
