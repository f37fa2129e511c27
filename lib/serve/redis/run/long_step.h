/*
 * long_step.h - runs a step that is too long for one round, in slices between the worker's rounds.
 *
 * Purpose: leases, forwarding, replication, grace periods and TCP's timers all need rounds, and so do other clients.
 * How: an attempt that exceeds ATTEMPT_WORK or ATTEMPT_MEMORY aborts (command.h), and its mail comes here. The request
 *   begins again on the step thread (step_thread.h), with an attempt of its own and with the clock stopped. When that
 *   has finished, the mail runs once more like any other, under the table and the lease of that round, and *claims* the
 *   open write set in place of executing. So the step takes effect at that moment.
 * Scope: the request's slot, or for delegated commands all slots if one worker has them. Writes in the scope wait as
 *   mails (step_queue.h), and so do other long steps. Reads see the state before the step. The store keeps what the
 *   step has used (store/hold.h).
 * Large writes wait for room at all owners before the claim (step_room.h). So with replicas they are always long steps.
 * Many keys: such a write set is installed or discarded in slices too, after the claim (store/write_set.h). From the
 *   end of the step's work until then, the shard's writes and jobs (job_queue.h) wait, and so do reads in the scope.
 * Restarts: a flush, the loss of the slot, or a change of replication or of keyspace events *cancels* the step. It then
 *   begins again, wherever its mail is routed, with the work that it has left.
 * Sharing the CPU: a slice follows a few idle rounds, or busy rounds that took as long as a slice.
 * Threads: the owner, and its step thread. Memory: a second attempt from the first long step on. A step has
 *   ATTEMPT_MEMORY for its workspace and scripts, and one at a time has resp.step_memory (step_board.h).
 * Bounds: one long step for each worker; resp.work_limit for all its tries together.
 */
#ifndef SERVE_REDIS_RUN_LONG_STEP_H
#define SERVE_REDIS_RUN_LONG_STEP_H

#include "serve/redis/run/attempt.h"

/* Makes sure that the worker can run long steps. Returns false if the system refuses memory or a thread. */
bool long_step_prepare(struct serve *serve) ON_WORKER;
/* The worker has stopped. Cancels its step, and ends the thread. */
void long_step_deinit(struct serve *serve) ON_WORKER;

/* Begins the mail's next request, while no step is running. */
void long_step_begin(struct serve *serve, struct mail *mail) ON_WORKER;
/* While one is running: at the start of each burst, and between bursts. The latter returns whether more is due. */
void long_step_begin_burst(struct serve *serve, struct burst *burst) ON_WORKER;
bool long_step_tick(struct serve *serve, const struct now *now) ON_WORKER;

/*
 * If this request has run as a long step, returns its attempt as tries_run() has left it, with that status and
 * response. The caller commits or aborts it, and calls long_step_end().
 */
struct attempt *long_step_claim(struct serve *serve, const struct now *now, const struct mail *mail,
    const struct request *request, enum op_status *status, struct response *response) ON_WORKER;
/* Ends the step whose mail was sent back, claimed or not. The mails that have waited go on once its set is closed. */
void long_step_end(struct serve *serve, const struct now *now) ON_WORKER;
/* Does the rest of an installation at once, if there is one. */
void long_step_finish_installing(struct serve *serve, const struct now *now) ON_WORKER;

#endif
