/*
 * seen.h - a set of 64-bit digests that have been seen in one epoch, to skip duplicates.
 *
 * How: hash tables with open addressing, which grow one at a time, so that no addition takes long. They are emptied
 *   when another epoch uses the set.
 * Threads: one. Memory: malloc, up to 22 bytes for each digest; the struct is all zero at first. Pure.
 * Bounds: if memory is short, further digests are not remembered.
 */
#ifndef BASE_SEEN_H
#define BASE_SEEN_H

#include <stdbool.h>
#include <stdint.h>

enum { SEEN_PARTS = 64 };

struct seen {
	uint64_t epoch;
	uint32_t count;
	struct seen_part {
		uint32_t count, places;
		uint64_t *digests; /* 0: the entry is free */
	} parts[SEEN_PARTS];
};

bool seen_has(const struct seen *seen, uint64_t epoch, uint64_t digest);
void seen_add(struct seen *seen, uint64_t epoch, uint64_t digest);
/* Forgets all digests, and frees their memory. */
void seen_clear(struct seen *seen);

#endif
