/*
 * flat_cache.h - the flat values (proto/flat.h) that native clients are reading in ranges.
 *
 * Purpose: such a client asks for a long value frame by frame. Without this, each range would flatten all of it again.
 * Threads: the owner. Memory: items in no table, which take a sixteenth of the shard at most, and one value.
 */
#ifndef SERVE_REDIS_PAGES_FLAT_CACHE_H
#define SERVE_REDIS_PAGES_FLAT_CACHE_H

#include "store/store.h"

enum { FLAT_CACHE_VALUES = 128 };

struct flat_cache {
	uint32_t count;
	uint64_t bytes;
	struct flat_value {
		struct item *item;
		uint64_t id, version; /* of the head */
		uint64_t used_ns;
	} values[FLAT_CACHE_VALUES];
};

/* The item whose value is the flat form of this head, or NULL. */
struct item *flat_cache_find(struct flat_cache *cache, const struct now *now, const struct item *head) ON_WORKER;
/* Keeps a copy if there is memory. */
void flat_cache_add(struct flat_cache *cache, struct shard *shard, const struct now *now, const struct item *head,
    struct view value) ON_WORKER;
/* Frees what nobody has asked for lately. Call it between bursts while `count` is not 0. */
void flat_cache_tick(struct flat_cache *cache, struct shard *shard, const struct now *now) ON_WORKER;

#endif
