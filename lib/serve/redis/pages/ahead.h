/*
 * ahead.h - loads the pages that a batch of commands is about to search into the CPU's cache.
 *
 * Purpose: a search in a large collection waits for memory at each lower level of a tree. Here the searches of a batch
 *   go down side by side, so that their waits overlap. The commands then follow the hints that this leaves.
 * Threads: the worker's lcore. Memory: the stack.
 * Bounds: AHEAD_MEMBERS_MAX members of a batch.
 */
#ifndef SERVE_REDIS_PAGES_AHEAD_H
#define SERVE_REDIS_PAGES_AHEAD_H

#include "serve/state.h"

enum { AHEAD_MEMBERS_MAX = 64 };

/* Lookup i is for requests[places[i]], and has found items[i]. */
void ahead_load(struct serve *serve, const struct request *requests, const struct lookup *lookups,
    const uint8_t *places, const struct item *const *items, uint32_t count) ON_WORKER;

#endif
