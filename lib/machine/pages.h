/*
 * pages.h - huge pages: how many of each size there are, and on which NUMA nodes.
 *
 * Threads: any. Memory: the caller's.
 */
#ifndef MACHINE_PAGES_H
#define MACHINE_PAGES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { PAGES_SIZES_MAX = 4, PAGES_NODES_MAX = 64, PAGES_GIANT_KB = 1 << 20, PAGES_TEXT_SIZE = 128 };

struct pages_count {
	uint64_t total, free;
};

struct pages_pool {
	uint64_t size_kb; /* of a page */
	struct pages_count all, nodes[PAGES_NODES_MAX];
};

struct pages {
	uint64_t default_kb; /* the page size of vm.nr_hugepages; 0 if the kernel has no huge pages */
	uint64_t machine_bytes, available_bytes; /* MemTotal and MemAvailable; 0 if unknown */
	uint32_t count;
	struct pages_pool pools[PAGES_SIZES_MAX];
};

/* What a pool must become, so that some number of bytes is free in it. All numbers count pages. */
struct pages_demand {
	uint64_t size_kb; /* 0 if the kernel has no huge pages */
	int node;         /* a NUMA node, or -1 for the whole machine */
	struct pages_count now;
	uint64_t needed, missing;
};

/* `root` is a prefix for /sys and /proc: "" or a test tree. */
void huge_pages_read(const char *root, struct pages *pages);
/* Returns NULL if the kernel has no pages of this size. */
const struct pages_pool *pages_find(const struct pages *pages, uint64_t size_kb);
/* The bytes in pools of all sizes. */
struct pages_count pages_bytes(const struct pages *pages, int node);
/* Whether so many bytes of huge pages leave the machine enough ordinary memory. Items are stored in ordinary memory. */
bool pages_are_affordable(const struct pages *pages, uint64_t bytes);

struct pages_demand pages_demand_of_size(const struct pages *pages, uint64_t size_kb, int node, uint64_t bytes);
/*
 * Chooses the pool too: the default one if it has enough, and otherwise the one with the most free bytes. Pools are not
 * added up, because each of DPDK's allocations needs pages of one size.
 */
struct pages_demand pages_demand(const struct pages *pages, int node, uint64_t bytes);
/* The file that sets the pool's number of pages. Unlike vm.nr_hugepages, the file means the same after every boot. */
void pages_file(const struct pages_demand *demand, char path[PAGES_TEXT_SIZE]);
/* The shell command that adds the missing pages until the next boot. */
void pages_command(const struct pages *pages, const struct pages_demand *demand, char *text, size_t size);

#endif
