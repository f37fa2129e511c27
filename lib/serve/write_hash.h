/*
 * write_hash.h - writes that change fields of a hash (proto/hash.h).
 *
 * Purpose: HSET, HDEL and HINCR. Each makes a new item, as all writes do. A hash without fields is removed. A write that fails leaves the hash as it was.
 * Threads: the owner's lcore. Memory: shard_take, and the index in struct serve.
 */
#ifndef SERVE_WRITE_HASH_H
#define SERVE_WRITE_HASH_H

#include "serve/state.h"

/* WRONG_TYPE: the key has a string. HINCR: NOT_A_NUMBER, the field has none; BAD_RANGE, the sum has more than 64 bits. */
void write_hash(struct serve *serve, const struct now *now, const struct request *request, struct response *response) ON_WORKER;

#endif
