/*
 * command.h - runs delegated commands (proto/resp/delegate/delegate.h) as one step at the owner of their keys.
 *
 * How: an *attempt* opens a write set (store/write_set.h), and runs the commands through their ordinary parsers, writes
 *   and composers (attempt.h). Then it commits the set, or aborts and leaves nothing. Replicas and the log get the
 *   resulting items as one group, never the commands.
 *   An everyday command on a small collection takes a shorter way first (direct.h).
 * Waiting: an attempt is never suspended. If it lacks memory (serve/room.h), or is heavy while others have the turn
 *   (serve/budget.h), it aborts, and the request runs again from its beginning in a later round.
 * Other attempts, without a work limit: reads that need pages (serve/redis/pages/request.h), and hash_operation.h.
 * Retries: OP_COMMAND is numbered like any write (serve/once.h), and replies.h keeps its reply.
 * Threads: the owner. Memory: a long reply is an item that is in no table, so that it can be pinned like a value.
 * Bounds: those of the write set and of the reply, and serve_config.resp_work_limit_ns. Beyond them: OVER_LIMIT.
 */
#ifndef SERVE_REDIS_RUN_COMMAND_H
#define SERVE_REDIS_RUN_COMMAND_H

#include "serve/state.h"

/* The default work limits. In a cluster, worker 0 may have to renew a lease of 100 ms. */
enum { COMMAND_WORK_ALONE_MS = 500, COMMAND_WORK_CLUSTER_MS = 20 };

/* Returns false if memory is short. */
bool command_init(struct serve *serve);
void command_deinit(struct serve *serve);
/* Frees the items of replies that have been sent. Call it between bursts while serve->lent_replies is not 0. */
void command_tick(struct serve *serve) ON_WORKER;

/* What a frame may do in this round. */
struct command_turn {
	const struct frame *frame;
	bool granted;  /* it has just left the budget's queue */
	bool must_run; /* the request at hand cannot wait for a later round */
	uint64_t work; /* of its requests so far */
};

/* Runs a delegated request of a frame. Returns false if it must come again in a mail; the response is BUSY then. */
bool command_run(struct serve *serve, const struct now *now, struct frame *frame, const struct request *request,
    struct command_turn *turn, struct response *response) ON_WORKER;

/* For owner_execute(), which command_run() calls: one attempt, and more if they may do better. */
void command_execute(struct serve *serve, const struct now *now, const struct request *request,
    struct response *response) ON_WORKER;
/* Adds the reply to a retry's response. Returns false if it is not kept any more. */
bool command_replay(struct serve *serve, const struct now *now, const struct request *request,
    struct response *response) ON_WORKER;

#endif
