/*
 * hugemem.h - memory of a shard's table, on DPDK's huge pages where there are any (leaf: rte_malloc).
 *
 * Purpose: lookups hit random addresses of a large table. On huge pages they avoid most TLB misses.
 * Threads: main, after EAL start; hugemem_release() on any.
 * A table that grows cannot use EAL's memory, which is planned at the start. It reserves addresses instead.
 */
#ifndef STORE_HUGEMEM_H
#define STORE_HUGEMEM_H

#include <stdbool.h>
#include <stdint.h>

#include "base/roles.h"

/* Returns zeroed memory that is aligned to a cache line, or NULL if there is not enough. */
void *hugemem_take(uint64_t bytes) ON_MAIN;
void hugemem_give(void *memory) ON_MAIN;
/*
 * From now on, tables' memory is left for the end of EAL to unmap. DPDK clears what is freed, and so touches every page
 * of a table that was hardly used. For a large node that takes about a minute, and memory that it has never had.
 */
void hugemem_abandon(void);
bool hugemem_is_abandoned(void);

/* Returns zeroed memory whose pages become resident when they are written, or NULL. `huge`: transparent huge pages. */
void *hugemem_reserve(uint64_t bytes, bool huge) ON_MAIN;
void hugemem_unreserve(void *memory, uint64_t bytes) ON_MAIN;
/* Returns the whole pages in a range of private memory to the system. Others may still read it, and then get zeros. */
void hugemem_release(void *memory, uint64_t bytes);

#endif
