/*
 * crowd.h - large steps and values at several leaders at once, in full nodes of unequal size.
 *
 * The seed chooses the policy. With `none`, a member of an earlier level sometimes keeps leaders from reserving.
 * Checked: the rules for full memory in doc/internals/STORE.md. A protected value that was acknowledged is whole, and
 *   a refused one has left nothing. No removal is refused for memory. In a healthy cluster a write keeps its own keys
 *   at all owners, evicts about as much as it needs, takes no node over its budget, and leaves no reservation.
 * Threads: none. Memory: static; one run at a time.
 */
#ifndef TESTS_SIM_WORKLOADS_CROWD_H
#define TESTS_SIM_WORKLOADS_CROWD_H

#include "tests/sim/nodes/site.h"

/* Before the nodes start, and after they have ended. */
void crowd_open(uint64_t seed);
void crowd_close(void);
uint64_t crowd_packets_per_s(void);

/* Under faults; and while the cluster recovers, so that a small node finds room for its resync. */
void crowd_step(struct sim *sim);
void crowd_step_back(struct sim *sim);

/* These need a healthy cluster. The first two leave it full. */
void crowd_begin(struct site *site);
void crowd_probe(struct site *site);
/* Checks all values before and after a restart of all nodes. */
void crowd_restart(struct site *site);

#endif
