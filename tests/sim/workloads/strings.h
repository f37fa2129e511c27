/*
 * strings.h - Redis clients that write and read strings of about 1 MiB, on both sides of an item's limit.
 *
 * Each key has one writer. It replaces the string (also by a script or in a transaction), appends to it, overwrites a
 * range, or deletes it. Clients send and read slowly, so faults and other writes meet their transfers, and some hang
 * up. A key is no longer written once a write of it is in doubt.
 * Checks: 1. A reply is, byte for byte, one version that the key has had since the read was sent. 2. An upload that was
 *   cut off or refused changes nothing. 3. A key is missing only if it was deleted or may have been evicted, and then
 *   a write finds nothing of it. 4. No pages outlast their keys, as in collections.h.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_WORKLOADS_STRINGS_H
#define TESTS_SIM_WORKLOADS_STRINGS_H

#include "tests/sim/sim.h"

enum { STRINGS_SMALL_SHARD = 7 << 20, STRINGS_STORE_BYTES = 256 << 20 };

void strings_open(const struct sim *sim, bool may_evict);
/* How many packets between nodes the strings may take in a second; 0 in a process that has had none. */
uint64_t strings_packets_per_s(void);
void strings_step(struct sim *sim);
/* In a healthy cluster. */
void strings_close(struct sim *sim);

#endif
