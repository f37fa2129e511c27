/*
 * dates.h - Redis clients that give the fields of hashes dates in the near future, while leaders' clocks may differ.
 *
 * Pages are tiny. Each key has one client, which sets fields with or without a date, also by a long script, removes
 * them, and reads all. A field is left alone once a write of it is in doubt.
 * Checks: 1. A reply has no field whose date had passed when the read before it was sent; a worker may stall after it
 *   has read its clock. 2. It has each field whose date has not come on any clock, unless the key may have been
 *   evicted. 3. A field that a reply has lacked does not return. With unequal clocks that needs a purge, so those runs
 *   have no long scripts, and excuse frozen slots. 4. When only fields with dates are left, all pages go without a
 *   read.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_WORKLOADS_DATES_H
#define TESTS_SIM_WORKLOADS_DATES_H

#include "tests/sim/sim.h"

enum { DATES_SMALL_SHARD = 128 << 10 };

/* Before the nodes start, because it sets their clocks. */
void dates_open(struct sim *sim, bool may_evict, bool has_equal_clocks);
void dates_step(struct sim *sim);
/* In a healthy cluster. */
void dates_close(struct sim *sim);

#endif
