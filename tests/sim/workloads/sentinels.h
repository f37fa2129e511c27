/*
 * sentinels.h - a client at each node's Sentinel port, which asks for the master once and then follows the events.
 *
 * Checked:
 *   1. Each +switch-master begins or ends with the address that its subscriber knew, so none is missed.
 *   2. In a healthy cluster every subscriber knows the leader.
 *   3. A detached node has ended its Redis connections, and answers no new one at the Sentinel port.
 *   4. A leader that restarts stays a replica, and an order moves the lead.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_WORKLOADS_SENTINELS_H
#define TESTS_SIM_WORKLOADS_SENTINELS_H

#include "tests/sim/sim.h"

/* Before the nodes start. */
void sentinels_open(struct sim *sim);
/* Reads what has arrived, and connects again. */
void sentinels_step(struct sim *sim);
/* Opens an idle connection to a node's data port. */
void sentinels_wait_at(struct sim *sim, uint16_t node);
/* That node has left, or has been cut off for long. */
void sentinels_check_detached(struct sim *sim, uint16_t node);
/* In a healthy cluster. */
void sentinels_close(struct sim *sim);
/* Before that: the leader restarts, and must stay a replica. Then an order must move the lead. */
void sentinels_check_succession(struct sim *sim);

#endif
