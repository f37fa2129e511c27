/*
 * job_queue.h - the jobs of replication and of the log (repl_job.h) that a worker cannot run as they arrive.
 *
 * Purpose: no job may see or change a shard while a large write set is being installed (store/write_set.h). And the
 *   jobs of a large group arrive together, but must leave time for the worker's rounds, and for eviction.
 * How: they wait in their order. Of those that are long or continue a group, a round runs one slice.
 * Threads: the worker's lcore. Memory: none; the queue links mails.
 */
#ifndef SERVE_JOB_QUEUE_H
#define SERVE_JOB_QUEUE_H

#include "serve/serve.h"

struct job_queue {
	struct mail_line mails;
	uint64_t room_until_ns; /* the first one waits for memory until then; 0: it has not begun to */
};

/* Runs the mail's job. Returns false if it has queued the mail instead. */
bool job_queue_offer(struct serve *serve, const struct now *now, struct mail *mail) ON_WORKER;
/* At the start of a burst, while mails wait. Those that it runs go into the outbox. */
void job_queue_continue(struct serve *serve, struct burst *burst) ON_WORKER;

#endif
