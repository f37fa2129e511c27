/*
 * memory.h - huge pages or none, and whether what the node may grow to is there.
 *
 * Threads: main thread. Memory: by value. Nothing is taken but the turn.
 */
#ifndef SLIPRINGD_MEMORY_H
#define SLIPRINGD_MEMORY_H

#include <sys/types.h>

#include "slipringd/config/config.h"

/* Bytes that a process holds, which a start in its place would find free; 0 and 0 for process 0. */
struct memory_held {
	uint64_t huge_bytes, small_bytes;
};
struct memory_held memory_held_by(pid_t process);

/*
 * Nodes of one machine that start at once would all count on the same free huge pages, and the last find too few for its
 * tables. So one starts at a time, from its decision until it has its pages: the file that sets their number is the lock. A start
 * that takes longer than 10 s holds up nobody.
 */
void memory_start_lock(void);
void memory_start_unlock(void);

/*
 * Decides for a need of `bytes` beside the cache's `memory`, by what is free; returns whether the node does without huge pages.
 * With huge_pages: yes and too few of them it is an error that says what to run.
 */
bool memory_decide(const struct config *config, uint64_t bytes, uint64_t huge_free_bytes, uint64_t small_free_bytes,
    struct problems *problems);

#endif
