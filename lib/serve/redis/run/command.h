/*
 * command.h - runs delegated commands (proto/resp/delegate/delegate.h) as one step at the owner of their keys.
 *
 * How: an *attempt* opens a write set (store/write_set.h), and runs the commands through their handlers
 *   (commands.h). Then it commits the set, or aborts and leaves nothing. Replicas and the log get the
 *   resulting items as one group, never the commands.
 *   An everyday command on one collection takes a shorter way first (direct.h).
 * Waiting: if an attempt lacks memory (serve/room.h), or is heavy while others have the turn (serve/budget.h), it
 *   aborts, and the request runs again from its beginning in a later round. One that is too much for any round runs
 *   again as a long step (long_step.h).
 * Other attempts, without a work limit: reads that need pages (serve/redis/pages/request.h), and hash_operation.h.
 * Retries: OP_COMMAND is numbered like any write (serve/once.h), and replies.h keeps its reply.
 * Threads: the owner. Memory: a long reply is an item that is in no table, so that it can be pinned like a value.
 * Bounds: those of the write set and of the reply, resp.work_limit and resp.step_memory. Beyond them: OVER_LIMIT.
 */
#ifndef SERVE_REDIS_RUN_COMMAND_H
#define SERVE_REDIS_RUN_COMMAND_H

#include "serve/state.h"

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
	bool has_only_read; /* that request has left the shard as the burst found it */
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
