/*
 * previous.h - the previous-value cache, for retries of writes that return the value that they replaced.
 *
 * Purpose: SET with GET, GETSET and GETDEL return the previous value. If that answer is lost, the write is retried
 *   (number.h), but the value is gone by then. The deduplication table (once.h) has no room for it.
 * How: a node that executes or applies such a write has the previous item at that moment, and keeps a copy under the
 *   write's number. The outcome holds the previous item's version, which tells a replica what to keep. So no extra data
 *   travels between nodes.
 * Rejected: previous values inside outcomes. Each would travel twice, and be kept on three nodes whatever its length.
 * Threads: the owner's lcore. Memory: in struct serve; pages are mapped on first use.
 * Bounds: at most PREVIOUS_COUNT values of up to PREVIOUS_LEN_MAX bytes. The cache is direct-mapped, and the newest
 *   write wins a collision. A retry whose value is missing is answered OUTCOME_UNKNOWN.
 */
#ifndef SERVE_PREVIOUS_H
#define SERVE_PREVIOUS_H

#include <stdint.h>

#include "base/view.h"

enum {
#ifdef MUTATIONS
	PREVIOUS_COUNT = 64, /* the simulator starts millions of nodes */
#else
	PREVIOUS_COUNT = 2048, /* 2 MiB */
#endif
	PREVIOUS_LEN_MAX = 996,
};

struct previous_value {
	uint64_t client, sequence; /* identify the write */
	uint64_t version;          /* version of the previous item; 0: the entry is free */
	uint32_t len;
	uint8_t bytes[PREVIOUS_LEN_MAX];
};

struct previous_cache { struct previous_value at[PREVIOUS_COUNT]; };

void previous_put(struct previous_cache *cache, uint64_t client, uint64_t sequence, uint64_t version,
    struct view value);
/* The entry is valid until the next previous_put(). Returns NULL if the value is not cached. */
const struct previous_value *previous_find(const struct previous_cache *cache, uint64_t client, uint64_t sequence,
    uint64_t version);

#endif
