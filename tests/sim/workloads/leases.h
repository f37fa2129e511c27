/*
 * leases.h - keys that expire within seconds or minutes, and what each owner in sync must make of them.
 *
 * Checked, in every step: the owners in sync agree on whether a key exists, and on its remaining lifetime. They may
 *   differ by the time in transit, and by the leeway of expiry_skew().
 * Threads: none. Memory: static, for one run at a time.
 */
#ifndef TESTS_SIM_WORKLOADS_LEASES_H
#define TESTS_SIM_WORKLOADS_LEASES_H

#include "tests/sim/nodes/site.h"

void leases_open(uint64_t seed);
/* Sets all keys again, and some without an expiry, in a healthy cluster. */
void leases_renew(struct site *site);
/* The next three need a majority. Each waits for its answers. */
void leases_persist_some(struct site *site);
void leases_flush(struct site *site);
/* Writes keys whose names are longer than a backlog. */
void leases_overflow_backlog(struct site *site);
/* Has a node stage writes of keys that it leads, and nobody else writes. Does not wait for the answers. */
void leases_write_at(struct sim *sim, uint16_t node);
/* For site.on_step. */
void leases_check(struct sim *sim);

#endif
