/*
 * sequence.h - a sequence counter: tells readers that they may have seen a part of several writes.
 *
 * Purpose: a seqlock whose readers never wait. The counter is odd while the writes are being published.
 * Threads: one writer, any readers.
 */
#ifndef STORE_SEQUENCE_H
#define STORE_SEQUENCE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/check.h"

struct sequence {
	uint64_t count;
};

static inline void
sequence_write_begin(struct sequence *sequence)
{
	CHECK(sequence->count % 2 == 0);
	__atomic_store_n(&sequence->count, sequence->count + 1, __ATOMIC_RELAXED);
	__atomic_thread_fence(__ATOMIC_RELEASE); /* whoever sees one of the writes sees this count too */
}

static inline void
sequence_write_end(struct sequence *sequence)
{
	CHECK(sequence->count % 2 == 1);
	__atomic_store_n(&sequence->count, sequence->count + 1, __ATOMIC_RELEASE);
}

/* An odd count is rounded down, so that it never equals a later one. */
static inline uint64_t
sequence_read_begin(const struct sequence *sequence)
{
	return __atomic_load_n(&sequence->count, __ATOMIC_ACQUIRE) & ~(uint64_t)1;
}

/* Whether the reads since sequence_read_begin() have overlapped the writes. */
static inline bool
sequence_read_overlaps(const struct sequence *sequence, uint64_t begun)
{
	__atomic_thread_fence(__ATOMIC_ACQUIRE);
	return __atomic_load_n(&sequence->count, __ATOMIC_RELAXED) != begun;
}

#endif
