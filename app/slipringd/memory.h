/*
 * memory.h - decides whether to use huge pages, and checks that the machine has enough memory.
 *
 * Threads: main thread. Memory: by value. Nothing is held except the start lock.
 */
#ifndef SLIPRINGD_MEMORY_H
#define SLIPRINGD_MEMORY_H

#include <sys/types.h>

#include "slipringd/config/config.h"

/* The memory that a process holds, and that would be free if it were restarted. Both are 0 for process 0. */
struct memory_held {
	uint64_t huge_bytes, small_bytes;
};
struct memory_held memory_held_by(pid_t process);

/*
 * Nodes that start together on one machine would all count on the same free huge pages, and the last would find too few
 * for its tables. Each therefore holds a lock on /proc/sys/vm/nr_hugepages from its decision until it has its pages. A
 * node waits at most 10 s for the lock.
 */
void memory_start_lock(void);
void memory_start_unlock(void);

/*
 * Returns true if the node must run without huge pages. `bytes` is the need in addition to the cache's `memory`. With
 * huge_pages: yes, a shortage adds an error with the command to run.
 */
bool memory_decide(const struct config *config, uint64_t bytes, uint64_t huge_free_bytes, uint64_t small_free_bytes,
    struct problems *problems);

#endif
