/*
 * seen.h - a set of 64-bit digests that have been seen in one epoch, to skip duplicates.
 *
 * How: a hash table with open addressing, which is emptied when another epoch uses it.
 * Threads: one. Memory: the caller's, all zero at first; its pages are mapped on first use. Pure.
 * Bounds: beyond SEEN_MAX digests, further ones are not remembered.
 */
#ifndef BASE_SEEN_H
#define BASE_SEEN_H

#include <stdbool.h>
#include <stdint.h>

enum {
	SEEN_PLACES = 1 << 17, /* enough for a key and an outcome of every write that a worker can stage at once */
	SEEN_MAX = SEEN_PLACES / 4 * 3,
};

struct seen {
	uint64_t epoch;
	uint32_t count;
	uint32_t used[SEEN_MAX];       /* indexes of the used entries, so that emptying touches only these */
	uint64_t digests[SEEN_PLACES]; /* 0: the entry is free */
};

bool seen_has(const struct seen *seen, uint64_t epoch, uint64_t digest);
void seen_add(struct seen *seen, uint64_t epoch, uint64_t digest);

#endif
