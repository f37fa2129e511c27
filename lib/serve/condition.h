/*
 * condition.h - the errors of a node that cannot serve data: it has not joined, has left, or has no majority.
 *
 * Purpose: clients of Redis and memcached get the cause at once, and nothing is executed. Otherwise their requests
 *   would wait for a lease or for other nodes, and end as BUSY or as writes with an unknown outcome.
 *   Without replicas no lease is needed, so a node without a majority continues to serve its own slots.
 *   The native protocol has no such statuses, and its requests are routed as usual (route.h).
 * Threads: the worker's lcore.
 */
#ifndef SERVE_CONDITION_H
#define SERVE_CONDITION_H

#include "serve/state.h"

/* The status that data commands get in this burst, or OP_STATUS_OK if they are served. */
enum op_status condition_refusal(const struct serve *serve);

/* Answers the data commands among `count` unrouted requests with serve->refusal. Returns whether there were any. */
bool condition_refuse(const struct serve *serve, struct request *requests, struct response *responses, uint32_t count);

/* Names the cause in refusals of requests that have waited, such as a lost majority or a dormant slot. */
void condition_explain(const struct serve *serve, const struct request *requests, struct response *responses,
    uint32_t count);

#endif
