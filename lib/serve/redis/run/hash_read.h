/*
 * hash_read.h - answers release 0.4.0's read of a hash by a handler, if the wanted fields exceed one flat value.
 *
 * Purpose: the reply may then have any length, and values with overflow pages. The connection only copies it
 *   (proto/flat.h).
 * Threads: the owner, or its step thread. Memory: the attempt's workspace.
 */
#ifndef SERVE_REDIS_RUN_HASH_READ_H
#define SERVE_REDIS_RUN_HASH_READ_H

#include "serve/redis/run/attempt.h"

/* For a request that paged_read() has left to a handler. Returns OK, or the reason to abort. */
enum op_status hash_read_respond(struct attempt *attempt, struct response *response) ON_WORKER;

#endif
