/*
 * locks.h - Redis clients at all nodes that take, read and release locks, and count, through any fault.
 *
 * Checked: the history of each key is linearizable (checkers/linear.h), up to a last read when all faults are over. A
 *   write without a known outcome takes effect once or never, so a value that was read cannot be undone. A key may
 *   vanish only after locks_on_loss() has named its slot.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_WORKLOADS_LOCKS_H
#define TESTS_SIM_WORKLOADS_LOCKS_H

#include "ring/slot.h"
#include "tests/sim/sim.h"

void locks_open(const struct sim *sim);
/* Reads replies, and sends the next requests. */
void locks_step(struct sim *sim);
/* A table has declared these slots lost. */
void locks_on_loss(const struct slot_set *slots);
/* In a healthy cluster: reads all keys, and checks their histories. */
void locks_close(struct sim *sim);

#endif
