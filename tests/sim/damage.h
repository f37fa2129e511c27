/*
 * damage.h - replicas whose items are not what their leaders have, as after a fault that nobody thought of.
 *
 * Purpose: nodes compare their items all the time (lib/replication/compare.c). In all other runs they must never find anything.
 * Threads: none. Memory: none.
 */
#ifndef TESTS_SIM_DAMAGE_H
#define TESTS_SIM_DAMAGE_H

#include "tests/sim/workers.h"

/* In slots that other nodes lead: of three keys one is gone, one has another value, and one is there that nobody has written. Returns how many. */
uint32_t damage_replica(const struct replication *copies, struct workers *workers, struct now now);

/* If a node leads a slot with copies, it evicts all that it has. */
bool damage_leader(const struct replication *copies, struct workers *workers, struct now now, uint16_t slot);

#endif
