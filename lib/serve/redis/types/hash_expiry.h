/*
 * hash_expiry.h - the expiry of a hash's field, for handlers that load whole hashes.
 *
 * Threads: the owner. Memory: the call's.
 */
#ifndef SERVE_REDIS_TYPES_HASH_EXPIRY_H
#define SERVE_REDIS_TYPES_HASH_EXPIRY_H

#include "serve/redis/run/call.h"

/* Of a field that exists. 0 removes its date. */
void hash_set_date(struct call *call, struct collection *hash, struct view name, uint64_t date_ms) ON_WORKER;

#endif
