/*
 * memory.h - decides whether to use huge pages, and checks that the machine has enough memory.
 *
 * Threads: main thread. Memory: by value. Nothing is held except the start lock.
 */
#ifndef SLIPRINGD_MEMORY_H
#define SLIPRINGD_MEMORY_H

#include <sys/types.h>

#include "machine/cgroup.h"
#include "machine/pages.h"
#include "slipringd/config/config.h"

/* The memory that a starting node finds. */
struct memory_supply {
	struct pages pages;
	struct cgroup_limits limits;
};

/* The memory of `replaced` counts as free. That is a running node which this one will replace, or 0. */
void memory_read(pid_t replaced, struct memory_supply *supply);
/* The smallest size, in KiB, of huge pages of which the node can get so many bytes; 0 if there is none. */
uint64_t memory_page_kb(const struct memory_supply *supply, uint64_t bytes);

/*
 * Nodes that start together on one machine would all count on the same free huge pages, and the last would find too few
 * for its tables. Each therefore holds a lock on /proc/sys/vm/nr_hugepages from its decision until it has its pages. A
 * node waits at most a minute for the lock.
 */
void memory_start_lock(void);
void memory_start_unlock(void);

/*
 * Returns the size of the node's huge pages in KiB, or 0 if it must run without. `bytes` is what DPDK needs. A shortage
 * adds a problem with the command to run. That is an error with huge_pages: yes, or if `obstacle` says why the card
 * cannot work with small pages. `budgeted` is the part of `bytes` that the setting `memory` includes.
 */
uint64_t memory_decide(const struct config *config, const struct memory_supply *supply, uint64_t bytes,
    uint64_t budgeted, const char *obstacle, struct problems *problems);
/* For a card under vfio, which locks all of DPDK's memory. */
void memory_check_locked(uint64_t bytes, struct problems *problems);

#endif
