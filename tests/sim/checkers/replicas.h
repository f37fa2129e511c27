/*
 * replicas.h - a model of lib/replication that checks each epoch by its effect on the data.
 *
 * Purpose: the simulator runs the real cluster logic with in-sync sets and leases, and this model acts as each slot's
 *   leader or replica. A leader commits a write when all required replicas are reachable, resyncs owners, takes over
 *   after older leases have expired, and reports to its core. Messages between replicas arrive instantly or not at all.
 *   The model therefore tests the epochs, not lib/replication.
 * Checked: 1. A node that serves a slot has every acknowledged write. 2. No two nodes serve a slot at the same time. 3.
 *   An in-sync owner in a new table was in sync in the previous one, or was reported as resynced. 4. A slot is not
 *   emptied while a running node has its data.
 * How: a slot's data is a number that grows with each write. Only a sample of the slots is modelled.
 * Threads: none. Memory: from replicas_open() to sim_close().
 */
#ifndef TESTS_SIM_CHECKERS_REPLICAS_H
#define TESTS_SIM_CHECKERS_REPLICAS_H

#include "tests/sim/sim.h"

void replicas_open(struct sim *sim);
void replicas_close(struct sim *sim);

/*
 * Checks a table when the first node adopts it. `gone` has a bit for each node that the proposer had considered Dead
 * for a long time.
 */
void replicas_epoch(struct sim *sim, struct sim_epoch *entry, const struct authority_table *table,
    const struct sim_epoch *base, uint64_t gone);
/* Call when a node adopts a new table. */
void replicas_adopt(struct sim *sim, uint16_t node);
/* Call after each step of a node. Continues its replication work. */
void replicas_run(struct sim *sim, uint16_t node);

/* Returns the longest time that any slot has now gone without an acknowledged write. */
uint64_t replicas_waiting_ns(const struct sim *sim);
/* Returns how often the node's current process instance was removed from in-sync sets and needed a resync. */
uint32_t replicas_in_sync_removals(const struct sim *sim, uint16_t node);
/* Returns whether a leader has reported the node as resynced in the current epoch. */
bool replicas_is_resynced(const struct sim *sim, uint16_t node);
/* Returns how often a slot lost its data. */
uint32_t replicas_losses(const struct sim *sim);

/* Returns why the cluster is not fully replicated yet, or NULL if it is. */
const char *replicas_incomplete_reason(const struct sim *sim);

#endif
