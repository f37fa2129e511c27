/*
 * condition.h - how the main thread finds the workers at each step of the watchdog, and while the node stops, for those who tell of it.
 *
 * Threads: written by the main thread, read by anyone. Memory: its owner's.
 */
#ifndef SLIPRINGD_CONDITION_H
#define SLIPRINGD_CONDITION_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"
#include "slipringd/full_table.h"

struct condition {
	_Atomic uint32_t stalled; /* bit i: worker i does not poll (watchdog.h) */
	_Atomic uint32_t deaf;    /* bit i: worker i does not receive what comes to its port (receive_health.h) */
	_Atomic bool loading;           /* the node loads its data, so its workers do not run yet */
	_Atomic bool stopping;          /* the node was asked to stop */
	_Atomic uint32_t connections;   /* stopping: TCP connections that it still serves */
	_Atomic uint32_t busy[WORKER_MAX]; /* share of the last step that worker i spent in rounds with work, of BUSY_ALL (busy.h) */
	struct full_table full_table;
};

#endif
