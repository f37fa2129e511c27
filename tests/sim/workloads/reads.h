/*
 * reads.h - Redis clients at all nodes read the same few keys, so that replicas answer many of the reads.
 *
 * Purpose: the keys are strings, sets, sorted sets, hashes with and without pages, and pairs of strings in one slot,
 *   which transactions write and MGET reads.
 *   Some of them expire. In some runs a client flushes, and in others a client keeps small caches evicting.
 * Checked: 1. each read is linearizable (registers.h), also within a pipeline. 2. no read sees a part of a step.
 *   3. no replica answers while the table names a process of an earlier release.
 *   In a calm cluster, at the end: 4. replicas answer plain reads, even while another key of the slot is written, and
 *   no other reads. 5. a key that is read only at a replica is not evicted.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_WORKLOADS_READS_H
#define TESTS_SIM_WORKLOADS_READS_H

#include "tests/sim/sim.h"

enum reads_company { READS_ALONE, READS_FLUSHES, READS_EVICTION };

enum { READS_SMALL_SHARD = 128 << 10 };

/* The time between two calls of reads_step(). A read at a replica races with a commit for about this long. */
#define READS_STEP_NS NS_PER_MS

void reads_open(struct sim *sim, enum reads_company company);
void reads_step(struct sim *sim);
/* Call without faults. Waits for all answers. */
void reads_finish(struct sim *sim);
/* Call after that, in a complete cluster: checks 4 and 5, or 3 if a node is of an earlier release. */
void reads_check_calm(struct sim *sim);

#endif
