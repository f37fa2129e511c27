/*
 * backlog.h - the keys that were written while an owner of their slots was absent.
 *
 * Purpose: an owner that returns soon gets only the current state of these keys (partial_resync.c). Unlike the
 *   replication backlog of Redis, this one has no values.
 * How: a ring buffer of entries: u16 key length, u16 slot and the key, padded to four bytes. A position counts the
 *   bytes since the start, so a reader can see whether its entries were overwritten. A key is not added again while a
 *   set-associative cache remembers its entry. That cache goes by a hash of the key, since one slot may have all keys.
 * Threads: the control core's. Memory: one region, whose pages are mapped on first use. Pure.
 * Invariants: first <= end, and all entries between them can be read.
 * Bounds: the region's size. New keys overwrite the oldest ones.
 */
#ifndef REPLICATION_BACKLOG_H
#define REPLICATION_BACKLOG_H

#include <stdbool.h>
#include <stdint.h>

#include "base/view.h"

enum { BACKLOG_BUCKETS_MIN = 1 << 14, BACKLOG_BYTES_PER_BUCKET = 2048, BACKLOG_WAYS = 5 };

/* The latest entries of the keys whose hashes select this bucket. */
struct backlog_bucket {
	uint64_t positions[BACKLOG_WAYS];
	uint32_t tags[BACKLOG_WAYS]; /* the upper half of the hash */
};

struct backlog {
	uint8_t *bytes;
	uint32_t size;       /* a power of two */
	uint64_t first, end; /* positions */
	uint64_t fresh;      /* only entries from this position on count as duplicates */
	struct backlog_bucket *seen;
	uint32_t bucket_count; /* a power of two */
};

/* `size` is a power of two, and at least twice the longest entry. Returns false if there is no memory. */
bool backlog_init(struct backlog *backlog, uint32_t size);
void backlog_deinit(struct backlog *backlog);

void backlog_add(struct backlog *backlog, uint16_t slot, struct view key);
/* Returns the position at which a new reader begins. Keys from before it are added again when they are written. */
uint64_t backlog_checkpoint(struct backlog *backlog);
/*
 * Reads the entry at *position and advances it. Returns false at `end`. The key is valid until the next backlog_add().
 */
bool backlog_next(const struct backlog *backlog, uint64_t *position, uint64_t end, uint16_t *slot, struct view *key);

#endif
