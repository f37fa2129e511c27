/*
 * request.h - ordinary reads that meet a large collection, and want a flat value.
 *
 * Purpose: each runs at the owner as an attempt of its own (serve/redis/run/command.h), and so can wait for memory or
 *   for its turn. Small collections pay only for the question below.
 * Threads: the worker's lcore. Memory: none.
 */
#ifndef SERVE_REDIS_PAGES_REQUEST_H
#define SERVE_REDIS_PAGES_REQUEST_H

#include "proto/flat.h"
#include "serve/redis/run/command.h"

/* Whether this read needs the collection as one flat value, not only its head. */
static inline bool
paged_wants_flat(const struct frame *frame, const struct request *request)
{
	if (request->op == OP_META)
		return frame->service != SERVICE_NATIVE && (request->flags & REQUEST_FLAT);
	return (request->op == OP_GET || request->op == OP_GAT) && !(request->flags & REQUEST_NO_VALUE) &&
	    (frame->service == SERVICE_NATIVE || (request->flags & REQUEST_FLAT));
}

/* The head has the count, unless fields have expired. */
static inline bool
paged_wants_count(const struct request *request)
{
	return (request->flags & REQUEST_FLAT) && request->client_flags == FLAT_COUNT;
}

/* Executes such a read at the owner. It returns what command_run() does. */
bool paged_get(struct serve *serve, const struct now *now, struct frame *frame, const struct request *request,
    struct command_turn *turn, struct response *response) ON_WORKER;
/* Replaces the head in the response of a GAT. */
void paged_finish_gat(struct serve *serve, const struct now *now, struct frame *frame, struct command_turn *turn,
    const struct request *request, struct response *response) ON_WORKER;

#endif
