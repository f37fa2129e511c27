/*
 * counters.h - drops, counters and durations of one worker, or of the control core.
 *
 * Purpose: drop.def, busy.def and counter.def are at once enum, counter, metric and text.
 * Threads: the owner lcore adds; any thread may read (relaxed), sums are made
 *   by the reader. No atomics read-modify-write: there is one writer.
 */
#ifndef BASE_COUNTERS_H
#define BASE_COUNTERS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/durations.h"

enum drop {
	DROP_NONE = 0,
#define DROP(suffix, name, text) DROP_##suffix,
#include "base/drop.def"
#undef DROP
	DROP_COUNT
};

enum busy_cause {
#define BUSY(suffix, ...) BUSY_##suffix,
#include "base/busy.def"
	BUSY_CAUSE_COUNT
};

enum counter {
#define COUNTER(suffix, name, text) COUNTER_##suffix,
#include "base/counter.def"
#undef COUNTER
	COUNTER_COUNT
};

/* Counters of the control core, not of a worker; they stand in one piece of counter.def. */
static inline bool
counter_is_core(enum counter counter)
{
	return counter >= COUNTER_CORE_BUSY_CYCLES && counter <= COUNTER_CLUSTER_FLOOR_FAILURES;
}

enum { COUNTERS_OPERATIONS = 64 };

struct counters {
	uint64_t drops[DROP_COUNT];
	uint64_t values[COUNTER_COUNT];
	struct durations rounds;    /* those that found work */
	struct durations forwarded; /* the core's: frames with operations on other nodes' keys, until all were answered */
	struct durations commands[COUNTERS_OPERATIONS]; /* a worker's: a sample of requests, by operation (serve/timing.h) */
	uint64_t refusals[BUSY_CAUSE_COUNT]; /* that this worker's clients were told */
} __attribute__((aligned(64)));

/* Sums over `count` workers: of one counter; of the connections that are open; of those there was no room for. */
uint64_t counters_sum(const struct counters *const *all, uint32_t count, enum counter counter);
uint64_t counters_open(const struct counters *const *all, uint32_t count);
uint64_t counters_rejected(const struct counters *const *all, uint32_t count);
uint64_t counters_refusals(const struct counters *const *all, uint32_t count, enum busy_cause cause);

const char *busy_cause_name(enum busy_cause cause);
const char *drop_name(enum drop drop);          /* metric name, "none" for DROP_NONE */
const char *drop_text(enum drop drop);          /* a sentence for a person */
/* true: the figure counts cycles, which only this machine understands. */
static inline bool
counter_is_cycles(enum counter counter)
{
	return counter == COUNTER_BUSY_CYCLES || counter == COUNTER_CORE_BUSY_CYCLES;
}

const char *counter_name(enum counter counter); /* metric name */
const char *counter_text(enum counter counter); /* a sentence for a person */

static inline void
counters_bump(uint64_t *counter, uint64_t n)
{
	__atomic_store_n(counter, __atomic_load_n(counter, __ATOMIC_RELAXED) + n, __ATOMIC_RELAXED);
}

static inline void
counter_add(struct counters *counters, enum counter counter, uint64_t n)
{
	counters_bump(&counters->values[counter], n);
}

/* Counts how far the use of tcp.memory has moved from *reported, and updates that. */
static inline void
counters_follow_memory(struct counters *counters, uint64_t used, uint64_t *reported)
{
	if (used != *reported)
		counter_add(counters, used > *reported ? COUNTER_TCP_MEMORY_TAKEN : COUNTER_TCP_MEMORY_GIVEN,
		    used > *reported ? used - *reported : *reported - used);
	*reported = used;
}

struct counter_value {
	enum counter counter;
	uint64_t value;
};

/* Publishes totals that their owner counts elsewhere. */
static inline void
counters_set(struct counters *counters, const struct counter_value *values, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		__atomic_store_n(&counters->values[values[i].counter], values[i].value, __ATOMIC_RELAXED);
}

static inline uint64_t
counter_read(const struct counters *counters, enum counter counter)
{
	return __atomic_load_n(&counters->values[counter], __ATOMIC_RELAXED);
}

static inline uint64_t
drop_read(const struct counters *counters, enum drop drop)
{
	return __atomic_load_n(&counters->drops[drop], __ATOMIC_RELAXED);
}

#endif
