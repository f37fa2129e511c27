/*
 * string_operation.h - writes that meet a large string, or make one, within an attempt (attempt.h).
 *
 * How: a write stores the pages, and then becomes an ordinary SET of the head. So conditions, expiries and events
 *   need no code of their own.
 * Threads: the owner, or its step thread. Memory: the attempt's.
 */
#ifndef SERVE_REDIS_RUN_STRING_OPERATION_H
#define SERVE_REDIS_RUN_STRING_OPERATION_H

#include "serve/redis/run/attempt.h"

/* Whether a write outside an attempt must run as one, because it writes pages. */
bool string_needs_pages(struct serve *serve, const struct now *now, const struct request *request) ON_WORKER;

/* Executes a write that concerns a large string. Returns false, and does nothing, for any other. */
bool string_operation_write(struct attempt *attempt, const struct request *request,
    struct response *response) ON_WORKER;

#endif
