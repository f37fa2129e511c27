/*
 * pages.h - huge pages: how many of each size there are, and on which NUMA nodes.
 *
 * Threads: any. Memory: the caller's.
 */
#ifndef MACHINE_PAGES_H
#define MACHINE_PAGES_H

#include <stdint.h>

enum { PAGES_SIZES_MAX = 4, PAGES_NODES_MAX = 64 };

struct pages_count {
	uint64_t total, free;
};

struct pages_pool {
	uint64_t size_kb; /* of a page */
	struct pages_count all, nodes[PAGES_NODES_MAX];
};

struct pages {
	uint64_t default_kb; /* the page size of vm.nr_hugepages; 0 if the kernel has no huge pages */
	uint32_t count;
	struct pages_pool pools[PAGES_SIZES_MAX];
};

/* `root` is a prefix for /sys and /proc: "" or a test tree. */
void huge_pages_read(const char *root, struct pages *pages);
/* Returns NULL if the kernel has no pages of this size. */
const struct pages_pool *pages_find(const struct pages *pages, uint64_t size_kb);

#endif
