/*
 * copy.h - what a worker does for the control core, so that several nodes hold a slot's items (proto/repl_job.h).
 *
 * Purpose: a mail of SERVICE_COPY is no request. The worker has it done here as soon as it comes, and sends it home.
 * How: a job first takes notice of the table in force, so that a mail which is home says that its worker knows this table.
 * Threads: the worker's lcore, between its bursts. Memory: the core's, and the shard's.
 * Bounds: REPL_JOB_STEPS items a job, but for APPLY, which a message of the link limits.
 */
#ifndef SERVE_REPL_JOB_H
#define SERVE_REPL_JOB_H

#include "proto/repl_job.h"
#include "serve/serve.h"

#ifdef MUTATIONS
enum { REPL_JOB_STEPS = 16 }; /* the simulator's shards are small, and are to need several jobs, too */
#else
enum { REPL_JOB_STEPS = 1024 };
#endif

/* Does the job and marks the mail done. */
void serve_repl_job(struct serve *serve, const struct now *now, struct mail *mail) ON_WORKER;

#endif
