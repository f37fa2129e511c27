/*
 * patches.h - what happens around the clients of collections.h in the runs for patches (replication/patches.c).
 *
 * Checks: 1. A patch fits, unless a cache is small or a replica was damaged. 2. A replica that declines them gets
 *   none. 3. A replica drops a value that a patch does not fit, and a failover to that replica loses nothing.
 *   4. Patches were sent at all.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_WORKLOADS_PATCHES_H
#define TESTS_SIM_WORKLOADS_PATCHES_H

#include "tests/sim/sim.h"

/* A seed's remainder chooses one. */
enum patches_company {
	PATCHES_FAULTS,
	PATCHES_POWER, /* with many checkpoints */
	PATCHES_EVICTION,
	PATCHES_DECLINED, /* by one replica, as by a node of release 0.4.0 that has not learned the minimum level */
	PATCHES_DAMAGE,
	PATCHES_POWER_AND_EVICTION,
	PATCHES_TAKEOVER,
	PATCHES_COMPANIES
};

/* Before the simulation is opened: chooses the page size, and whether keys are protected. */
enum patches_company patches_begin(uint64_t seed);
/* Before the nodes start: the acknowledgements of one of them will lack REPL_PATCHES. */
void patches_choose_decliner(struct sim *sim);
/* Includes collections_step(), with pipelines. */
void patches_step(struct sim *sim);
/* In a complete cluster: changes a value at the replica that would lead next, and then kills the leader. */
void patches_damage_successor(struct sim *sim);
/* Likewise: a leader dies when only the replica that will not lead has its last patches. */
void patches_interrupt_leader(struct sim *sim);
void patches_end(struct sim *sim);

#endif
