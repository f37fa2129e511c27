/*
 * quick_hash.h - a fast hash of a key without a secret, for tables in which a collision costs only time.
 *
 * Threads: any. Memory: none. Pure.
 */
#ifndef BASE_QUICK_HASH_H
#define BASE_QUICK_HASH_H

#include <xxhash.h>

#include "base/view.h"

static inline uint64_t
quick_hash(struct view key)
{
	return XXH3_64bits(key.data, key.len);
}

#endif
