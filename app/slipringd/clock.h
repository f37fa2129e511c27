/*
 * clock.h - the monotonic clock of threads that have no worker's time (struct now).
 *
 * Purpose: how old something is, and until when somebody may work. Workers and the core take io_now().
 *   Never compare the two. This clock stands still during a suspend, as the service manager's watchdog does.
 * Threads: any. Memory: none.
 */
#ifndef SLIPRINGD_CLOCK_H
#define SLIPRINGD_CLOCK_H

#include <stdint.h>
#include <time.h>

#include "base/now.h"

/* Any clock of clock_gettime(2), in milliseconds. */
static inline uint64_t
clock_now_ms(clockid_t clock)
{
	struct timespec t;

	clock_gettime(clock, &t);
	return (uint64_t)t.tv_sec * MS_PER_SEC + (uint64_t)t.tv_nsec / NS_PER_MS;
}

/* Milliseconds since an arbitrary origin. */
static inline uint64_t
clock_ms(void)
{
	return clock_now_ms(CLOCK_MONOTONIC);
}

#endif
