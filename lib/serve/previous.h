/*
 * previous.h - values that were there before a write, for writes that are answered with them.
 *
 * Purpose: SET with GET, GETSET and GETDEL tell the old value. When such an answer is lost, the write is asked for again (number.h), and by then the value is gone. The
 *   outcome of the write (once.h) has no room for it.
 * How: whoever executes or applies such a write has the old item at that moment, and keeps a copy under the write's number. The outcome says which version the
 *   old item had, and by that a replica knows what to keep. So nothing more travels between nodes.
 * Rejected: old values within outcomes. Each would travel twice, and be kept in three nodes whatever its length is.
 * Threads: the owner's lcore. Memory: in struct serve; pages come with their first use.
 * Bounds: values up to PREVIOUS_LEN_MAX bytes, and the last PREVIOUS_COUNT of them, or less: a number has one place, and the newest takes it. What is not here is answered OUTCOME_UNKNOWN.
 */
#ifndef SERVE_PREVIOUS_H
#define SERVE_PREVIOUS_H

#include <stdint.h>

#include "base/view.h"

enum {
#ifdef MUTATIONS
	PREVIOUS_COUNT = 64, /* simulated nodes start by the million */
#else
	PREVIOUS_COUNT = 2048, /* 2 MiB */
#endif
	PREVIOUS_LEN_MAX = 996,
};

struct previous_value {
	uint64_t client, sequence; /* of the write */
	uint64_t version;          /* of the item that had the value; 0: the place is free */
	uint32_t len;
	uint8_t bytes[PREVIOUS_LEN_MAX];
};

struct previous_cache { struct previous_value at[PREVIOUS_COUNT]; };

void previous_put(struct previous_cache *cache, uint64_t client, uint64_t sequence, uint64_t version, struct view value);
/* Lives until the next previous_put(). NULL: it is not known. */
const struct previous_value *previous_find(const struct previous_cache *cache, uint64_t client, uint64_t sequence, uint64_t version);

#endif
