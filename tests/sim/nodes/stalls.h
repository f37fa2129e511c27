/*
 * stalls.h - a worker, the control core or a whole process loses its CPU for 1 ms to 1 s, at any step of a round.
 *
 * Threads: none. Memory: none.
 */
#ifndef TESTS_SIM_NODES_STALLS_H
#define TESTS_SIM_NODES_STALLS_H

#include "tests/sim/sim.h"

/* Draws the mean time between stalls in the whole cluster, for one run. */
uint64_t stalls_draw_gap(struct sim *sim);
/* Like sim_run(), with stalls that are gap_ns apart on average. If gap_ns is 0, there are no stalls. */
void stalls_run(struct sim *sim, uint64_t until_ns, uint64_t gap_ns);
/* Runs the simulation until no thread is stalled. */
void stalls_end(struct sim *sim);

#endif
