/*
 * tsc.h - the arithmetic of a thread's clock: the kernel's time, extrapolated with the CPU's time stamp counter (TSC).
 *
 * Purpose: reading the TSC is cheaper than asking the kernel, but its rate is known only roughly (DPDK rounds it, and
 *   NTP slews the kernel's clock), and it can step back after a suspend or a move to another CPU. So the kernel is
 *   asked every TSC_REFRESH_US, and each answer replaces the extrapolation. Errors therefore never add up. If the
 *   extrapolation was ahead, the clock stands still until the kernel's time has caught up.
 * Threads: a struct belongs to one thread. Every reading is an argument, so tests can drive the functions.
 * Memory: the caller's.
 * Invariants: 1. tsc_clock_read() and tsc_cycles_read() never return less than they did before.
 * Bounds: if the rate is right to 1 %, a clock is at most 2 us behind the kernel's and TSC_PAIR_US + 2 us ahead. Two
 *   threads then differ by less than TSC_SKEW_NS_MAX. A step of the TSC causes a refresh, unless the TSC lands within
 *   TSC_REFRESH_US after the last one; in that case the clock is off by the step until the next refresh.
 */
#ifndef IO_TSC_H
#define IO_TSC_H

#include <stdbool.h>
#include <stdint.h>

#include "base/now.h"

enum {
	TSC_REFRESH_US = 200,
	TSC_PAIR_US = 10, /* a reading of the kernel's clock that took longer cannot be paired with a TSC value */
	TSC_SKEW_NS_MAX = 15000,
};

/* All zeros is a clock whose refresh is due. */
struct tsc_clock {
	uint64_t tsc, kernel_ns; /* the pair of the last refresh */
	uint64_t valid_cycles;   /* how far that pair may be extrapolated */
	uint64_t last_ns;        /* the latest time returned */
	double ns_per_cycle;
};

/* The unsigned difference also covers a TSC that is lower than at the last refresh. */
static inline bool
tsc_clock_is_due(const struct tsc_clock *clock, uint64_t tsc)
{
	return tsc - clock->tsc >= clock->valid_cycles;
}

/*
 * The kernel's clock showed kernel_ns between the TSC values `before` and `after`; the TSC runs at about `hz`.
 * If the thread was interrupted in between, the time is used once, for `before`, and the next refresh is due at once.
 */
static inline void
tsc_clock_refresh(struct tsc_clock *clock, uint64_t hz, uint64_t before, uint64_t kernel_ns, uint64_t after)
{
	bool paired = after - before <= hz / (1000000 / TSC_PAIR_US);

	clock->tsc = before;
	clock->kernel_ns = kernel_ns;
	clock->valid_cycles = paired ? hz / (1000000 / TSC_REFRESH_US) : 0;
	clock->ns_per_cycle = (double)NS_PER_SEC / (double)hz;
}

/* Nanoseconds at `tsc`, which is a value for which no refresh is due, or `before` of the refresh just made. */
static inline uint64_t
tsc_clock_read(struct tsc_clock *clock, uint64_t tsc)
{
	/* Both numbers are small, and signed conversions are one instruction each. */
	uint64_t ns = clock->kernel_ns + (uint64_t)(int64_t)((double)(int64_t)(tsc - clock->tsc) * clock->ns_per_cycle);

	clock->last_ns = ns > clock->last_ns ? ns : clock->last_ns;
	return clock->last_ns;
}

/* A count of cycles for measuring durations. It begins as all zeros. */
struct tsc_cycles {
	uint64_t last;
	uint64_t offset; /* the sum of the TSC's steps back */
};

static inline uint64_t
tsc_cycles_read(struct tsc_cycles *cycles, uint64_t tsc)
{
	if (__builtin_expect(tsc + cycles->offset < cycles->last, 0))
		cycles->offset = cycles->last - tsc;
	cycles->last = tsc + cycles->offset;
	return cycles->last;
}

#endif
