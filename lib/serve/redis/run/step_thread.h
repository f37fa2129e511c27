/*
 * step_thread.h - a second thread for a worker, which runs a long job in slices while the worker waits (leaf: pthread).
 *
 * How: the two take turns, so the job may use everything of the worker. It ends a slice by step_thread_pause().
 *   While it is *apart*, it uses nothing of the worker. If a slice then lasts too long, the worker takes the turn back,
 *   and both run until the job next pauses or stops being apart.
 *   Rejected: a second stack without a thread. Lua can run for half a second without calling back.
 * Without a clock the worker always waits, so a run is deterministic.
 * Threads: the new one inherits the worker's CPUs and signal mask. Memory: its stack.
 */
#ifndef SERVE_REDIS_RUN_STEP_THREAD_H
#define SERVE_REDIS_RUN_STEP_THREAD_H

#include <stdbool.h>
#include <stdint.h>

enum { STEP_SLICE_NS = 1000000 };

struct step_thread;

/* For the worker. */

/* Returns NULL if the system refuses. */
struct step_thread *step_thread_create(void (*job)(void *context), void *context, uint32_t worker, bool has_clock);
/* No job may be running. */
void step_thread_destroy(struct step_thread *thread);
/* Runs one slice. Returns true if the job has returned; the next call then begins it again. */
bool step_thread_run(struct step_thread *thread);

/* For the job. */

/* Whether the slice is over; without a clock, always. */
bool step_thread_is_due(const struct step_thread *thread);
void step_thread_pause(struct step_thread *thread);
void step_thread_set_apart(struct step_thread *thread, bool is_apart);
/* The CPU time of this job so far; without a clock, 0. */
uint64_t step_thread_spent_ns(const struct step_thread *thread);

#endif
