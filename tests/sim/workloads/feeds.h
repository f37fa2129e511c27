/*
 * feeds.h - Redis clients that add to streams, read them with BLOCK, and consume them in a group, through any node.
 *
 * One stream is trimmed to nothing again and again, and has only producers. No node evicts.
 *   1. An id is above all that were acknowledged before its XADD was sent, although the nodes' clocks differ.
 *   2. An acknowledged or delivered entry stays, once and with its id. A refused one is not there.
 *   3. A reader gets the entries in order, and misses none.
 *   4. The group delivers an entry once. It is pending then until an XACK, and not after one that was acknowledged.
 *   5. In a healthy cluster no reader sleeps beside an entry for long, and an XADD wakes all before their next poll.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_WORKLOADS_FEEDS_H
#define TESTS_SIM_WORKLOADS_FEEDS_H

#include "tests/sim/sim.h"

void feeds_open(const struct sim *sim);
/* Reads what has arrived, connects, and sends more. */
void feeds_step(struct sim *sim);
/* In a healthy cluster: lets the readers catch up, reads everything, and checks. */
void feeds_close(struct sim *sim);

#endif
