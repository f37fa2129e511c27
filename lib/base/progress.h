/*
 * progress.h - tells a node's threads that a large group of writes is on its way, so that they wait longer than usual.
 *
 * Purpose: staging, sending, applying and logging such a group takes seconds, and other writes are committed behind
 *   it. Each slice of that work restarts the timeouts of those writes. A node that hangs restarts none.
 * Threads: any; relaxed atomics. Memory: the caller's, all zero at first.
 */
#ifndef BASE_PROGRESS_H
#define BASE_PROGRESS_H

#include <stdatomic.h>
#include <stdint.h>

struct group_progress {
	_Alignas(64) _Atomic uint64_t own; /* of workers and the log. It delays acknowledgements, so leaders are told */
	_Atomic uint64_t any;              /* also of replicas. Telling leaders of that could keep two nodes waiting */
};

static inline void
progress_note_replica(struct group_progress *progress)
{
	atomic_fetch_add_explicit(&progress->any, 1, memory_order_relaxed);
}

static inline void
progress_note_own(struct group_progress *progress)
{
	atomic_fetch_add_explicit(&progress->own, 1, memory_order_relaxed);
	progress_note_replica(progress);
}

#endif
