/*
 * scene.h - a file-local simulated cluster, with functions to advance time, crash and restart nodes, and cut links.
 *
 * Purpose: lets drills and scenarios read like a script.
 * Threads: none. Memory: static, one cluster for each file that includes this header.
 */
#ifndef TESTS_SIM_SCENE_H
#define TESTS_SIM_SCENE_H

#include <stdio.h>
#include <string.h>

#include "tests/sim/sim.h"

static struct sim sim;

static inline void
run_ms(uint64_t ms)
{
	sim_run(&sim, sim.now_ns + ms * NS_PER_MS);
}

/* crash() and restart() do nothing if the run has failed or the node is already in that state. */
static inline void
crash(uint16_t node)
{
	if (!sim.failure[0] && sim.nodes[node].up)
		sim_crash(&sim, node);
}

static inline void
restart(uint16_t node)
{
	if (!sim.failure[0] && !sim.nodes[node].up)
		sim_start(&sim, node);
}

/* Cuts or restores one direction of a link. */
static inline void
cut(uint16_t from, uint16_t to, bool is_cut)
{
	sim_pair(&sim, from, to)->cut = is_cut;
	sim_disturb(&sim, from);
	sim_disturb(&sim, to);
}

static inline void
cut_both(uint16_t a, uint16_t b, bool is_cut)
{
	cut(a, b, is_cut);
	cut(b, a, is_cut);
}

static inline void
cut_from_all(uint16_t node, bool is_cut)
{
	for (uint16_t i = 0; i < sim.node_count; i++)
		if (i != node)
			cut_both(i, node, is_cut);
}

/* Cuts or restores all links between the nodes [0, middle) and the nodes [middle, end). */
static inline void
cut_between(uint16_t middle, uint16_t end, bool is_cut)
{
	for (uint16_t a = 0; a < middle; a++)
		for (uint16_t b = middle; b < end; b++)
			cut_both(a, b, is_cut);
}

/* Runs the drills in order, each with its own cluster, until one fails. The reason is written to `failure`. */
static inline bool
run_drills(void (*const drills[])(uint64_t, uint32_t), size_t count, uint64_t seed, uint32_t mutation, const char *kind,
    char *failure, size_t size)
{
	bool good = true;

	for (size_t i = 0; i < count && good; i++) {
		drills[i](seed, mutation);
		good = !sim.failure[0];
		snprintf(failure, size, "%s", sim.failure);
		if (!good && kind)
			snprintf(failure + strlen(failure), size - strlen(failure), " (drill %zu with %s)", i + 1,
			    kind);
		sim_close(&sim);
	}
	return good;
}

#endif
