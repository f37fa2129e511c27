/*
 * compare.h - a worker's part in comparing the keys of two owners: for anti-entropy (replication/compare.c), and for a
 *   reconciliation (replication/reconcile.h).
 *
 * Threads: the worker's lcore. Memory: the job's.
 */
#ifndef SERVE_COMPARE_H
#define SERVE_COMPARE_H

#include "proto/peer/change.h"
#include "proto/repl_job.h"
#include "serve/state.h"

/* For a COMPARE record of an APPLY job. */
void compare_key(struct serve *serve, const struct now *now, struct repl_job *job,
    const struct change *change) ON_WORKER;

/* The jobs COMPARE, PROTECTED and LACKING. */
void compare_digests(struct serve *serve, const struct now *now, struct repl_job *job) ON_WORKER;
void compare_list_protected(struct serve *serve, const struct now *now, struct repl_job *job) ON_WORKER;
void compare_keep_lacking(struct serve *serve, const struct now *now, struct repl_job *job) ON_WORKER;

#endif
