/*
 * hash.h - HSET, HDEL and HINCR (serve/write_hash.h) on a hash that has pages, or gets them now.
 *
 * Threads: the owner, within an attempt. Memory: the attempt's workspace.
 */
#ifndef SERVE_REDIS_PAGES_HASH_H
#define SERVE_REDIS_PAGES_HASH_H

#include "serve/redis/run/attempt.h"

/* `old` is the key's hash in either form, or NULL. */
void paged_write_hash(struct attempt *attempt, const struct request *request, struct item *old,
    struct response *response) ON_WORKER;

#endif
