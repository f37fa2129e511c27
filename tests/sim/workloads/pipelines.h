/*
 * pipelines.h - Redis clients at all nodes stream writes without waiting, so that several passes are in flight.
 *
 * Purpose: each connection has a few keys of its own: counters, a list and strings, some of them in one slot. It sends
 *   its commands in pieces of any length, with a read now and then. Some connections end half way.
 * Checked: 1. the replies to a key's increments and pushes ascend, and none is executed twice. 2. a read returns the
 *   last acknowledged write before it, or a write of unknown outcome. 3. a client that has hung up gets all replies.
 *   In a calm cluster, at the end: 4. no write fails, and a round trip takes PIPELINES_PER_ROUND_TRIP of them.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_WORKLOADS_PIPELINES_H
#define TESTS_SIM_WORKLOADS_PIPELINES_H

#include "tests/sim/sim.h"

enum { PIPELINES_PER_ROUND_TRIP = 200 }; /* with many slots; the simulator has small deduplication tables */

#define PIPELINES_STEP_NS (4 * NS_PER_MS)

void pipelines_open(struct sim *sim);
void pipelines_step(struct sim *sim);
/* Call without faults, in a complete cluster. Waits for all answers, and then checks 4. */
void pipelines_finish(struct sim *sim);

#endif
