/*
 * mirror.h - what a process had in memory when it ended, if its log had all of that.
 *
 * Checked: 1. The next process loads each of these items as it was, unless it has expired or memory is short.
 *   2. With as much memory as before, memory is hardly short.
 * Threads: none. Memory: the caller's.
 */
#ifndef TESTS_SIM_CHECKERS_MIRROR_H
#define TESTS_SIM_CHECKERS_MIRROR_H

#include "tests/sim/sim.h"

enum { MIRROR_ITEMS = 4096 };

struct mirror {
	struct mirror_item {
		uint8_t key[31], key_len;
		bool lacks_pages;
		uint32_t len;
		uint64_t digest, expiry_ms;
	} items[MIRROR_ITEMS];
	uint32_t count;        /* set it to 0 when something happens to the disk */
	uint32_t worker_count; /* 0: the log lacks evictions */
};

/* Before the node's process ends, and after the next one has started. */
void mirror_record(struct sim *sim, uint16_t node, struct mirror *mirror);
void mirror_check(struct sim *sim, uint16_t node, const struct mirror *mirror);

#endif
