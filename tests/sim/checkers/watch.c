/* Connects a test cluster's events to the checkers, and to the stores and the replication model if it has them. */
#include <stdlib.h>

#include "tests/sim/checkers/replicas.h"
#include "tests/sim/stack.h"

static void
on_start(struct sim *sim, uint16_t node)
{
	if (sim->stack)
		stack_start(sim, node);
}

static void
on_stop(struct sim *sim, uint16_t node)
{
	if (sim->stack)
		stack_stop(sim, node);
}

static void
on_action(struct sim *sim, uint16_t node, const struct cluster_action *action)
{
	checker_action(sim, node, action);
	if (sim->stack)
		stack_action(sim, node, action);
}

static void
on_step(struct sim *sim, uint16_t node)
{
	if (sim->stack && sim->verbose && getenv("KEY") && sim->steps % 200 == 0)
		stack_print_key(sim, getenv("KEY"));
	checker_step(sim, node);
	if (sim->replicas && !sim->failure[0])
		replicas_run(sim, node);
}

static void
on_close(struct sim *sim)
{
	stack_close(sim);
	replicas_close(sim);
	for (size_t i = 0; i < sim->epoch_count; i++) {
		free(sim->epochs[i].ring);
		free(sim->epochs[i].boots);
		free(sim->epochs[i].disks);
		free(sim->epochs[i].table);
	}
	free(sim->epochs);
	free(sim->proposals);
	free(sim->votes);
	free(sim->claims);
	free(sim->taken);
}

void
sim_open(struct sim *sim, uint64_t seed, uint16_t node_count, const struct cluster_config *config)
{
	static const struct sim_watch watch = { .started = on_start,
		.stopping = on_stop,
		.acted = on_action,
		.stepped = on_step,
		.arrived = checker_packet,
		.called = stack_issue,
		.closing = on_close };

	sim_create(sim, seed, node_count, config, &watch);
}
