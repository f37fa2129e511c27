/*
 * repl_job.h - runs the replication jobs that the control core mails to a worker (proto/repl_job.h).
 *
 * Purpose: a mail with a job is not a request. The worker runs the job (job_queue.h), and sends the mail home.
 * How: each job first loads the current table. So a returned mail proves that its worker knows that table.
 * Threads: the worker's lcore, between its bursts. Memory: the core's, and the shard's.
 * Bounds: REPL_JOB_STEPS items per job, except for APPLY, which the size of a link message limits.
 */
#ifndef SERVE_REPL_JOB_H
#define SERVE_REPL_JOB_H

#include "proto/repl_job.h"
#include "serve/serve.h"

#ifdef MUTATIONS
enum { REPL_JOB_STEPS = 16 }; /* so that the simulator's small shards also need several jobs */
#else
enum { REPL_JOB_STEPS = 1024 };
#endif

/* Runs the job and marks the mail done. An installation, which only a worker that has stopped leaves, ends first. */
void serve_repl_job(struct serve *serve, const struct now *now, struct mail *mail) ON_WORKER;
/* Does a part of an APPLY job beforehand. Returns whether changes are left. */
bool serve_apply_slice(struct serve *serve, const struct now *now, struct repl_job *job) ON_WORKER;

#endif
