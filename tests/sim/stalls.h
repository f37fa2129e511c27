/*
 * stalls.h - a worker, the control core or a whole process loses its CPU for 1 ms to 1 s, at any step of a round.
 *
 * Threads: none. Memory: none.
 */
#ifndef TESTS_SIM_STALLS_H
#define TESTS_SIM_STALLS_H

#include "tests/sim/sim.h"

/* The mean time between stalls in the whole cluster, for one run. */
uint64_t stalls_draw_gap(struct sim *sim);
/* As sim_run(), with stalls that are gap_ns apart on average. With 0 there are none. */
void stalls_run(struct sim *sim, uint64_t until_ns, uint64_t gap_ns);
/* Lets time pass until no thread stalls any more. */
void stalls_end(struct sim *sim);

#endif
