/*
 * durations.h - how long something takes, counted between bounds that are the same everywhere and for ever.
 *
 * Purpose: what monitoring adds up over workers, nodes and time. Percentiles cannot be added; counts by fixed bounds can.
 *   (histogram.h has 200 times as many, for measuring.)
 * How: a bound is twice the one before it, from 1.024 us to 8.6 s: a percentile read from them is less than twice the true one.
 * Threads: one writer; any thread may read (relaxed). There is no count beside the buckets, so that the two always agree.
 * Memory: 208 bytes by value.
 */
#ifndef BASE_DURATIONS_H
#define BASE_DURATIONS_H

#include <stdint.h>

enum { DURATIONS_FIRST_BITS = 10, DURATIONS_BOUNDS = 24 };

struct durations {
	uint64_t buckets[DURATIONS_BOUNDS + 1]; /* by the least bound that is not exceeded; the last one: beyond all */
	uint64_t sum_ns;
};

static inline uint64_t
durations_bound_ns(uint32_t index)
{
	return 1ull << (DURATIONS_FIRST_BITS + index);
}

static inline void
durations_add_many(struct durations *durations, uint64_t ns, uint64_t count)
{
	uint64_t below = (ns - (ns > 0)) >> DURATIONS_FIRST_BITS; /* a bound itself is not exceeded */
	uint32_t index = below ? 64 - (uint32_t)__builtin_clzll(below) : 0;
	uint64_t *bucket = &durations->buckets[index < DURATIONS_BOUNDS ? index : DURATIONS_BOUNDS];

	__atomic_store_n(bucket, *bucket + count, __ATOMIC_RELAXED);
	__atomic_store_n(&durations->sum_ns, durations->sum_ns + count * ns, __ATOMIC_RELAXED);
}

static inline void
durations_add(struct durations *durations, uint64_t ns)
{
	durations_add_many(durations, ns, 1);
}

/* Adds one that another thread may be writing to a sum of the caller's own. */
void durations_merge(struct durations *sum, const struct durations *one);
/* Makes what others read the same as the writer's own. */
void durations_publish(struct durations *published, const struct durations *own);

/* Of a sum that nobody writes: how many there are, and the bound that `percent` of them do not exceed (0 without any). */
uint64_t durations_count(const struct durations *durations);
uint64_t durations_percentile_ns(const struct durations *durations, double percent);

#endif
