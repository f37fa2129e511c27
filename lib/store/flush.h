/*
 * flush.h - "everything stored before this moment is gone", without a walk.
 *
 * How: an item is flushed when its version is below the flush's boundary, the
 *   first version of the millisecond after it; an owner that publishes after the
 *   flush took effect moves its clock to the boundary first. So what was stored
 *   in the flush's own millisecond before it is gone, and what comes after it
 *   in the same millisecond stays. A clock that had run ahead of the wall (many
 *   writes a millisecond, an earlier flush) is answered by `ahead`.
 * A delayed flush is only for database 0, because only clients that see no other one can ask for it. It waits in
 *   `word`, and the first worker that finds it due makes its boundary the database's fence (fence.h).
 * Threads: one word each, so any thread may set them; the last flush wins.
 */
#ifndef STORE_FLUSH_H
#define STORE_FLUSH_H

#include <stdbool.h>
#include <stdint.h>

#include "base/database.h"
#include "base/version.h"

/* 41 bits: when it takes effect, ms since VERSION_EPOCH_MS | 23 bits: ms the clocks were ahead. */
enum { FLUSH_AHEAD_BITS = 23 };

#define FLUSH_NONE 0ull
#define FLUSH_DELAYED_SCOPE scope_of_database(0)

/* More than workers' clocks can differ by. */
enum { FLUSH_SKEW_MS = 1000 };

struct flush {
	uint64_t word;  /* atomic: the delayed flush, or FLUSH_NONE */
	uint64_t floor; /* atomic: the boundary of the last flush of all databases */
};

static inline uint64_t
flush_word(uint64_t wall_ms, uint64_t ahead_ms)
{
	uint64_t ms = wall_ms > VERSION_EPOCH_MS ? wall_ms - VERSION_EPOCH_MS : 0;
	uint64_t limit = (1ull << FLUSH_AHEAD_BITS) - 1;

	return ms << FLUSH_AHEAD_BITS | (ahead_ms < limit ? ahead_ms : limit);
}

/* When it takes effect. */
static inline uint64_t
flush_time(uint64_t word)
{
	return (word >> FLUSH_AHEAD_BITS) + VERSION_EPOCH_MS;
}

static inline bool
flush_active(uint64_t word, uint64_t wall_ms)
{
	return word != FLUSH_NONE && wall_ms >= flush_time(word);
}

/* Milliseconds (times 1000, shifted) as struct version_clock counts them. */
static inline uint64_t
flush_boundary_clock(uint64_t word)
{
	uint64_t ms = (word >> FLUSH_AHEAD_BITS) + (word & ((1ull << FLUSH_AHEAD_BITS) - 1)) + 1;

	return (ms * 1000) << VERSION_LOGICAL_BITS;
}

/* The first version of the millisecond after this one, of a store's clock. */
static inline uint64_t
flush_boundary_of(uint64_t clock_ms)
{
	return (((clock_ms + 1) * 1000) << VERSION_LOGICAL_BITS) << VERSION_NODE_BITS;
}

/* Versions below this were stored before the flush. */
static inline uint64_t
flush_boundary(uint64_t word)
{
	return flush_boundary_clock(word) << VERSION_NODE_BITS;
}

#endif
