/*
 * queues.h - Redis clients that push to lists and sorted sets, and others that wait in blocking pops, through any node.
 *
 * No node evicts. With every other pair of seeds, a further client stores more keys than the first node can hold.
 *   1. No element is delivered twice, and none whose push was refused.
 *   2. An acknowledged element is delivered or still there. A pop without a known outcome excuses one.
 *   3. A client that closes while its pop waits takes no element.
 *   4. In a healthy cluster no waiter sleeps WAIT_MS_MAX beside an element, and a push wakes it before its next poll.
 *   5. No acknowledged key vanishes, no refused one is there, and a full node takes at most one more message of them.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_WORKLOADS_QUEUES_H
#define TESTS_SIM_WORKLOADS_QUEUES_H

#include "tests/sim/sim.h"

/* Before the nodes start. */
void queues_open(const struct sim *sim);
/* Reads what has arrived, connects, closes, and sends more. */
void queues_step(struct sim *sim);
/* After the faults: deletes the keys that fill a node, so that all resyncs can end. */
void queues_make_room(struct sim *sim);
/* In a healthy cluster: lets the waiters finish, takes what is left, and checks. */
void queues_close(struct sim *sim);
/* Blocks clients at a node, on keys that stay empty. */
void queues_wait_at(struct sim *sim, uint16_t node);
/* That node has left, or has been cut off for long. None of them may still wait. */
void queues_check_detached(struct sim *sim, uint16_t node);

#endif
