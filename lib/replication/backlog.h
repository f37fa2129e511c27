/*
 * backlog.h - names of keys that were written while an owner of their slots was away.
 *
 * Purpose: whoever comes back soon gets the present state of these keys, and not all that there is (partial_resync.c).
 * How: a ring of bytes: u16 length, u16 slot, and the key, by four bytes. Positions count bytes since the start, so a reader knows whether what it is looking
 *   for is still there. A key that was noted a moment ago is not noted again: its state is looked up when it is needed.
 * Threads: the control core's. Memory: one region, whose pages come with their first use. Pure.
 * Invariants: first <= end, and everything between them can be read.
 * Bounds: the region. The oldest keys make room for new ones.
 */
#ifndef REPLICATION_BACKLOG_H
#define REPLICATION_BACKLOG_H

#include <stdbool.h>
#include <stdint.h>

#include "base/view.h"

enum { BACKLOG_SEEN = 1 << 14 };

struct backlog {
	uint8_t *bytes;
	uint32_t size;       /* a power of two */
	uint64_t first, end; /* positions */
	uint64_t fresh;      /* a key that stands behind this position is not noted again */
	uint64_t *seen;      /* by slot: where a key was noted last */
};

/* False: no memory. Room for `size` bytes, a power of two and more than the longest key takes. */
bool backlog_init(struct backlog *backlog, uint32_t size);
void backlog_deinit(struct backlog *backlog);

void backlog_add(struct backlog *backlog, uint16_t slot, struct view key);
/* From now on all keys are noted, also those that were before: somebody begins to read here. Returns the position. */
uint64_t backlog_checkpoint(struct backlog *backlog);
/* The key at or behind *position, which moves on. False: there is none before `end`. The key lives until the next backlog_add(). */
bool backlog_next(const struct backlog *backlog, uint64_t *position, uint64_t end, uint16_t *slot, struct view *key);

#endif
