/*
 * hash_read.h - answers a read of a hash by a handler, if the wanted fields do not fit into one flat value.
 *
 * Purpose: the reply may then have any length, and values with overflow pages. The connection only copies it
 *   (proto/flat.h).
 * Threads: the owner, or its step thread. Memory: the attempt's workspace.
 */
#ifndef SERVE_REDIS_RUN_HASH_READ_H
#define SERVE_REDIS_RUN_HASH_READ_H

#include "serve/redis/run/attempt.h"

/* For a request that paged_read() has left to a handler. Returns OK, or the reason to abort. */
enum op_status hash_read_run(struct attempt *attempt, const struct request *request, struct writer *out) ON_WORKER;
/* The same for the attempt's own request, whose response gets the beginning of the reply. */
enum op_status hash_read_respond(struct attempt *attempt, struct response *response) ON_WORKER;

#endif
