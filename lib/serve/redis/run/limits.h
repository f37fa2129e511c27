/*
 * limits.h - what a limit means for a transaction or a script: it ends the whole step, and the owner names the cause.
 *
 * Purpose: a client that reads a key and deletes it in one step must get the data or keep it. Redis has none of our
 *   limits, so no limit may fail one command while the others run. Yet clients also send mere batches as transactions,
 *   and those may fall back to several steps if they are too long (proto/resp/delegate/delegate.h).
 * Choosing between the two: each command is expected to take an ordinary amount of work, which includes rewriting one
 *   value. Work beyond that amount, and the work of a long reply, is attributed to stored data. If stored data has
 *   caused most of the work when the step ends, the step fails whole. Otherwise the step counts as a batch.
 * Threads: the owner. Memory: part of the attempt.
 */
#ifndef SERVE_REDIS_RUN_LIMITS_H
#define SERVE_REDIS_RUN_LIMITS_H

#include "proto/peer/feature.h"
#include "serve/redis/run/attempt.h"

/* A command has met a size limit of its own. Returns whether the attempt must end, because it has other commands. */
bool limits_end_at_command(struct attempt *attempt);
/* The same if a script's call is refused with this code, and that names such a limit. */
bool limits_end_at_refusal(struct attempt *attempt, enum resp_reply_code code);

/* The state of an attempt before a pass of its commands. */
struct limits_mark {
	int64_t work_left;
	struct writer out;
	uint32_t text_at;
};

/* What the clock adds falls on whichever command ends a slice, so it must not count as that command's stored data. */
static inline int64_t
limits_estimate_left(const struct attempt *attempt)
{
	return attempt->allowance.left + attempt->clock_work;
}

static inline struct limits_mark
limits_mark(struct attempt *attempt)
{
	return (struct limits_mark){ limits_estimate_left(attempt), attempt->out,
		resp_state(&attempt->nested.state)->memory->text_at };
}

/* After the pass, also if it has ended the attempt. */
void limits_weigh_pass(struct attempt *attempt, const struct limits_mark *mark);

/* What the response names after an attempt has ended with OVER_LIMIT. */
enum step_limit limits_exceeded(const struct attempt *attempt);

#endif
