/*
 * string_operation.h - operations that meet a large string, or make one, within an attempt (attempt.h).
 *
 * How: a write stores the pages, and then becomes an ordinary SET of the head. So conditions, expiries and events
 *   need no code of their own. A read leaves a gap in the composed reply, which is filled straight from the pages.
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
/* The response has the head of a string whose bytes its request wants. */
void string_operation_read(struct attempt *attempt, const struct request *request,
    struct response *response) ON_WORKER;

/* The bytes that the gaps of a nested connection's replies lack. */
uint64_t string_gaps_len(const struct attempt *attempt, const struct resp_nested *nested);
/* Copies those replies with their gaps filled. Returns false if the attempt must end. */
bool string_fill_gaps(struct attempt *attempt, struct resp_nested *nested, uint8_t *to) ON_WORKER;

#endif
