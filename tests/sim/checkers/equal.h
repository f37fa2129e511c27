/*
 * equal.h - checks that all owners of a slot hold the same items once the cluster is idle.
 *
 * Purpose: the final check of runs with replication. All owners of every slot must be in sync and have the same items,
 *   byte for byte and with the same versions. Items with an expiry are skipped, because clocks differ. Versions are not
 *   compared if clients flush: a node that was flushed entirely before replication started, and whose clock is ahead,
 *   gives replicated items higher versions than the leader has (shard_apply). Each node's count of keys, which DBSIZE
 *   returns, must agree with a walk.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_CHECKERS_EQUAL_H
#define TESTS_SIM_CHECKERS_EQUAL_H

#include "tests/sim/sim.h"
#include "tests/sim/nodes/workers.h"

/* Returns the number of slots with an owner that is not in sync. */
uint32_t equal_missing(const struct ring_table *table);

/* Call equal_record() for each node. equal_check() then fails the run if the owners of any slot differ. */
void equal_record(struct sim *sim, uint16_t node, struct workers *workers, bool versions);
void equal_check(struct sim *sim, const struct ring_snapshot *ring);

#endif
