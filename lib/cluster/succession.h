/*
 * succession.h - with one slot, chooses the leader of the next table. Part of sync.h.
 *
 * Purpose: a slot's leader is its first owner that is in sync. By that rule alone, a node that returns or joins would
 *   take the lead from a working leader. With many slots that spreads the load. With one it only disturbs the clients.
 * Rules: the first one that applies names the *heir*, who must be in sync in the next table.
 *   1. The member that the operator has chosen (handover.h).
 *   2. The current leader.
 *   3. If the leader stops or is drained, the replica that is least likely to be restarted next.
 *   4. The first replica.
 * How: if the heir would not lead, the topology pins it, which makes it the first owner (ring/table.h). So the table of
 *   a plain failover has the same owners in the same order, and the pin moves when the former leader is back in sync.
 * Levels: release 0.4.0 rejects a table with a pin, also on its disk. So pins wait for the minimum feature level.
 * Threads: none. Memory: none.
 */
#ifndef CLUSTER_SUCCESSION_H
#define CLUSTER_SUCCESSION_H

#include "cluster/authority.h"

/* Whether the cluster has one leader, and its tables may pin it. */
bool succession_applies(const struct authority *authority);

/*
 * Rule 3. `owners` has bit n for owner n of sync->before. Returns the position of one of them in the current table, or
 * RING_NOBODY if there is none.
 */
uint16_t succession_choose(const struct authority *authority, const struct members *members, unsigned owners);

/* Moves the pin in *wanted if that is needed, and builds sync->after again. The next in-sync sets must be decided. */
void succession_pin(const struct authority *authority, const struct members *members, struct authority_table *wanted);

#endif
