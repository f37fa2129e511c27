/*
 * placement.h - which CPUs a node's workers and its control threads should have.
 *
 * Purpose: `slipring nic use` and `slipring doctor` give the same advice. A worker that shares a physical core has
 *   about half of it, and delays all writes to its shard. So each thread gets a core of its own, at the card's socket
 *   as far as that has cores, and then at other sockets. Isolated CPUs go to workers.
 * Threads: any. Memory: by value.
 */
#ifndef MACHINE_PLACEMENT_H
#define MACHINE_PLACEMENT_H

#include "base/limits.h"
#include "machine/cpus.h"

enum { PLACEMENT_TEXT_SIZE = WORKER_MAX * 6 + 4 };

struct placement {
	int control;
	uint32_t worker_count; /* 0: the machine has fewer CPUs than the node has threads */
	int workers[WORKER_MAX];
};

/* How many workers have a core of their own at a NUMA node, or at any (-1), beside the control CPU. At least 1. */
uint32_t placement_workers_max(const struct cpus *cpus, int node);
struct placement placement_choose(const struct cpus *cpus, int node, uint32_t workers);
/* Whether a node without the settings control_cpu and worker_cpus takes the same CPUs. */
bool placement_is_default(const struct cpus *cpus, const struct placement *placement);
/* Prints the value of worker_cpus, such as "[1, 2]". */
void placement_print_workers(const struct placement *placement, char text[PLACEMENT_TEXT_SIZE]);

#endif
