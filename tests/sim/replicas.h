/*
 * replicas.h - a model of what lib/replication does, so that epochs can be judged by what becomes of data.
 *
 * Purpose: the simulator runs cores of a cluster with marks and leases, and each node here does what a slot's leader or replica would do: it writes
 *   when all replicas that must have the write are within reach, fills owners, takes over after older leases, and reports to its core. Messages between
 *   replicas take no time and are either there or not, so this is no test of lib/replication: it shows whether the epochs are right.
 * Checked: who answers has everything that was ever acknowledged; no two nodes answer for a slot at the same time; who is in sync by a new table was in sync by the
 *   one before, or was reported as filled; nobody who lives loses the last data of a slot.
 * How: data of a slot are a number that grows with each write. Some slots stand for all.
 * Threads: none. Memory: replicas_open(), until sim_close().
 */
#ifndef TESTS_SIM_REPLICAS_H
#define TESTS_SIM_REPLICAS_H

#include "tests/sim/sim.h"

void replicas_open(struct sim *sim);
void replicas_close(struct sim *sim);

/* A table nobody had in force before; `gone`: nodes that its proposer held for Dead for long. */
void replicas_epoch(struct sim *sim, struct sim_epoch *entry, const struct authority_table *table, const struct sim_epoch *base,
    uint64_t gone);
/* A node has another table in force. */
void replicas_adopt(struct sim *sim, uint16_t node);
/* A node had a step: it goes on with its work. */
void replicas_run(struct sim *sim, uint16_t node);

/* For so long no write was acknowledged in some slot. */
uint64_t replicas_waiting_ns(const struct sim *sim);
/* How often a node's present life lost marks, and so had to be filled again. */
uint32_t replicas_in_sync_removals(const struct sim *sim, uint16_t node);
/* Whether a leader has reported a node as filled in the epoch in force. */
bool replicas_is_resynced(const struct sim *sim, uint16_t node);
/* How often a slot lost its data. */
uint32_t replicas_losses(const struct sim *sim);

/* Why not all data have all their copies yet; NULL: they have. */
const char *replicas_incomplete_reason(const struct sim *sim);

#endif
