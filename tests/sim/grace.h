/*
 * grace.h - grace periods of simulated processes, in the place of store/reclaim.h's.
 *
 * Purpose: each process has its own readers, so a worker that stalls in a round holds up its own node and no other. As
 *   in the daemon, a grace period ends a moment after the last reader has passed.
 * Threads: none. Memory: the caller's.
 */
#ifndef TESTS_SIM_GRACE_H
#define TESTS_SIM_GRACE_H

#include <stdint.h>

#include "base/limits.h"

struct grace {
	uint64_t seen[WORKER_MAX]; /* by reader: the stamp at its last quiescent state; 0: it sleeps */
	uint64_t completed;
	uint64_t next_ns;          /* when `completed` is brought up to date again */
};

/* From now on reclaim_completed() speaks of this process. With NULL no grace period ends. */
void grace_enter(const struct grace *grace);
/* The reader holds nothing, and is awake. */
void grace_quiescent(struct grace *grace, uint32_t reader);
/* Ends the grace periods that all readers have passed, if it is time to look. */
void grace_advance(struct grace *grace, uint64_t now_ns);

#endif
