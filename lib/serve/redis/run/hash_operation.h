/*
 * hash_operation.h - runs release 0.4.0's OP_HSET, OP_HDEL and OP_HINCR by their handlers, and imports hashes.
 *
 * Threads: the owner. Memory: the attempt's workspace.
 */
#ifndef SERVE_REDIS_RUN_HASH_OPERATION_H
#define SERVE_REDIS_RUN_HASH_OPERATION_H

#include "serve/redis/run/attempt.h"

/* Runs the attempt's request, and turns the handler's reply into the response. Returns OK, or the reason to abort. */
enum op_status hash_operation_run(struct attempt *attempt, struct response *response) ON_WORKER;

/* Whether a request stores a hash with its dates (collection/dated_hash.h). Only an attempt can make pages of that. */
static inline bool
hash_operation_loads(const struct request *request)
{
	return request->op == OP_SET && value_is_dated_hash(request->client_flags, request->value);
}

void hash_operation_load(struct attempt *attempt, const struct request *request, struct response *response) ON_WORKER;

#endif
