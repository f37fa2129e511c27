/*
 * steps.h - Redis clients whose scripts run as long steps for up to a second, through any node.
 *
 * Each group of keys has a journal, and a set in pages. A script reads both, idles, and writes the journal back with
 * its own number added. Other clients append their numbers meanwhile, flush everything, or fill the caches.
 * Checks: 1. A script that reads again after idling finds the same. 2. No journal has a number twice, a refused one, or
 *   one that an acknowledged flush has removed. 3. Without flushes and eviction, each reply is the beginning of the
 *   final journal, which has all acknowledged numbers.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_WORKLOADS_STEPS_H
#define TESTS_SIM_WORKLOADS_STEPS_H

#include "tests/sim/sim.h"

enum { STEPS_ATTEMPT_WORK = 4096, STEPS_PAGE_SIZE = 64, STEPS_SMALL_SHARD = 96 << 10 };

/* What comes between the slices, beside takeovers. */
enum steps_company { STEPS_ALONE, STEPS_EVICTION, STEPS_FLUSHES, STEPS_COMPANIES };

void steps_open(const struct sim *sim, enum steps_company company);
void steps_step(struct sim *sim);
/* In a healthy cluster: waits for all replies, and checks the journals. */
void steps_close(struct sim *sim);

#endif
