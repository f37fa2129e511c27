/*
 * policies.h - nodes evict different keys, and restart with another `eviction`.
 *
 * Clients: some strings are written once and then left alone. Other keys, among them hashes with pages, keep changing,
 *   and gain and lose their expiries.
 * Checked: 1. Whenever any node would report all copies, each of the former strings that all nodes protect is at all
 *   its owners or at none. 2. Every node comes to report that. 3. The owners then have the same items without expiry.
 *   4. Anti-entropy brings back a protected key that a replica has lost, although that replica has evicted others.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_WORKLOADS_POLICIES_H
#define TESTS_SIM_WORKLOADS_POLICIES_H

#include "tests/sim/nodes/site.h"

/* Before the site opens, and after it has closed. */
void policies_open(uint64_t seed);
void policies_close(void);

/* For site->on_step. */
void policies_step(struct sim *sim);
/* Writes the strings, and chooses the policy of all later processes. */
void policies_begin_round(struct site *site);
/* Whether a running node still has another policy. */
bool policies_is_outdated(const struct sim *sim, uint16_t node);
/* In a healthy cluster whose nodes all have the policy. */
void policies_end_round(struct site *site);

#endif
