/*
 * tries.h - runs an attempt (attempt.h) under a write set, and again in another way if that may succeed.
 *
 * Purpose: command.c and long_step.c both do this, but commit at different times.
 * Threads: the owner, or its step thread. Memory: the attempt's.
 */
#ifndef SERVE_REDIS_RUN_TRIES_H
#define SERVE_REDIS_RUN_TRIES_H

#include "serve/redis/run/attempt.h"

/* What the attempt's request may spend altogether. */
int64_t tries_work_limit(const struct attempt *attempt);

/* Before the first try. Returns false if the size of the request alone shows that `allowed` is too little. */
bool tries_begin(struct attempt *attempt, int64_t allowed);
/* Returns OK if the write set is open, and may be committed. Otherwise returns why it was aborted. */
enum op_status tries_run(struct attempt *attempt, struct response *response) ON_WORKER;
/* The caller has committed the set, or wants it aborted. */
void tries_end(struct attempt *attempt, struct response *response) ON_WORKER;
void tries_abort(struct attempt *attempt) ON_WORKER;
/* After an abort. Returns whether another try may succeed, and prepares it. */
bool tries_go_on(struct attempt *attempt, enum op_status status, int64_t allowed) ON_WORKER;

/* Whether an aborted attempt could do better as a long step, or as one with more memory. */
static inline bool
tries_want_more(const struct attempt *attempt)
{
	const struct write_set_usage *usage = write_set_usage(attempt->writes);

	return (attempt->lacks_memory && attempt->has_more_memory) ||
	    (attempt->allowance.left < 0 && attempt->has_more_work) ||
	    (attempt->has_more_writes && usage->state == WRITE_SET_TOO_LARGE && usage->bound != WRITE_BOUND_MEMORY);
}

/* What must outlast the attempt: the replies of commands, or the value of a read that is in no item. */
static inline struct view
tries_reply(const struct attempt *attempt)
{
	return op_is_delegated(attempt->request->op) ? long_reply_first_part(attempt) : attempt->flat;
}

#endif
