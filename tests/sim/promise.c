/*
 * Checks the cluster's guarantee with whole nodes and three copies of each key. Any number of threads stall and any
 *   number of links are cut. Nodes are killed or stopped, but only one at a time, until all slots are fully replicated
 *   again. Under these faults no slot may be declared empty, and no acknowledged write may be lost.
 */
#include <stdio.h>

#include "ring/mapping.h"
#include "tests/sim/workloads/bank.h"
#include "tests/sim/workloads/collections.h"
#include "tests/sim/workloads/databases.h"
#include "tests/sim/checkers/equal.h"
#include "tests/sim/workloads/dates.h"
#include "tests/sim/workloads/feeds.h"
#include "tests/sim/workloads/groups.h"
#include "tests/sim/workloads/history.h"
#include "tests/sim/workloads/patches.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/workloads/pubsub.h"
#include "tests/sim/workloads/queues.h"
#include "tests/sim/workloads/pipelines.h"
#include "tests/sim/workloads/reads.h"
#include "tests/sim/nodes/slow_resync.h"
#include "tests/sim/stack.h"
#include "tests/sim/nodes/stalls.h"
#include "tests/sim/workloads/sentinels.h"
#include "tests/sim/workloads/steps.h"
#include "tests/sim/workloads/strings.h"
#include "tests/sim/nodes/succession.h"

enum { NODES_MAX = 5, COMPLETE_MS_MAX = 30000, DETACHED_MS_MAX = 8000, SUCCESSIONS = 2 };

#define STEP_NS (20 * NS_PER_MS)

static uint64_t step_ns = STEP_NS; /* between two steps of the clients */

struct faults {
	uint64_t stall_gap_ns;            /* mean time between faults of each kind, or 0 for none */
	uint64_t cut_gap_ns, restart_gap_ns;
	uint64_t cut_until_ns[NODES_MAX]; /* per node: when its links are restored */
	uint16_t victim;                  /* the node that is being restarted, or SIM_NOBODY */
	uint64_t end_ns, start_ns;        /* when its process ends at the latest, and when the next one starts */
};

static void
await_complete(struct sim *sim)
{
	for (uint32_t ms = 0; !stack_is_complete(sim) && !sim->failure[0]; ms += 50) {
		if (ms >= COMPLETE_MS_MAX)
			sim_fail(sim, "slots are still under-replicated after %u ms without faults", ms);
		sim_run(sim, sim->now_ns + 50 * NS_PER_MS);
	}
}

static bool
is_due(struct sim *sim, uint64_t gap_ns)
{
	return gap_ns > 0 && prng_below(&sim->prng, gap_ns) < step_ns;
}

static void
narrate(const struct sim *sim, uint16_t node, const char *what)
{
	if (sim->verbose)
		printf("%10.3f n%u %s\n", (double)sim->now_ns / 1e9, node + 1u, what);
}

/* --- links ------------------------------------------------------------------------------------------------- */

/* `others` has a bit for each node to cut off. In `ways`, bit 0 cuts the node's output and bit 1 its input. */
static void
set_links(struct sim *sim, uint16_t node, uint64_t others, uint64_t ways)
{
	for (uint16_t other = 0; other < sim->node_count; other++) {
		bool is_cut = other != node && (others >> other & 1);

		sim_pair(sim, node, other)->cut = is_cut && (ways & 1);
		sim_pair(sim, other, node)->cut = is_cut && (ways & 2);
		sim_disturb(sim, other);
	}
}

static void
change_links(struct sim *sim, struct faults *faults)
{
	uint16_t node = (uint16_t)prng_below(&sim->prng, sim->node_count);

	for (uint16_t i = 0; i < sim->node_count; i++) {
		if (faults->cut_until_ns[i] == 0 || sim->now_ns < faults->cut_until_ns[i])
			continue;
		narrate(sim, i, "has its links restored");
		faults->cut_until_ns[i] = 0;
		set_links(sim, i, 0, 0);
	}
	if (!is_due(sim, faults->cut_gap_ns))
		return;
	narrate(sim, node, "loses links");
	faults->cut_until_ns[node] = sim->now_ns + prng_below(&sim->prng, 2 * NS_PER_SEC);
	set_links(sim, node, prng_next(&sim->prng), prng_below(&sim->prng, 2) ? 3 : 1 + prng_below(&sim->prng, 2));
}

/* --- restarts ---------------------------------------------------------------------------------------------- */

/* Chooses a node to stop, as if by SIGKILL or by SIGTERM. */
static void
begin_restart(struct sim *sim, struct faults *faults)
{
	faults->victim = (uint16_t)prng_below(&sim->prng, sim->node_count);
	faults->end_ns = sim->now_ns;
	if (prng_below(&sim->prng, 3) > 0)
		return;
	narrate(sim, faults->victim, "is asked to stop");
	faults->end_ns += sim->nodes[faults->victim].config.leave_ns;
	atomic_store(&stack_process(sim, faults->victim)->logic.halt, HALT_WANTED);
}

/*
 * Returns whether a write of level `one` or a flush has left keys only on this node, or is about to. The guarantee then
 * does not cover the loss of the node. Only the clients of stack_open_clients() send such requests.
 */
static bool
has_only_copy(const struct sim *sim, uint16_t node)
{
	const struct serve_ring *ring = stack_ring(sim);
	const struct ring_table *table = &ring->snapshot.table;

	if (!stack_clients(sim))
		return false;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (table->synced[slot] == 1 && !ring_is_frozen(table, (uint16_t)slot) &&
		    sim_find(sim, ring->snapshot.topology.members[table->owners[0][slot]].id) == node)
			return true;
	return stack_process(sim, node)->logic.replication.unfreezes;
}

static void
change_processes(struct sim *sim, struct faults *faults)
{
	const struct process *process;

	if (faults->victim == SIM_NOBODY && is_due(sim, faults->restart_gap_ns))
		begin_restart(sim, faults);
	if (faults->victim == SIM_NOBODY)
		return;
	process = stack_process(sim, faults->victim);
	if (faults->end_ns != 0 && (sim->now_ns >= faults->end_ns || atomic_load(&process->logic.halt) >= HALT_DONE)) {
		if (has_only_copy(sim, faults->victim))
			return;
		narrate(sim, faults->victim, "ends");
		sim_crash(sim, faults->victim);
		faults->end_ns = 0;
		faults->start_ns = sim->now_ns + prng_below(&sim->prng, NS_PER_SEC);
	} else if (!process && sim->now_ns >= faults->start_ns) {
		narrate(sim, faults->victim, "starts");
		sim_start(sim, faults->victim);
	} else if (faults->end_ns == 0 && stack_is_complete(sim)) {
		faults->victim = SIM_NOBODY;
	}
}

/* Any node may get the order, for any node. Most are dropped. */
static void
order_handover(struct sim *sim)
{
	const uint16_t node = (uint16_t)prng_below(&sim->prng, sim->node_count);
	const uint16_t heir = (uint16_t)prng_below(&sim->prng, sim->node_count);

	if (!sim->nodes[node].up)
		return;
	narrate(sim, heir, "is ordered to lead");
	sim_command_about(sim, node, CLUSTER_HANDOVER, heir);
}

/* --- a run ------------------------------------------------------------------------------------------------- */

static void
check_no_slot_emptied(struct sim *sim)
{
	for (uint16_t i = 0; i < sim->node_count; i++)
		if (sim->nodes[i].up && sim->nodes[i].cluster.authority.slots_emptied > 0)
			sim_fail(sim, "n%u counts %u slots as emptied, although only one node was restarted", i + 1u,
			    (unsigned)sim->nodes[i].cluster.authority.slots_emptied);
}

/* `on_step` may be NULL. */
static void
run_faults(struct sim *sim, void (*on_step)(struct sim *))
{
	struct faults faults = { .victim = SIM_NOBODY, .stall_gap_ns = stalls_draw_gap(sim) };
	uint64_t end_ns = sim->now_ns + 2 * NS_PER_SEC + prng_below(&sim->prng, 3 * NS_PER_SEC);

	faults.cut_gap_ns = prng_below(&sim->prng, 2) ? NS_PER_SEC : 0;
	faults.restart_gap_ns = prng_below(&sim->prng, 3) ? 3 * NS_PER_SEC / 2 : 0;
	sim->network.loss = prng_below(&sim->prng, 4) ? 0 : prng_unit(&sim->prng) * 0.05;
	while (sim->now_ns < end_ns && !sim->failure[0]) {
		if (on_step)
			on_step(sim);
		stalls_run(sim, sim->now_ns + step_ns, faults.stall_gap_ns);
		change_links(sim, &faults);
		change_processes(sim, &faults);
		if (mapping_has_one_slot() && is_due(sim, NS_PER_SEC))
			order_handover(sim);
		check_no_slot_emptied(sim);
	}
	sim->network.loss = 0;
	faults.restart_gap_ns = 0;
	for (uint16_t i = 0; i < sim->node_count; i++)
		set_links(sim, i, 0, 0);
	stalls_end(sim);
	while (faults.victim != SIM_NOBODY && (faults.end_ns != 0 || !sim->nodes[faults.victim].up) &&
	    !sim->failure[0]) {
		sim_run(sim, sim->now_ns + STEP_NS);
		change_processes(sim, &faults);
	}
}

static void
open_nodes(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose, uint16_t nodes)
{
	struct cluster_config config;

	swarm_config(&config);
	config.mutation = mutation;
	config.copies = true;
	config.replication = 3;
	config.link_bytes = 8 << 20;
	config.dead_delay_ns = 10 * NS_PER_SEC; /* no node is away for that long */
	sim->verbose = verbose;
	sim_open(sim, seed, nodes, &config);
}

static void
open_cluster(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	open_nodes(sim, seed, mutation, verbose, (uint16_t)(3 + prng_first(seed) % (NODES_MAX - 2)));
}

bool
promise_run(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	open_cluster(sim, seed, mutation, verbose);
	if (seed % 2)
		stack_open_load(sim);
	else if (seed % 8 == 0)
		stack_open_clients(sim);
	else
		stack_open(sim);
	for (uint16_t i = 0; i < sim->node_count; i++)
		sim_start(sim, i);
	await_complete(sim);
	stack_hold(sim);
	run_faults(sim, NULL);
	stack_quiet(sim);
	await_complete(sim);
	check_no_slot_emptied(sim);
	if (!sim->failure[0])
		stack_verify(sim);
	return !sim->failure[0];
}

bool
promise_run_transactions(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	open_cluster(sim, seed, mutation, verbose);
	stack_open_clients(sim);
	stack_quiet(sim);
	for (uint16_t i = 0; i < sim->node_count; i++)
		sim_start(sim, i);
	await_complete(sim);
	if (seed % 2) /* so that most faults meet transactions in flight */
		sim->network.delay_max_ns = 10 * NS_PER_MS;
	bank_open(sim);
	run_faults(sim, bank_step);
	sim->network.delay_max_ns = NS_PER_MS;
	await_complete(sim);
	if (!sim->failure[0])
		bank_close(sim);
	if (!sim->failure[0])
		stack_verify(sim);
	return !sim->failure[0];
}

static void
run_calmly(struct sim *sim, void (*on_step)(struct sim *), uint64_t span_ns)
{
	for (const uint64_t end_ns = sim->now_ns + span_ns; sim->now_ns < end_ns && !sim->failure[0];) {
		on_step(sim);
		sim_run(sim, sim->now_ns + step_ns);
	}
}

/* A node that only cannot send hears the others until they have declared it dead. */
static void
await_detachment(struct sim *sim, uint16_t node, void (*on_step)(struct sim *))
{
	const struct process *process = stack_process(sim, node);

	for (uint32_t ms = 0; process->logic.published.condition == NODE_SERVING && !sim->failure[0]; ms += 100) {
		if (ms >= DETACHED_MS_MAX)
			sim_fail(sim, "n%u still serves after %u ms", node + 1u, ms);
		run_calmly(sim, on_step, 100 * NS_PER_MS);
	}
}

/* In two of three runs a node of a complete cluster leaves, or is cut off in one or both directions, and returns. */
static void
detach_node(struct sim *sim, void (*on_step)(struct sim *), void (*wait_at)(struct sim *, uint16_t node),
    void (*check)(struct sim *, uint16_t node))
{
	const uint16_t node = (uint16_t)prng_below(&sim->prng, sim->node_count);
	const bool leaves = sim->seed % 3 == 2;

	if (sim->seed % 3 == 0 || sim->failure[0])
		return;
	wait_at(sim, node);
	run_calmly(sim, on_step, 300 * NS_PER_MS);
	narrate(sim, node, leaves ? "leaves" : "is cut off");
	if (leaves)
		sim_command(sim, node, CLUSTER_LEAVE);
	else
		set_links(sim, node, UINT64_MAX, 1 + prng_below(&sim->prng, 3));
	await_detachment(sim, node, on_step);
	run_calmly(sim, on_step, NS_PER_SEC + prng_below(&sim->prng, NS_PER_SEC));
	check(sim, node);
	set_links(sim, node, 0, 0);
	if (leaves) {
		sim_crash(sim, node);
		sim_start(sim, node);
	}
	await_complete(sim);
}

bool
promise_run_pubsub(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	open_cluster(sim, seed, mutation, verbose);
	stack_open_clients(sim);
	stack_quiet(sim);
	pubsub_clients_open(sim);
	for (uint16_t i = 0; i < sim->node_count; i++)
		sim_start(sim, i);
	await_complete(sim);
	if (seed % 8 == 3) {
		set_links(sim, 0, UINT64_MAX, 3);
		pubsub_clients_flood(sim, 0);
		set_links(sim, 0, 0, 0);
		await_complete(sim);
	}
	if (seed % 2 == 0)
		sim->network.delay_max_ns = 10 * NS_PER_MS;
	run_faults(sim, pubsub_clients_step);
	sim->network.delay_max_ns = NS_PER_MS;
	await_complete(sim);
	detach_node(sim, pubsub_clients_step, pubsub_clients_wait_at, pubsub_clients_check_detached);
	if (!sim->failure[0])
		pubsub_clients_close(sim);
	if (!sim->failure[0])
		stack_verify(sim);
	process_set_keyspace_events(0);
	process_set_inline_max(0);
	return !sim->failure[0];
}

bool
promise_run_sentinel(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	open_cluster(sim, seed, mutation, verbose);
	stack_open_clients(sim);
	stack_quiet(sim);
	sentinels_open(sim);
	for (uint16_t i = 0; i < sim->node_count; i++)
		sim_start(sim, i);
	await_complete(sim);
	run_faults(sim, sentinels_step);
	await_complete(sim);
	detach_node(sim, sentinels_step, sentinels_wait_at, sentinels_check_detached);
	if (!sim->failure[0])
		sentinels_check_succession(sim);
	if (!sim->failure[0])
		sentinels_close(sim);
	if (!sim->failure[0])
		stack_verify(sim);
	return !sim->failure[0];
}

/* n1, which has the least memory, is away while the others take more protected keys than it can hold. */
static void
outgrow_first_node(struct sim *sim)
{
	sim_crash(sim, 0);
	run_calmly(sim, queues_step, 4 * NS_PER_SEC);
	sim_start(sim, 0);
	run_calmly(sim, queues_step, NS_PER_SEC); /* it must vote again before another node may end */
}

bool
promise_run_queues(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	open_cluster(sim, seed, mutation, verbose);
	stack_open_clients(sim);
	stack_quiet(sim);
	queues_open(sim);
	for (uint16_t i = 0; i < sim->node_count; i++)
		sim_start(sim, i);
	await_complete(sim);
	if (seed % 2 == 0)
		sim->network.delay_max_ns = 10 * NS_PER_MS;
	if (seed % 4 == 3)
		outgrow_first_node(sim);
	run_faults(sim, queues_step);
	sim->network.delay_max_ns = NS_PER_MS;
	queues_make_room(sim);
	await_complete(sim);
	detach_node(sim, queues_step, queues_wait_at, queues_check_detached);
	if (!sim->failure[0])
		queues_close(sim);
	if (!sim->failure[0])
		stack_verify(sim);
	for (uint16_t i = 0; i < sim->node_count; i++)
		process_protect_keys(i, 0);
	return !sim->failure[0];
}

static void
compare_copies(struct sim *sim)
{
	for (uint16_t i = 0; i < sim->node_count && !sim->failure[0]; i++)
		equal_record(sim, i, &stack_process(sim, i)->workers, false);
	if (!sim->failure[0])
		equal_check(sim, &stack_ring(sim)->snapshot);
}

static void
run_feeds(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	open_cluster(sim, seed, mutation, verbose);
	stack_open(sim);
	stack_quiet(sim);
	stack_accept_connections(sim, 0);
	feeds_open(sim);
	for (uint16_t i = 0; i < sim->node_count; i++) {
		sim->nodes[i].wall_offset_ms += prng_below(&sim->prng, 3600 * MS_PER_SEC);
		sim_start(sim, i);
	}
	await_complete(sim);
	if (seed / 4 % 2)
		sim->network.delay_max_ns = 10 * NS_PER_MS;
	run_faults(sim, feeds_step);
	sim->network.delay_max_ns = NS_PER_MS;
	await_complete(sim);
	if (!sim->failure[0])
		feeds_close(sim);
	sim_run(sim, sim->now_ns + NS_PER_SEC);
	compare_copies(sim);
}

bool
promise_run_feeds(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	process_set_page_size(seed / 2 % 2 ? COLLECTIONS_PAGE_SIZE : 0);
	(seed % 2 ? power_run_feeds : run_feeds)(sim, seed, mutation, verbose);
	process_set_page_size(0);
	return !sim->failure[0];
}

bool
promise_run_databases(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	if (seed % 2)
		return power_run_databases(sim, seed, mutation, verbose);
	open_cluster(sim, seed, mutation, verbose);
	stack_open_clients(sim);
	stack_quiet(sim);
	databases_open(sim, false);
	for (uint16_t i = 0; i < sim->node_count; i++)
		sim_start(sim, i);
	await_complete(sim);
	if (seed % 4 == 0)
		sim->network.delay_max_ns = 10 * NS_PER_MS;
	run_faults(sim, databases_step);
	sim->network.delay_max_ns = NS_PER_MS;
	await_complete(sim);
	if (!sim->failure[0])
		databases_close(sim);
	if (!sim->failure[0])
		stack_verify(sim);
	return !sim->failure[0];
}

static void
run_collections(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	const bool is_small = seed / 2 % 2;

	open_cluster(sim, seed, mutation, verbose);
	stack_open(sim);
	stack_quiet(sim);
	stack_accept_connections(sim, is_small ? COLLECTIONS_SMALL_SHARD : 0);
	collections_open(sim, is_small ? CACHE_SMALL : CACHE_ROOMY);
	for (uint16_t i = 0; i < sim->node_count; i++)
		sim_start(sim, i);
	await_complete(sim);
	if (seed / 4 % 2)
		sim->network.delay_max_ns = 10 * NS_PER_MS;
	run_faults(sim, collections_step);
	sim->network.delay_max_ns = NS_PER_MS;
	await_complete(sim);
	sim_run(sim, sim->now_ns + 2 * NS_PER_SEC);
	if (!is_small)
		compare_copies(sim);
	if (!sim->failure[0])
		collections_close(sim);
}

static void
run_hot_collections(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	open_cluster(sim, seed, mutation, verbose);
	stack_open(sim);
	stack_quiet(sim);
	stack_accept_connections(sim, SLOW_RESYNC_SHARD);
	collections_open(sim, CACHE_HOT);
	for (uint16_t i = 0; i < sim->node_count; i++)
		sim_start(sim, i);
	await_complete(sim);
	slow_resync_run(sim);
	if (!sim->failure[0])
		collections_close(sim);
}

bool
promise_run_collections(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	process_set_page_size(COLLECTIONS_PAGE_SIZE);
	if (seed % 2)
		power_run_collections(sim, seed, mutation, verbose, seed / 2 % 2, collections_step);
	else
		(seed % 8 == 6 ? run_hot_collections : run_collections)(sim, seed, mutation, verbose);
	process_set_page_size(0);
	return !sim->failure[0];
}

static void
run_patches(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose, enum patches_company company)
{
	const bool is_small = company == PATCHES_EVICTION;

	open_cluster(sim, seed, mutation, verbose);
	stack_open(sim);
	stack_quiet(sim);
	stack_accept_connections(sim, is_small ? COLLECTIONS_SMALL_SHARD : 0);
	collections_open(sim, is_small ? CACHE_SMALL : CACHE_ROOMY);
	if (company == PATCHES_DECLINED)
		patches_choose_decliner(sim);
	for (uint16_t i = 0; i < sim->node_count; i++)
		sim_start(sim, i);
	await_complete(sim);
	if (company == PATCHES_DAMAGE) {
		patches_damage_successor(sim);
	} else if (company == PATCHES_TAKEOVER) {
		patches_interrupt_leader(sim);
	} else {
		sim->network.delay_max_ns = prng_below(&sim->prng, 2) ? 10 * NS_PER_MS : NS_PER_MS;
		run_faults(sim, patches_step);
	}
	sim->network.delay_max_ns = NS_PER_MS;
	await_complete(sim);
	run_calmly(sim, patches_step, 500 * NS_PER_MS);
	sim_run(sim, sim->now_ns + 2 * NS_PER_SEC);
	if (!is_small)
		compare_copies(sim);
	if (!sim->failure[0])
		collections_close(sim);
}

bool
promise_run_patches(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	const enum patches_company company = patches_begin(seed);

	if (company == PATCHES_POWER || company == PATCHES_POWER_AND_EVICTION)
		power_run_collections(sim, seed, mutation, verbose, company != PATCHES_POWER, patches_step);
	else
		run_patches(sim, seed, mutation, verbose, company);
	patches_end(sim);
	return !sim->failure[0];
}

bool
promise_run_steps(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	const enum steps_company company = seed % STEPS_COMPANIES;

	process_set_page_size(STEPS_PAGE_SIZE);
	process_set_attempt_work(STEPS_ATTEMPT_WORK);
	open_cluster(sim, seed, mutation, verbose);
	(company == STEPS_EVICTION ? stack_open : stack_open_clients)(sim);
	stack_quiet(sim);
	if (company == STEPS_EVICTION)
		stack_accept_connections(sim, STEPS_SMALL_SHARD);
	steps_open(sim, company);
	for (uint16_t i = 0; i < sim->node_count; i++)
		sim_start(sim, i);
	await_complete(sim);
	run_faults(sim, steps_step);
	await_complete(sim);
	if (!sim->failure[0])
		steps_close(sim);
	if (!sim->failure[0] && company != STEPS_EVICTION)
		stack_verify(sim);
	process_set_attempt_work(0);
	process_set_page_size(0);
	return !sim->failure[0];
}

static void
run_groups(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose, bool has_successions)
{
	if (has_successions)
		open_nodes(sim, seed, mutation, verbose, SUCCESSION_NODES);
	else
		open_cluster(sim, seed, mutation, verbose);
	stack_open(sim);
	stack_accept_connections(sim, 0);
	if (has_successions)
		stack_quiet(sim);
	groups_open(sim);
	for (uint16_t i = 0; i < sim->node_count; i++)
		sim_start(sim, i);
	await_complete(sim);
	stack_hold(sim);
	for (uint32_t i = 0; has_successions && i < SUCCESSIONS && !sim->failure[0]; i++) {
		succession_run(sim);
		await_complete(sim);
	}
	if (!has_successions)
		run_faults(sim, groups_step);
	stack_quiet(sim);
	await_complete(sim);
	check_no_slot_emptied(sim);
	if (!sim->failure[0])
		groups_close(sim);
	if (!sim->failure[0])
		stack_verify(sim);
}

bool
promise_run_groups(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	process_set_page_size(GROUPS_PAGE_SIZE);
	process_set_attempt_work(STEPS_ATTEMPT_WORK << prng_first(seed) % 8);
	process_set_store_bytes(GROUPS_STORE_BYTES);
	if (seed % 3 == 2)
		power_run_groups(sim, seed, mutation, verbose);
	else
		run_groups(sim, seed, mutation, verbose, seed % 3 == 1);
	process_set_store_bytes(0);
	process_set_attempt_work(0);
	process_set_page_size(0);
	return !sim->failure[0];
}

static void
run_dates(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	const bool is_small = seed % 4 == 2;

	open_cluster(sim, seed, mutation, verbose);
	stack_open(sim);
	stack_quiet(sim);
	stack_accept_connections(sim, is_small ? DATES_SMALL_SHARD : 0);
	dates_open(sim, is_small, seed % 4 == 0);
	for (uint16_t i = 0; i < sim->node_count; i++)
		sim_start(sim, i);
	await_complete(sim);
	run_faults(sim, dates_step);
	await_complete(sim);
	if (!sim->failure[0])
		dates_close(sim);
}

bool
promise_run_dates(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	process_set_page_size(COLLECTIONS_PAGE_SIZE);
	process_set_attempt_work(STEPS_ATTEMPT_WORK);
	(seed % 4 == 3 ? power_run_dates : run_dates)(sim, seed, mutation, verbose);
	process_set_attempt_work(0);
	process_set_page_size(0);
	return !sim->failure[0];
}

static void
run_strings(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	const bool is_small = seed / 2 % 2;

	open_cluster(sim, seed, mutation, verbose);
	stack_open(sim);
	stack_quiet(sim);
	stack_accept_connections(sim, is_small ? STRINGS_SMALL_SHARD : 0);
	strings_open(sim, is_small);
	for (uint16_t i = 0; i < sim->node_count; i++)
		sim_start(sim, i);
	await_complete(sim);
	run_faults(sim, strings_step);
	await_complete(sim);
	sim_run(sim, sim->now_ns + 2 * NS_PER_SEC);
	if (!is_small)
		compare_copies(sim);
	if (!sim->failure[0])
		strings_close(sim);
}

bool
promise_run_strings(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	process_set_store_bytes(STRINGS_STORE_BYTES);
	(seed % 2 ? power_run_strings : run_strings)(sim, seed, mutation, verbose);
	process_set_store_bytes(0);
	return !sim->failure[0];
}

/* --- reads at replicas ------------------------------------------------------------------------------------- */

static void
read_until_complete(struct sim *sim)
{
	for (uint32_t ms = 0; ms < COMPLETE_MS_MAX && !stack_is_complete(sim); ms += 50)
		run_calmly(sim, reads_step, 50 * NS_PER_MS);
	await_complete(sim);
}

static bool
ends_replication(const struct sim *sim)
{
	return sim->seed % 16 == 4;
}

static void
draw_clocks(struct sim *sim)
{
	const uint64_t offsets_ms[] = { 1, 50, 3600 * MS_PER_SEC }, offset_ms = offsets_ms[prng_below(&sim->prng, 3)];
	const uint64_t lease_ns =
	    ends_replication(sim) || prng_below(&sim->prng, 2) ? CLUSTER_LEASE_MAX_NS : sim->nodes[0].config.lease_ns;
	const bool drifts = prng_below(&sim->prng, 2);

	for (uint16_t i = 0; i < sim->node_count; i++) {
		sim->nodes[i].config.lease_ns = lease_ns; /* a long lease outlasts the removal of its replica */
		sim->nodes[i].wall_offset_ms += prng_below(&sim->prng, offset_ms);
		if (drifts)
			sim_rate(sim, i, 850 + (uint32_t)prng_below(&sim->prng, 300));
	}
}

/* A replica is cut off before it learns that the replication factor is 1. */
static void
cut_off_last_reader(struct sim *sim, const struct authority *authority)
{
	for (uint16_t i = sim->node_count; authority->committed.ring.replication == 1 && i-- > 0;)
		if (sim->nodes[i].up && cluster_topology(&sim->nodes[i].cluster)->replication > 1 &&
		    stack_process(sim, i)->logic.replication.readable.sources[0] != 0) {
			stack_watch_tables(sim, NULL);
			set_links(sim, i, UINT64_MAX, 3);
			return;
		}
}

/* The faults of run_faults() rarely cut all links of a node, or stall only its core, for longer than a lease. */
static void
isolate_reader(struct sim *sim)
{
	const uint16_t node = (uint16_t)prng_below(&sim->prng, sim->node_count);
	struct process *process = stack_process(sim, node);

	run_calmly(sim, reads_step, 300 * NS_PER_MS);
	narrate(sim, node, "is isolated");
	if (!process->config.hosted && prng_below(&sim->prng, 2))
		process->core = (struct thread){ .skew_ns = process->core.skew_ns, .stall_ns = NS_PER_SEC };
	else
		set_links(sim, node, UINT64_MAX, 3);
	run_calmly(sim, reads_step, 800 * NS_PER_MS);
	set_links(sim, node, 0, 0);
	read_until_complete(sim);
}

static void
end_replication(struct sim *sim)
{
	for (uint16_t i = 0; i < sim->node_count; i++)
		sim->nodes[i].config.replication = 1;
	stack_watch_tables(sim, cut_off_last_reader);
	for (uint16_t i = 0; i <= sim->node_count / 2; i++) {
		read_until_complete(sim);
		run_calmly(sim, reads_step, NS_PER_SEC); /* the barrier for the last process has ended */
		sim_crash(sim, i);
		sim_start(sim, i);
	}
	run_calmly(sim, reads_step, 3 * NS_PER_SEC);
}

static void
run_reads(struct sim *sim, enum reads_company company)
{
	const uint16_t last = (uint16_t)(sim->node_count - 1), late = sim->node_count > 3 ? last : SIM_NOBODY;

	for (uint16_t i = 0; i < sim->node_count; i++)
		if (i != late)
			sim_start(sim, i);
	if (late != SIM_NOBODY) { /* slots move to it */
		sim_run(sim, sim->now_ns + 3 * NS_PER_SEC);
		run_calmly(sim, reads_step, 300 * NS_PER_MS);
		sim_start(sim, late);
		read_until_complete(sim);
	}
	await_complete(sim);
	if (ends_replication(sim)) {
		end_replication(sim);
		return;
	}
	if (prng_below(&sim->prng, 2))
		isolate_reader(sim);
	sim->network.delay_max_ns = prng_below(&sim->prng, 2) ? 10 * NS_PER_MS : NS_PER_MS;
	run_faults(sim, reads_step);
	sim->network.delay_max_ns = NS_PER_MS;
	read_until_complete(sim);
	run_calmly(sim, reads_step, company == READS_EVICTION ? NS_PER_SEC : 0);
	reads_finish(sim);
	if (!sim->failure[0])
		reads_check_calm(sim);
}

bool
promise_run_reads(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	const enum reads_company company = seed % 2 ? READS_EVICTION : seed % 4 ? READS_FLUSHES : READS_ALONE;

	process_set_replica_reads(REPLICA_READS_ALWAYS);
	step_ns = READS_STEP_NS;
	open_cluster(sim, seed, mutation, verbose);
	(company == READS_EVICTION ? stack_open : stack_open_clients)(sim);
	stack_quiet(sim);
	if (company == READS_EVICTION)
		stack_accept_connections(sim, READS_SMALL_SHARD);
	draw_clocks(sim);
	reads_open(sim, company);
	run_reads(sim, company);
	step_ns = STEP_NS;
	process_set_replica_reads(REPLICA_READS_BY_SEED);
	return !sim->failure[0];
}

/* --- pipelines --------------------------------------------------------------------------------------------- */

bool
promise_run_pipelines(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	step_ns = PIPELINES_STEP_NS;
	open_cluster(sim, seed, mutation, verbose);
	stack_open_clients(sim);
	stack_quiet(sim);
	for (uint16_t i = 0; i < sim->node_count; i++)
		sim_start(sim, i);
	await_complete(sim);
	pipelines_open(sim);
	sim->network.delay_max_ns = prng_below(&sim->prng, 2) ? 10 * NS_PER_MS : NS_PER_MS;
	run_faults(sim, pipelines_step);
	sim->network.delay_max_ns = NS_PER_MS;
	await_complete(sim);
	pipelines_finish(sim);
	step_ns = STEP_NS;
	return !sim->failure[0];
}
