/*
 * A cluster whose user has set nothing but its addresses and its key, with two, three or five nodes. Some clusters are
 * inherited from an earlier release, and so keep one copy (cluster/factor.h).
 *
 * The faults overlap: partitions, freezes, kills, and the loss of a majority in the middle of a ballot. The clients'
 * histories must be linearizable (workloads/locks.h), and no slot may be emptied while a running node has its data
 * (checkers/survivors.h).
 */
#include <stdio.h>

#include "cluster/factor.h"
#include "tests/sim/checkers/survivors.h"
#include "tests/sim/client.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/locks.h"

enum { NODES_MAX = 5, ROUNDS = 2, FAULTS = 4, STEP_MS = 10, CALM_MS_MAX = 30000 };

/* When each node's faults end; 0: it has none. */
static struct {
	uint64_t cut_ns, frozen_ns, down_ns;
} ends[NODES_MAX];

static uint64_t
draw_ms(struct sim *sim, uint64_t least, uint64_t most)
{
	return least * NS_PER_MS + prng_below(&sim->prng, (most - least) * NS_PER_MS);
}

static uint16_t
draw_node(struct sim *sim)
{
	return (uint16_t)prng_below(&sim->prng, sim->node_count);
}

static void
narrate(const struct sim *sim, uint16_t node, const char *what)
{
	if (sim->verbose)
		printf("%10.3f n%u %s\n", (double)sim->now_ns / 1e9, node + 1u, what);
}

static void
on_table(struct sim *sim, const struct authority *authority)
{
	struct slot_set lost = {};

	survivors_on_table(sim, &authority->committed, &lost);
	locks_on_loss(&lost);
}

/* --- faults ----------------------------------------------------------------------------------- */

/* The nodes that are cut off still reach each other. In a quarter of the runs they also hear the rest. */
static void
set_links(struct sim *sim)
{
	for (uint16_t a = 0; a < sim->node_count; a++) {
		for (uint16_t b = 0; b < sim->node_count; b++)
			sim_pair(sim, a, b)->cut = sim->seed % 4 == 3 ? ends[a].cut_ns != 0 && ends[b].cut_ns == 0 :
			    (ends[a].cut_ns != 0) != (ends[b].cut_ns != 0);
		sim_disturb(sim, a);
	}
}

static void
cut_off(struct sim *sim, uint16_t node, uint64_t ns)
{
	narrate(sim, node, "is cut off");
	ends[node].cut_ns = sim->now_ns + ns;
	set_links(sim);
}

static void
freeze(struct sim *sim, uint16_t node, uint64_t ns)
{
	if (!sim->nodes[node].up || sim->nodes[node].paused)
		return;
	narrate(sim, node, "freezes");
	ends[node].frozen_ns = sim->now_ns + ns;
	sim_pause(sim, node);
}

static void
kill_node(struct sim *sim, uint16_t node, uint64_t ns)
{
	if (!sim->nodes[node].up)
		return;
	narrate(sim, node, "is killed");
	survivors_on_crash(sim, node);
	sim_crash(sim, node);
	ends[node].frozen_ns = 0;
	ends[node].down_ns = sim->now_ns + ns + 1;
}

static bool
has_come(const struct sim *sim, uint64_t *end_ns)
{
	if (*end_ns == 0 || sim->now_ns < *end_ns)
		return false;
	*end_ns = 0;
	return true;
}

static void
end_faults(struct sim *sim)
{
	for (uint16_t i = 0; i < sim->node_count; i++) {
		if (has_come(sim, &ends[i].cut_ns)) {
			narrate(sim, i, "has its links restored");
			set_links(sim);
		}
		if (has_come(sim, &ends[i].frozen_ns))
			sim_resume(sim, i);
		if (has_come(sim, &ends[i].down_ns)) {
			narrate(sim, i, "starts");
			sim_start(sim, i);
		}
	}
}

static void
run_for(struct sim *sim, uint64_t ns)
{
	for (const uint64_t end_ns = sim->now_ns + ns; sim->now_ns < end_ns && !sim->failure[0];) {
		locks_step(sim);
		sim_run(sim, now_earlier(end_ns, sim->now_ns + STEP_MS * NS_PER_MS));
		end_faults(sim);
	}
}

static bool
is_ballot_running(const struct sim *sim)
{
	for (uint16_t i = 0; i < sim->node_count; i++)
		if (sim->nodes[i].up && sim->nodes[i].cluster.authority.phase != AUTHORITY_IDLE)
			return true;
	return false;
}

/* A restart calls for a table. The node that is to survive may be frozen meanwhile, and miss it. */
static void
lose_majority_in_ballot(struct sim *sim)
{
	const uint16_t count = sim->node_count, survivor = draw_node(sim);

	kill_node(sim, (uint16_t)((survivor + 1) % count), 0);
	if (prng_below(&sim->prng, 2))
		freeze(sim, survivor, draw_ms(sim, 200, prng_below(&sim->prng, 2) ? 700 : 4000));
	for (uint32_t i = 0; i < 4000 && !is_ballot_running(sim) && !sim->failure[0]; i++) {
		sim_run(sim, sim->now_ns + NS_PER_MS / 4);
		end_faults(sim);
	}
	sim_run(sim, sim->now_ns + draw_ms(sim, 0, 6));
	for (int i = 1; i <= (count + 1) / 2; i++)
		kill_node(sim, (uint16_t)((survivor + i) % count), draw_ms(sim, 0, 500));
}

/* Its slots freeze with writes in flight, and then it dies. Among three nodes the last replica is only frozen. */
static void
leave_leader_alone(struct sim *sim)
{
	const uint16_t count = sim->node_count, leader = draw_node(sim);
	const uint64_t ns = draw_ms(sim, 700, 1500);

	cut_off(sim, (uint16_t)((leader + 1) % count), ns);
	if (count == NODES_MAX)
		cut_off(sim, (uint16_t)((leader + 2) % count), ns);
	else
		freeze(sim, (uint16_t)((leader + 2) % count), draw_ms(sim, 200, 700));
	run_for(sim, ns - draw_ms(sim, 0, 100));
	kill_node(sim, leader, draw_ms(sim, 0, 1500));
}

static void
begin_fault(struct sim *sim)
{
	switch (prng_below(&sim->prng, 6)) {
	case 0:
		cut_off(sim, draw_node(sim), draw_ms(sim, 100, 2000));
		break;
	case 1:
		freeze(sim, draw_node(sim), draw_ms(sim, 200, 700));
		break;
	case 2:
		kill_node(sim, draw_node(sim), draw_ms(sim, 0, 1500));
		break;
	case 3:
		lose_majority_in_ballot(sim);
		break;
	default:
		leave_leader_alone(sim);
	}
}

/* The others take its slots over, while its clients go on asking it. */
static void
cut_off_for_long(struct sim *sim)
{
	const uint16_t node = draw_node(sim);
	const uint64_t ns = sim->nodes[node].config.dead_delay_ns + 4 * NS_PER_SEC;

	survivors_excuse(node);
	cut_off(sim, node, ns);
	sim_run(sim, sim->now_ns + ns - 3 * NS_PER_SEC);
	run_for(sim, 3 * NS_PER_SEC);
}

/* --- a run ------------------------------------------------------------------------------------ */

static bool
is_calm(const struct sim *sim, uint8_t factor)
{
	const struct serve_ring *newest = stack_ring(sim);

	for (uint16_t i = 0; i < sim->node_count; i++) {
		const struct process *process = stack_process(sim, i);

		if (!process || ends[i].cut_ns != 0 || ends[i].frozen_ns != 0 || !process->logic.replication.named ||
		    process->logic.replication.epoch != newest->snapshot.topology.epoch ||
		    !ring_is_owner(&newest->snapshot.topology, sim_id(sim, i)))
			return false;
	}
	return newest->snapshot.topology.replication == factor &&
	    (factor > 1 ? stack_is_complete(sim) : !newest->copied);
}

static void
await_calm(struct sim *sim, uint8_t factor)
{
	for (uint32_t ms = 0; !is_calm(sim, factor) && !sim->failure[0]; ms += 5 * STEP_MS) {
		if (ms >= CALM_MS_MAX)
			sim_fail(sim, "without faults, the keys do not get their %u copies", factor);
		run_for(sim, 5 * STEP_MS * NS_PER_MS);
	}
	survivors_on_calm();
}

static void
open_nodes(struct sim *sim, uint64_t seed, uint32_t mutation, uint16_t count, bool is_inherited)
{
	struct cluster_config config, defaults;

	swarm_config(&config);
	cluster_config_default(&defaults);
	config.mutation = mutation;
	config.copies = true;
	config.replication = FACTOR_AUTO;
	config.dead_delay_ns = defaults.dead_delay_ns;
	config.link_bytes = 8 << 20;
	sim_open(sim, seed, count, &config);
	stack_open(sim);
	stack_quiet(sim);
	stack_accept_connections(sim, 0);
	stack_watch_tables(sim, on_table);
	survivors_open();
	locks_open(sim);
	for (uint16_t i = 0; i < count; i++) {
		ends[i] = (typeof(*ends)){};
		sim->nodes[i].memo = (struct cluster_memo){ .floor = is_inherited, .is_inherited = is_inherited };
		sim->nodes[i].floor = is_inherited;
		sim_start(sim, i);
	}
}

bool
defaults_run(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	static const uint16_t counts[] = { 2, 3, 5, 3, 5, 3, 5 };
	const uint16_t count = counts[seed % 7];
	const bool is_inherited = seed % 7 >= 5;
	const uint8_t factor = is_inherited || count == 2 ? 1 : FACTOR_AUTO_MAX;

	sim->verbose = verbose;
	open_nodes(sim, seed, mutation, count, is_inherited);
	await_calm(sim, factor);
	sim->network.delay_max_ns = prng_below(&sim->prng, 2) ? 5 * NS_PER_MS : NS_PER_MS;
	for (uint32_t round = 0; round < ROUNDS && !sim->failure[0]; round++) {
		run_for(sim, 300 * NS_PER_MS);
		if (round == 0 && prng_below(&sim->prng, factor == 1 ? 2 : 8) == 0)
			cut_off_for_long(sim);
		for (uint64_t left = 1 + prng_below(&sim->prng, FAULTS); left > 0; left--) {
			begin_fault(sim);
			run_for(sim, draw_ms(sim, 0, 800));
		}
		await_calm(sim, factor);
	}
	if (!sim->failure[0])
		locks_close(sim);
	return !sim->failure[0];
}
