/*
 * write_hash.h - writes that change fields of a hash (collection/hash.h).
 *
 * Purpose: HSET, HDEL and HINCR. Like all writes, each creates a new item. A hash without fields is removed. A write
 *   that fails leaves the hash unchanged. A large hash is left to paged/hash.h.
 * Threads: the owner's lcore. Memory: shard_take, and the index in struct serve.
 */
#ifndef SERVE_WRITE_HASH_H
#define SERVE_WRITE_HASH_H

#include "serve/state.h"

/*
 * Fails with WRONG_TYPE if the key holds a string. HINCR fails with NOT_A_NUMBER if the field is not an integer, and
 * with BAD_RANGE if the sum overflows 64 bits.
 */
void write_hash(struct serve *serve, const struct now *now, const struct request *request,
    struct response *response) ON_WORKER;

#endif
