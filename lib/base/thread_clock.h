/*
 * thread_clock.h - the kernel's clocks, for code that measures its own run. All other code is told the time (now.h).
 *
 * Threads: any. Memory: none.
 */
#ifndef BASE_THREAD_CLOCK_H
#define BASE_THREAD_CLOCK_H

#include <time.h>

#include "base/now.h"

/* CLOCK_THREAD_CPUTIME_ID takes a system call; CLOCK_MONOTONIC does not. */
static inline uint64_t
thread_clock_ns(clockid_t clock)
{
	struct timespec time;

	clock_gettime(clock, &time);
	return (uint64_t)time.tv_sec * NS_PER_SEC + (uint64_t)time.tv_nsec;
}

#endif
