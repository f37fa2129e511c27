/*
 * hugemem.h - memory of a shard's table, on DPDK's huge pages where there are any (leaf: rte_malloc).
 *
 * Purpose: lookups hit random addresses of a large table. On huge pages they avoid most TLB misses.
 * Threads: main, after EAL start.
 */
#ifndef STORE_HUGEMEM_H
#define STORE_HUGEMEM_H

#include <stdint.h>

#include "base/roles.h"

/* Returns zeroed memory that is aligned to a cache line, or NULL if there is not enough. */
void *hugemem_take(uint64_t bytes) ON_MAIN;
void hugemem_give(void *memory) ON_MAIN;

#endif
