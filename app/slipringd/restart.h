/*
 * restart.h - replaces the process by a new run of the same program, with the same process id.
 *
 * Purpose: a node that yields to another history (cluster/dispute.h) must forget all that it has in memory, and need
 *   not have a service manager that would start it again.
 * Threads: main.
 */
#ifndef SLIPRINGD_RESTART_H
#define SLIPRINGD_RESTART_H

/* Call it first. It notes what the node changes of its process, and a new run would inherit. */
void restart_prepare(void);
/* Call it when the node has stopped. Returns only if it fails. */
void restart_now(char **argv);

#endif
