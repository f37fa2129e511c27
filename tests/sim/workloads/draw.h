/*
 * draw.h - random numbers for a workload. Each has its own `state.prng`, so that it changes no other workload's runs.
 *
 * Threads: none. Memory: none.
 */
#ifndef TESTS_SIM_WORKLOADS_DRAW_H
#define TESTS_SIM_WORKLOADS_DRAW_H

#include "base/prng.h"

#define draw(below) ((uint32_t)prng_below(&state.prng, (uint32_t)(below)))

#endif
