/*
 * equal.h - whether all owners of a slot hold the same, once nothing happens any more.
 *
 * Purpose: the last check of simulated runs with copies: every slot has all its owners in sync, and these have the same items, byte for byte and
 *   with the same versions. Items that expire are left out, as clocks differ. A node that was flushed as a whole, before there were copies, gives copies
 *   higher versions than their leader has, if its clock is ahead (shard_apply): where clients flush, versions are not compared.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_EQUAL_H
#define TESTS_SIM_EQUAL_H

#include "tests/sim/sim.h"
#include "tests/sim/workers.h"

/* Slots in which an owner is not in sync. */
uint32_t equal_missing(const struct ring_table *table);

/* What a node has; then says in sim_fail() which slot differs from what other owners have. */
void equal_record(struct sim *sim, uint16_t node, struct workers *workers, bool versions);
void equal_check(struct sim *sim, const struct ring_snapshot *ring);

#endif
