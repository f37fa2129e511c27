/*
 * versions.h - the versions of busy values that native clients are reading in ranges.
 *
 * Purpose: a client that finds its value changed between two ranges starts again. If the value changes more often than
 *   a read takes, no read would ever end.
 * How: such a failure marks the key as *busy*. From then on, each first read of the key pins the item of its answer,
 *   and the ranges of that version come from the pinned item. Other keys pin nothing.
 * Threads: the worker's lcore; the items may be of any shard. Memory: part of struct serve.
 * Bounds: VERSIONS_MAX entries, with values of a sixteenth of their shard, and one value more.
 */
#ifndef SERVE_VERSIONS_H
#define SERVE_VERSIONS_H

#include "base/now.h"
#include "proto/request.h"

enum { VERSIONS_MAX = 64, VERSIONS_IDLE_MS = 500 };

struct versions {
	uint32_t count;
	uint64_t bytes, bytes_max;
	struct kept_version {
		uint64_t digest, used_ns;
		struct response whole; /* without pins, the entry only marks its key as busy */
		bool has_ended;        /* the last range was sent, so only a retransmission needs the value */
	} entries[VERSIONS_MAX];
};

/* A range has been answered with CHANGED. `budget` is that of the key's shard. */
void versions_note_busy(struct versions *versions, const struct now *now, uint64_t digest, uint64_t budget);
/* A first read has found this value, which is kept if its key is busy. */
void versions_keep(struct versions *versions, const struct now *now, uint64_t digest, const struct response *whole);
/* The value of which a request asks for a range, or NULL. */
const struct response *versions_find(struct versions *versions, const struct now *now, const struct request *range);
/* Releases unused entries; with `now` NULL, all. Call it between bursts while `count` is not 0. */
void versions_tick(struct versions *versions, const struct now *now);

#endif
