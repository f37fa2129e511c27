/*
 * hash_operation.h - runs OP_HSET, OP_HDEL and OP_HINCR (proto/resp/hash_operation.h) as calls of their handlers.
 *
 * Threads: the owner. Memory: the attempt's workspace.
 */
#ifndef SERVE_REDIS_RUN_HASH_OPERATION_H
#define SERVE_REDIS_RUN_HASH_OPERATION_H

#include "serve/redis/run/attempt.h"

/* Runs the attempt's request, and turns the handler's reply into the response. Returns OK, or the reason to abort. */
enum op_status hash_operation_run(struct attempt *attempt, struct response *response) ON_WORKER;

#endif
