#include "tests/sim/nodes/succession.h"

#include <stdio.h>

#include "tests/sim/client.h"
#include "tests/sim/workloads/groups.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"
#include "tests/sim/nodes/stalls.h"

#define POLL_NS (250 * NS_PER_US)
#define PATIENCE_NS (10 * NS_PER_SEC)

static uint64_t
draw(struct sim *sim, uint64_t below)
{
	return prng_below(&sim->prng, below);
}

static void
watch_for(struct sim *sim, uint64_t span_ns)
{
	for (const uint64_t end_ns = sim->now_ns + span_ns; sim->now_ns < end_ns && !sim->failure[0];) {
		groups_watch(sim);
		sim_run(sim, end_ns - sim->now_ns > 5 * NS_PER_MS ? sim->now_ns + 5 * NS_PER_MS : end_ns);
	}
}

static void
kill_node(struct sim *sim, uint16_t node)
{
	if (sim->verbose)
		printf("%10.3f n%u dies\n", (double)sim->now_ns / 1e9, node + 1u);
	sim_crash(sim, node);
}

/* The slot's worker stops within its next `steps` steps. */
static void
stall_worker(struct sim *sim, uint16_t node, uint16_t slot, uint32_t steps, uint64_t stall_ns)
{
	struct process *process = stack_process(sim, node);
	struct thread *thread = process_thread(process, slot % process->workers.count);

	thread->stall_ns = stall_ns;
	thread->stall_steps = (uint32_t)draw(sim, steps);
	thread->stall_process = false;
}

/* The last of the slot's owners, apart from its leader. Another one takes the slot over. */
static uint16_t
last_replica(const struct sim *sim, uint16_t slot, uint16_t leader)
{
	const struct ring_snapshot *ring = &stack_ring(sim)->snapshot;
	const uint16_t last = sim_find(sim, ring->topology.members[ring->table.owners[2][slot]].id);

	return last != leader ? last : sim_find(sim, ring->topology.members[ring->table.owners[1][slot]].id);
}

static void
lose_leader(struct sim *sim, uint32_t group, uint16_t leader)
{
	const uint16_t slot = groups_slot(group), replica = last_replica(sim, slot, leader);

	sim_pair(sim, leader, replica)->cut = draw(sim, 4) > 0;
	sim_disturb(sim, leader);
	sim_disturb(sim, replica);
	if (draw(sim, 4) == 0)
		stall_worker(sim, leader, slot, 2000, NS_PER_SEC);
	for (uint32_t i = 0; i < GROUPS; i++)
		groups_write(sim, i);
	watch_for(sim, draw(sim, 80 * NS_PER_MS));
	kill_node(sim, leader);
	sim_pair(sim, leader, replica)->cut = false;
}

/* Returns the node that takes the slot over, or has done so. SIM_NOBODY: the run has failed. */
static uint16_t
await_successor(struct sim *sim, uint16_t slot)
{
	for (const uint64_t end_ns = sim->now_ns + PATIENCE_NS; sim->now_ns < end_ns && !sim->failure[0];) {
		for (uint16_t node = 0; node < sim->node_count; node++) {
			const struct process *process = stack_process(sim, node);

			if (process && (slot_set_has(&process->logic.replication.pending, slot) ||
			    slot_set_has(&process->logic.replication.own, slot)))
				return node;
		}
		sim_run(sim, sim->now_ns + POLL_NS);
	}
	sim_fail(sim, "no node takes slot %u over", slot);
	return SIM_NOBODY;
}

/* Short stalls let time pass while the successor restages the group. Returns when it has staged some keys. */
static void
await_tail(struct sim *sim, uint16_t slot, uint16_t successor)
{
	const struct process *process = stack_process(sim, successor);
	const struct replication *repl = &process->logic.replication;
	const uint32_t worker = slot % process->workers.count;
	const uint64_t keys = draw(sim, 4u << draw(sim, 8)), end_ns = sim->now_ns + NS_PER_SEC;

	while (slot_set_has(&repl->pending, slot) && sim->now_ns < end_ns && !sim->failure[0] &&
	    !((repl->tail.open >> worker & 1) && repl->tail.upto[worker] > repl->tail.from[worker] + keys)) {
		stall_worker(sim, successor, slot, 20, 2 * POLL_NS);
		sim_run(sim, sim->now_ns + POLL_NS);
	}
}

/* The return of the first victim brings a table, while the successor's worker slowly stages the group. */
static void
interrupt_takeover(struct sim *sim, uint16_t slot, uint16_t victim, uint16_t successor)
{
	const struct replication *repl = &stack_process(sim, successor)->logic.replication;
	const uint64_t epoch = repl->epoch;
	uint64_t end_ns = sim->now_ns + NS_PER_SEC;

	sim_start(sim, victim);
	for (bool has_table = false; sim->now_ns < end_ns && !sim->failure[0];) {
		stall_worker(sim, successor, slot, 2, 5 * NS_PER_MS);
		watch_for(sim, NS_PER_MS);
		if (!has_table && repl->epoch != epoch)
			end_ns = sim->now_ns + draw(sim, 300 * NS_PER_MS);
		has_table = repl->epoch != epoch;
	}
}

void
succession_run(struct sim *sim)
{
	const uint32_t group = (uint32_t)draw(sim, GROUPS);
	const uint16_t slot = groups_slot(group);
	uint16_t first, second;

	for (uint32_t i = 0; i < GROUPS; i++)
		groups_write(sim, i);
	watch_for(sim, 500 * NS_PER_MS);
	first = await_successor(sim, slot);
	if (first == SIM_NOBODY || !stack_is_complete(sim))
		return;
	lose_leader(sim, group, first);
	second = await_successor(sim, slot);
	if (second == SIM_NOBODY)
		return;
	await_tail(sim, slot, second);
	if (stack_process(sim, second)->logic.replication.tail.open != 0 && draw(sim, 3) > 0)
		interrupt_takeover(sim, slot, first, second);
	else
		watch_for(sim, draw(sim, POLL_NS << draw(sim, 9)));
	kill_node(sim, second);
	stalls_end(sim);
	watch_for(sim, NS_PER_SEC);
	if (!sim->nodes[first].up)
		sim_start(sim, first);
	sim_start(sim, second);
}
