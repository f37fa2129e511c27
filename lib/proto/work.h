/*
 * work.h - the rule by which writes and replies are cut into slices (serve/budget.h).
 *
 * Work is counted in bytes that a worker reads or copies.
 * Threads: any. Memory: none. Pure.
 */
#ifndef PROTO_WORK_H
#define PROTO_WORK_H

#include <stdbool.h>
#include <stdint.h>

enum {
	WORK_SMALL_LEN = 1024, /* an item of this size costs no more than the rest of its request, and is not counted */
	WORK_LIGHT = 32 << 10, /* any frame may do this much in any round */
	WORK_SLICE = 1 << 20,  /* a heavier frame may do this much when it has its turn */
};

/*
 * Whether a step that costs `next` may follow `done` within `limit`. A frame that has its turn may take its first
 * heavy step whatever that costs, or it would never finish.
 */
static inline bool
work_fits(uint64_t done, uint64_t next, uint32_t limit)
{
	return next == 0 || done + next <= limit || (limit > WORK_LIGHT && done <= WORK_LIGHT);
}

#endif
