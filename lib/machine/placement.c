#include "machine/placement.h"

#include <limits.h>
#include <stdio.h>

#include "base/check.h"

/* Each drawback of a CPU outweighs all lesser ones together. */
enum { COST_ISOLATION = 1, COST_OTHER_SOCKET = 2, COST_SHARED_CORE = 4, COST_CONTROL_CORE = 8 };

struct taken {
	cpu_set_t cpus, cores;
	int control_core; /* -1 until the control CPU is chosen */
};

/* The kernel leaves isolated CPUs out of a process's mask, but threads may be pinned to them. */
static bool
is_usable(const struct cpus *cpus, int cpu)
{
	return CPU_ISSET(cpu, &cpus->online) && (CPU_ISSET(cpu, &cpus->allowed) || CPU_ISSET(cpu, &cpus->isolated));
}

uint32_t
placement_workers_max(const struct cpus *cpus, int node)
{
	cpu_set_t cores;

	CPU_ZERO(&cores);
	for (int cpu = 0; cpu < CPU_SETSIZE; cpu++)
		if (is_usable(cpus, cpu) && (node < 0 || cpus->list[cpu].node == node))
			CPU_SET(cpus->list[cpu].core, &cores);
	return CPU_COUNT(&cores) > 1 ? (uint32_t)CPU_COUNT(&cores) - 1 : 1;
}

static int
cost_of(const struct cpus *cpus, int node, const struct taken *taken, int cpu)
{
	const struct cpu *one = &cpus->list[cpu];
	const bool is_for_worker = taken->control_core >= 0;
	/* The other thread of an isolated CPU's core is no place for the control threads either. */
	const bool is_isolated = CPU_ISSET(cpu, &cpus->isolated) ||
	    (!is_for_worker && CPU_ISSET(one->core, &cpus->isolated));

	return (is_isolated != is_for_worker ? COST_ISOLATION : 0) +
	    (node >= 0 && one->node != node ? COST_OTHER_SOCKET : 0) +
	    (CPU_ISSET(one->core, &taken->cores) ? COST_SHARED_CORE : 0) +
	    (one->core == taken->control_core ? COST_CONTROL_CORE : 0);
}

/* Returns -1 if all CPUs are taken. */
static int
take_best_cpu(const struct cpus *cpus, int node, struct taken *taken)
{
	int best = -1, best_cost = INT_MAX;

	for (int cpu = 0; cpu < CPU_SETSIZE; cpu++) {
		if (!is_usable(cpus, cpu) || CPU_ISSET(cpu, &taken->cpus) ||
		    cost_of(cpus, node, taken, cpu) >= best_cost)
			continue;
		best = cpu;
		best_cost = cost_of(cpus, node, taken, cpu);
	}
	if (best >= 0) {
		CPU_SET(best, &taken->cpus);
		CPU_SET(cpus->list[best].core, &taken->cores);
	}
	return best;
}

struct placement
placement_choose(const struct cpus *cpus, int node, uint32_t workers)
{
	struct taken taken = { .control_core = -1 };
	struct placement placement = { .control = take_best_cpu(cpus, node, &taken) };

	CHECK(workers <= WORKER_MAX);
	if (placement.control < 0)
		return placement;
	taken.control_core = cpus->list[placement.control].core;
	for (uint32_t i = 0; i < workers; i++) {
		placement.workers[i] = take_best_cpu(cpus, node, &taken);
		if (placement.workers[i] < 0)
			return placement;
	}
	placement.worker_count = workers;
	return placement;
}

/* By default a node takes the first usable CPUs in their order, beginning with the control CPU. */
bool
placement_is_default(const struct cpus *cpus, const struct placement *placement)
{
	uint32_t index = 0;

	for (int cpu = 0; cpu < CPU_SETSIZE && index <= placement->worker_count; cpu++) {
		if (!is_usable(cpus, cpu))
			continue;
		if (cpu != (index == 0 ? placement->control : placement->workers[index - 1]))
			return false;
		index++;
	}
	return true;
}

void
placement_print_workers(const struct placement *placement, char text[PLACEMENT_TEXT_SIZE])
{
	size_t at = (size_t)snprintf(text, PLACEMENT_TEXT_SIZE, "[");

	for (uint32_t i = 0; i < placement->worker_count; i++)
		at += (size_t)snprintf(text + at, PLACEMENT_TEXT_SIZE - at, i ? ", %d" : "%d", placement->workers[i]);
	snprintf(text + at, PLACEMENT_TEXT_SIZE - at, "]");
}
