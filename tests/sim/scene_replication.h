/*
 * scene_replication.h - additions to scene.h for replicated clusters: waiting for agreement and measuring outages.
 *
 * Purpose: code shared by the replication and witness drills.
 * Threads: none. Memory: that of scene.h.
 */
#ifndef TESTS_SIM_SCENE_REPLICATION_H
#define TESTS_SIM_SCENE_REPLICATION_H

#include <inttypes.h>

#include "tests/sim/checkers/replicas.h"
#include "tests/sim/scene.h"

static inline void
await_agreement(uint64_t limit_ms, const char *when)
{
	if (checker_agreement_ms(&sim, limit_ms) >= limit_ms)
		sim_fail(&sim, "no agreement %s: %s", when, checker_disagreement(&sim));
}

/* Runs until all slots acknowledge writes again. Returns the longest time that a slot went without a write. */
static inline uint64_t
outage_ms(uint64_t limit_ms)
{
	uint64_t longest = 0, end = sim.now_ns + limit_ms * NS_PER_MS;

	while (sim.now_ns < end && !sim.failure[0]) {
		uint64_t waiting = replicas_waiting_ns(&sim);

		longest = waiting > longest ? waiting : longest;
		if (longest > 60 * NS_PER_MS && waiting < 30 * NS_PER_MS)
			break;
		run_ms(5);
	}
	return longest / NS_PER_MS;
}

#endif
