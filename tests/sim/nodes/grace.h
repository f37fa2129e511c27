/*
 * grace.h - grace periods for simulated processes; replaces the implementation of store/reclaim.h.
 *
 * Purpose: each process has its own readers, so a worker that stalls during a round delays only its own node. As in the
 *   daemon, a grace period ends shortly after the last reader has passed a quiescent state.
 * Threads: none. Memory: the caller's.
 */
#ifndef TESTS_SIM_NODES_GRACE_H
#define TESTS_SIM_NODES_GRACE_H

#include <stdint.h>

#include "base/limits.h"

struct grace {
	uint64_t seen[WORKER_MAX]; /* per reader: the stamp at its last quiescent state, or 0 while it sleeps */
	uint64_t completed;
	uint64_t next_ns;          /* time of the next update of `completed` */
};

/* Selects the process that reclaim_completed() reports on. With NULL, no grace period ends. */
void grace_enter(struct grace *grace);
/* Records that the reader is awake and holds no references. */
void grace_quiescent(struct grace *grace, uint32_t reader);
/* Ends the grace periods that all readers have passed, if an update is due. */
void grace_advance(struct grace *grace, uint64_t now_ns);

#endif
