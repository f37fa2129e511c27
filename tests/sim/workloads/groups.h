/*
 * groups.h - Redis clients whose scripts replace thousands of keys, or megabytes, in one step.
 *
 * Each group of keys has a generation. A script compares all keys with the generation that it finds, and writes the
 * next one: it stores most keys, deletes the others, and copies a set in pages. Readers get the group's first and last
 * key in turn.
 * Checks: 1. A script finds each group whole. 2. No acknowledged generation is lost, and no refused one is written.
 *   3. Within a pipeline, a reader never sees an earlier generation after a later one.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_WORKLOADS_GROUPS_H
#define TESTS_SIM_WORKLOADS_GROUPS_H

#include "tests/sim/sim.h"

enum { GROUPS = 3, GROUPS_PAGE_SIZE = 64, GROUPS_STORE_BYTES = 256 << 20 };

void groups_open(const struct sim *sim);
/* How many packets between nodes the groups may take in a second; 0 in a process that has had none. */
uint64_t groups_packets_per_s(void);
/* Reads replies, and now and then sends a script. */
void groups_step(struct sim *sim);
/* Only reads replies, and the groups. */
void groups_watch(struct sim *sim);
/* Sends the group's next script. Returns false if its writer is busy, or has no connection. */
bool groups_write(struct sim *sim, uint32_t number);
uint16_t groups_slot(uint32_t group);
/* In a healthy cluster: waits for all replies, and writes each group once more. */
void groups_close(struct sim *sim);

#endif
