/*
 * limits.h - what a limit means for a transaction or a script: it ends the whole step, and the owner names the cause.
 *
 * Purpose: a client that reads a key and deletes it in one step must get the data or keep it. Redis has none of our
 *   limits, so no limit may fail one command while the others run.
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

/* What the response names after an attempt has ended with OVER_LIMIT. */
enum step_limit limits_exceeded(const struct attempt *attempt);

#endif
