/*
 * A cluster with stores and clients moves to table version 2 and back, as a member of release 0.4.0 asks by its setting
 *   cluster.table_version. The seed decides the number of nodes, the replication factor, the racks, and the faults
 *   during each move. No acknowledged write may be lost. Without faults, no slot may ever have fewer in-sync owners
 *   than before.
 */
#include "tests/sim/sim.h"
#include "tests/sim/stack.h"
#include "tests/sim/nodes/stalls.h"

#define STEP_NS (20 * NS_PER_MS)
#define LIMIT_NS (90 * NS_PER_SEC)

enum fault { NO_FAULT, STALLS, CRASH };

/* These runs have six nodes and no faults. Their seeds are even, because stack.c lets workers pause in odd ones. */
static bool
is_calm(uint64_t seed)
{
	return seed % 4 == 2;
}

static const struct authority_table *
table_of(const struct sim *sim, uint16_t node)
{
	return &sim->nodes[node].cluster.authority.committed;
}

/* Returns whether all nodes have the same table, and no slot in it is waiting for its data. */
static bool
is_complete(struct sim *sim)
{
	const struct authority_table *table = table_of(sim, 0);

	if (checker_disagreement(sim))
		return false;
	if (table->ring.replication == 1)
		return !table->copied;
	return table->copied && ring_in_sync_is_full(table->marks, ring_owner_count(&table->ring));
}

static void
await_complete(struct sim *sim)
{
	uint64_t end_ns = sim->now_ns + LIMIT_NS;

	do
		sim_run(sim, sim->now_ns + STEP_NS);
	while (!sim->failure[0] && sim->now_ns < end_ns && !is_complete(sim));
	if (sim->now_ns >= end_ns)
		sim_fail(sim, "the cluster did not become fully replicated in time");
}

/* Restarts the last node with another table version setting. Without replication, the node is drained first. */
static void
restart_last(struct sim *sim, bool declines_runs)
{
	const uint16_t last = (uint16_t)(sim->node_count - 1);

	if (!table_of(sim, 0)->copied) {
		sim_command(sim, last, CLUSTER_DRAIN);
		sim_run(sim, sim->now_ns + NS_PER_SEC);
		await_complete(sim);
	}
	if (sim->failure[0])
		return;
	sim_crash(sim, last);
	sim->nodes[last].config.declines_runs = declines_runs;
	sim_start(sim, last);
}

/*
 * Checks a table after a stage. The restarted node is in sync by then, so an old owner (a keeper) must keep the slot
 * until each new owner has it.
 */
static void
check_copies(struct sim *sim, const struct authority_table *table)
{
	int wanted = ring_owner_count(&table->ring);

	if (wanted == RING_OWNERS_MAX)
		wanted--; /* the table has no room for a keeper */
	for (uint32_t slot = 0; table->copied && slot < SLOT_COUNT; slot++)
		if (__builtin_popcount(table->marks->synced[slot]) < wanted) {
			sim_fail(sim, "at stage %u, slot %u has fewer than %d in-sync owners", table->ring.stage, slot,
			    wanted);
			return;
		}
}

static bool
has_arrived(struct sim *sim, uint8_t goal)
{
	return table_of(sim, 0)->ring.stage == goal && is_complete(sim);
}

/* Runs until the cluster has moved to the stage `goal`. */
static void
follow_move(struct sim *sim, uint8_t goal, enum fault fault, bool keeps_copies)
{
	const uint8_t start = table_of(sim, 0)->ring.stage;
	uint64_t end_ns = sim->now_ns + LIMIT_NS, fault_ns = 0, stall_gap_ns = 0;

	while (!sim->failure[0] && sim->now_ns < end_ns && (fault != NO_FAULT || !has_arrived(sim, goal))) {
		const struct authority_table *table = table_of(sim, 0);

		if (table->ring.stage != start && fault_ns == 0) {
			fault_ns = sim->now_ns + prng_below(&sim->prng, 4 * NS_PER_SEC);
			stall_gap_ns = fault == STALLS ? stalls_draw_gap(sim) : 0;
		}
		if (table->ring.stage != start && keeps_copies)
			check_copies(sim, table);
		if (fault_ns != 0 && sim->now_ns >= fault_ns && fault != NO_FAULT) {
			if (fault == CRASH) {
				sim_crash(sim, 1);
				sim_run(sim, sim->now_ns + prng_below(&sim->prng, NS_PER_SEC));
				sim_start(sim, 1);
			}
			stalls_end(sim);
			stall_gap_ns = 0;
			fault = NO_FAULT;
		}
		stalls_run(sim, sim->now_ns + STEP_NS, stall_gap_ns);
	}
	if (sim->now_ns >= end_ns)
		sim_fail(sim, "the table version change stopped at stage %u, expected %u", table_of(sim, 0)->ring.stage,
		    goal);
}

static void
move_by_restart(struct sim *sim, bool declines_runs)
{
	enum fault fault = (enum fault)prng_below(&sim->prng, table_of(sim, 0)->copied ? 3 : 2);

	if (is_calm(sim->seed))
		fault = NO_FAULT;
	restart_last(sim, declines_runs);
	follow_move(sim, declines_runs ? 0 : RING_STAGE_LAST, fault, is_calm(sim->seed));
}

bool
versions_run(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	static const uint8_t factors[] = { 3, 1, 3, 2, 1, 5, 3 };
	struct prng prng = { seed };
	struct cluster_config config;
	uint32_t racks = (uint32_t)prng_below(&prng, 4);

	swarm_config(&config);
	config.mutation = mutation;
	config.copies = true;
	config.replication = factors[seed % sizeof factors];
	config.link_bytes = 4 << 20;
	config.dead_delay_ns = 10 * NS_PER_SEC;
	sim->verbose = verbose;
	sim_open(sim, seed, is_calm(seed) ? 6 : (uint16_t)(3 + prng_below(&prng, 5)), &config);
	if (seed % 3 == 0)
		stack_open_clients(sim);
	else
		stack_open(sim);
	sim->nodes[sim->node_count - 1].config.declines_runs = true;
	for (uint16_t i = 0; i < sim->node_count; i++) {
		sim->nodes[i].config.rack = racks ? 1 + i % racks : 0;
		sim_start(sim, i);
	}
	await_complete(sim);
	stack_hold(sim);
	sim_run(sim, sim->now_ns + NS_PER_SEC);
	if (table_of(sim, 0)->ring.stage != 0)
		sim_fail(sim, "the table has left version 1, although a member declines any other");
	move_by_restart(sim, false);
	move_by_restart(sim, true);
	stack_quiet(sim);
	for (uint16_t i = 0; i < sim->node_count; i++)
		if (sim->nodes[i].up && sim->nodes[i].cluster.authority.slots_emptied > 0)
			sim_fail(sim, "n%u counts slots as emptied", i + 1u);
	if (!sim->failure[0])
		stack_verify(sim);
	return !sim->failure[0];
}
