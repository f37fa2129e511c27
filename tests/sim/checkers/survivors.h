/*
 * survivors.h - checks that no slot is emptied while a running node has its data.
 *
 * Purpose: follows the decided tables, and knows the processes that hold each slot: those in sync or eligible, or
 *   without replication the owner. A table may take a slot from all of them only if they have ended.
 * Exceptions: a node that has been unreachable for dead_delay counts as dead. And when nodes end, a table that was
 *   only accepted counts as decided, and so a holder that it drops is excused. So is one that lacks a table with other
 *   owners or voters (cluster/trace.h).
 * Threads: none. Memory: static. Bounds: eight nodes.
 */
#ifndef TESTS_SIM_CHECKERS_SURVIVORS_H
#define TESTS_SIM_CHECKERS_SURVIVORS_H

#include "ring/slot.h"
#include "tests/sim/sim.h"

void survivors_open(void);
/* A node has adopted a table. Adds the slots that have lost their keys by it to *lost. */
void survivors_on_table(struct sim *sim, const struct authority_table *table, struct slot_set *lost);
/* Call before a node's process ends. */
void survivors_on_crash(const struct sim *sim, uint16_t node);
/* The node will be unreachable for longer than dead_delay. */
void survivors_excuse(uint16_t node);
/* All nodes have the same table, and hold all their slots. */
void survivors_on_calm(void);

#endif
