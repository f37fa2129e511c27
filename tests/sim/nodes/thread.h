/*
 * thread.h - a thread of a simulated process: its clock, and whether it gets the CPU.
 *
 * Purpose: a thread works in steps, which take no time. Between any two steps it may stall.
 * Threads: none. Memory: the caller's.
 */
#ifndef TESTS_SIM_NODES_THREAD_H
#define TESTS_SIM_NODES_THREAD_H

#include <stdbool.h>

#include "base/now.h"

/* The clocks of a process's threads differ by less than this. */
#define THREAD_SKEW_NS (200 * NS_PER_US)
/* A thread that only polls, for memory or for a grace period, lets this much time pass between rounds. */
#define THREAD_POLL_NS (500 * NS_PER_US)

/* All times are by the node's clock. */
struct thread {
	uint64_t skew_ns;          /* its own clock is ahead by this much */
	uint64_t stalled_until_ns;
	uint64_t round_ns;         /* when its last round began */
	uint32_t rounds;           /* rounds that began at exactly that time */
	/* a stall that is about to happen */
	uint64_t stall_ns;         /* its length, or 0 if none is pending */
	uint32_t stall_steps;      /* the thread makes this many steps first */
	bool stall_process;        /* all other threads stop with it */
};

/* Returns the time on the thread's clock when the node's clock shows `now`. */
static inline struct now
thread_now(const struct thread *thread, struct now now)
{
	now.mono_ns += thread->skew_ns;
	return now;
}

static inline void
thread_begin_round(struct thread *thread, uint64_t now_ns)
{
	thread->rounds = thread->round_ns == now_ns ? thread->rounds + 1 : 1;
	thread->round_ns = now_ns;
}

#endif
