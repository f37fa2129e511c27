/*
 * now.h - time as an argument.
 *
 * Purpose: pure code never asks a clock; it is told. Timers use mono_ns, expiries,
 *   versions and ages use wall_ms.
 * How: wall_ms is what the wall clock showed when the process started, plus the time since. It never steps, so
 *   what was to live for an hour does, however the wall clock is set meanwhile. A date that somebody names or is told
 *   is moved by stepped_ms once, where it comes in or goes out: now_of_date(), now_date_of().
 */
#ifndef BASE_NOW_H
#define BASE_NOW_H

#include <stdint.h>

struct now {
	uint64_t mono_ns; /* monotonic, arbitrary origin */
	uint64_t wall_ms; /* milliseconds since 1970-01-01 UTC, by a clock that never steps */
	int64_t stepped_ms; /* how far the wall clock is ahead of wall_ms: it was set since the process started */
};

#define NS_PER_US 1000ull
#define NS_PER_MS 1000000ull
#define NS_PER_SEC 1000000000ull
#define MS_PER_SEC 1000ull

/* The earlier of two times by the same clock. */
static inline uint64_t
now_earlier(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

/* A date of the wall clock (ms since 1970) as a wall_ms. May be negative. */
static inline int64_t
now_of_date(const struct now *now, int64_t date_ms)
{
	int64_t at;

	return __builtin_sub_overflow(date_ms, now->stepped_ms, &at) ? date_ms : at;
}

/* The date that the wall clock shows at a wall_ms. */
static inline uint64_t
now_date_of(const struct now *now, uint64_t wall_ms)
{
	return wall_ms + (uint64_t)now->stepped_ms;
}

/* The present date. */
static inline uint64_t
now_date(const struct now *now)
{
	return now_date_of(now, now->wall_ms);
}

#endif
