/*
 * damage.h - makes a replica's items differ from its leader's, as an unforeseen fault would.
 *
 * Purpose: tests anti-entropy, which compares the items of nodes continuously. In runs without this damage it must
 *   never find a difference.
 * Threads: none. Memory: none.
 */
#ifndef TESTS_SIM_NODES_DAMAGE_H
#define TESTS_SIM_NODES_DAMAGE_H

#include "tests/sim/nodes/workers.h"

/*
 * Damages the slots that this node holds as a replica: removes some keys, changes others, and adds keys that no client
 * wrote. Returns the number of keys affected.
 */
uint32_t damage_replica(const struct replication *copies, struct workers *workers, struct now now);

/* If the node leads this slot and replication is on, evicts all the node's items and returns true. */
bool damage_leader(const struct replication *copies, struct workers *workers, struct now now, uint16_t slot);

#endif
