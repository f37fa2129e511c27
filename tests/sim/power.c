/* Random runs of a cluster with disks. One, most or all of its machines lose power, are killed or are stopped. */
#include "store/protection.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/collections.h"
#include "tests/sim/workloads/crowd.h"
#include "tests/sim/workloads/databases.h"
#include "tests/sim/workloads/dates.h"
#include "tests/sim/workloads/feeds.h"
#include "tests/sim/workloads/groups.h"
#include "tests/sim/workloads/policies.h"
#include "tests/sim/nodes/site.h"
#include "tests/sim/nodes/stalls.h"
#include "tests/sim/workloads/strings.h"

struct plan {
	struct site *site;
	struct prng *prng;
	bool loses_disks, has_disk_errors, has_slow_disks, cuts_links;
};

static bool
chance(const struct plan *plan, uint32_t one_in)
{
	return prng_below(plan->prng, one_in) == 0;
}

static void
wait_up_to(const struct plan *plan, uint64_t ms)
{
	site_run(plan->site, prng_below(plan->prng, ms * NS_PER_MS));
}

static uint16_t
draw_node(const struct plan *plan)
{
	return (uint16_t)prng_below(plan->prng, plan->site->config.nodes);
}

/* --- faults ----------------------------------------------------------------------------------- */

static void
isolate(struct sim *sim, uint16_t node)
{
	for (uint16_t a = 0; a < sim->node_count; a++) {
		for (uint16_t b = 0; b < sim->node_count; b++)
			sim_pair(sim, a, b)->cut = a != b && (a == node || b == node);
		sim_disturb(sim, a);
	}
}

static void
begin_lesser_faults(const struct plan *plan)
{
	if (plan->has_disk_errors && chance(plan, 2))
		site_fail_disk(plan->site, draw_node(plan), chance(plan, 2) ? 100 : 5);
	if (plan->has_slow_disks && chance(plan, 2))
		site_slow_disk(plan->site, draw_node(plan), (10 + prng_below(plan->prng, 1500)) * NS_PER_MS);
	if (plan->cuts_links && chance(plan, 2))
		isolate(plan->site->sim, draw_node(plan));
	for (uint16_t i = 0; plan->site->config.is_full && plan->has_disk_errors && i < plan->site->config.nodes; i++)
		plan->site->machines[i].storage->disk.is_nearly_full = chance(plan, 2);
	if (plan->site->config.is_full && plan->has_slow_disks && chance(plan, 3)) {
		site_slow_disk(plan->site, draw_node(plan), SITE_HUNG_NS);
		site_run(plan->site, 6 * NS_PER_SEC);
	}
}

static void
end_lesser_faults(const struct plan *plan)
{
	for (uint16_t i = 0; i < plan->site->config.nodes; i++) {
		site_fail_disk(plan->site, i, 0);
		site_slow_disk(plan->site, i, 0);
		plan->site->machines[i].storage->disk.is_nearly_full = false;
	}
	if (plan->cuts_links)
		isolate(plan->site->sim, SIM_NOBODY);
}

enum outage { OUTAGE_POWER, OUTAGE_POWER_IN_OPERATION, OUTAGE_KILL, OUTAGE_STOP, OUTAGE_MIXED, OUTAGE_CLUSTER_STOP };

static void
take_down(const struct plan *plan, uint16_t node, enum outage outage)
{
	if (outage == OUTAGE_MIXED)
		outage = (enum outage)prng_below(plan->prng, OUTAGE_MIXED);
	if (outage == OUTAGE_POWER)
		site_cut_power(plan->site, node);
	else if (outage == OUTAGE_POWER_IN_OPERATION)
		site_cut_power_within(plan->site, node, 1 + (uint32_t)prng_below(plan->prng, 20));
	else if (outage == OUTAGE_KILL)
		site_kill(plan->site, node);
	else
		site_stop(plan->site, node);
}

static void
begin_outage(const struct plan *plan)
{
	const uint16_t nodes = plan->site->config.nodes, first = draw_node(plan);
	const uint16_t count = chance(plan, 2) ? nodes : chance(plan, 2) ? 1 : nodes / 2 + 1;
	const enum outage outage =
	    chance(plan, 3) ? OUTAGE_POWER : (enum outage)prng_below(plan->prng, OUTAGE_CLUSTER_STOP + 1);
	const uint64_t spread_ms = chance(plan, 2) ? 1 : chance(plan, 2) ? 30 : 600;

	if (outage == OUTAGE_CLUSTER_STOP)
		site_order(plan->site, first, REPL_STOP_CLUSTER);
	for (uint16_t i = 0; outage != OUTAGE_CLUSTER_STOP && i < count; i++) {
		take_down(plan, (first + i) % nodes, outage);
		wait_up_to(plan, spread_ms);
	}
}

/* Some nodes stay down until a later outage ends. */
static void
end_outage(const struct plan *plan)
{
	const uint16_t nodes = plan->site->config.nodes, first = draw_node(plan);

	for (uint16_t i = 0; i < nodes; i++) {
		const uint16_t node = (first + i) % nodes;

		if (plan->loses_disks && chance(plan, 5))
			(chance(plan, 2) ? site_damage_disk : site_swap_disk)(plan->site, node);
		if (!chance(plan, 8))
			site_start(plan->site, node);
		wait_up_to(plan, chance(plan, 4) ? 800 : 20);
	}
}

/* Most outages end with a cold start or a full resync, so this gives each kind of value a warm restart too. */
static void
restart_one_cleanly(const struct plan *plan, uint16_t node)
{
	site_stop_and_wait(plan->site, node);
	site_mute(plan->site, node, false);
	wait_up_to(plan, 1000);
	site_await_complete(plan->site);
}

/* --- a run ------------------------------------------------------------------------------------ */

static struct site_config
draw_config(uint64_t seed, uint32_t mutation)
{
	static const enum persistence_mode modes[] = { PERSISTENCE_BATCH, PERSISTENCE_ALWAYS, PERSISTENCE_BATCH,
		PERSISTENCE_SNAPSHOT, PERSISTENCE_BATCH };
	static const uint16_t node_counts[] = { 3, 3, 3, 3, 3, 4, 2, 1, 3, 5 };
	struct prng prng = { seed ^ 0x90e7 };
	struct site_config config = { .mode = modes[seed % 5], .is_full = seed % 2, .mutation = mutation };

	config.nodes = node_counts[prng_below(&prng, sizeof node_counts / sizeof *node_counts)];
	config.replication = prng_below(&prng, 2) ? 3 : (uint8_t)(1 + prng_below(&prng, 2));
	if (config.nodes == 1) /* it would refuse all writes */
		config.replication = 1;
	config.snapshot_ns = config.mode == PERSISTENCE_SNAPSHOT && prng_below(&prng, 3) ? 400 * NS_PER_MS : 0;
	config.recovery_wait_ns = prng_below(&prng, 5) ? 0 : NS_PER_SEC;
	config.checkpoint_bytes = prng_below(&prng, 2) ? 0 : 256 << 10;
	config.empties_on_rollback = config.mode != PERSISTENCE_ALWAYS && prng_below(&prng, 6) == 0;
	return config;
}

static void
fill_caches(struct site *site)
{
	for (uint32_t steps = 0; site->filler.evictions < 100 && !site->sim->failure[0]; steps++) {
		if (steps == 3000)
			sim_fail(site->sim, "the caches do not fill up");
		site_run(site, SITE_STEP_NS);
	}
}

static void
run_outages(const struct plan *plan)
{
	struct site *site = plan->site;
	struct sim *sim = site->sim;

	site->stall_gap_ns = chance(plan, 4) ? stalls_draw_gap(sim) : 0;
	site_run(site, 100 * NS_PER_MS);
	for (uint64_t outages = 1 + prng_below(plan->prng, 3); outages > 0 && !sim->failure[0]; outages--) {
		begin_lesser_faults(plan);
		wait_up_to(plan, 700);
		begin_outage(plan);
		wait_up_to(plan, chance(plan, 12) ? 6000 : 400);
		end_outage(plan);
		wait_up_to(plan, chance(plan, 2) ? 1500 : 300);
		end_lesser_faults(plan);
	}
	site->stall_gap_ns = 0;
	stalls_end(sim);
}

bool
power_run(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	const struct site_config config = draw_config(seed, mutation);
	struct plan plan = { .prng = &sim->prng };
	struct site *site;

	if (verbose)
		printf("mode %u, %u copies, snapshot_interval %.1f s, recovery_wait %.1f s, on_rollback %s\n",
		    config.mode, config.replication, (double)config.snapshot_ns / 1e9,
		    (double)config.recovery_wait_ns / 1e9, config.empties_on_rollback ? "empty" : "keep");
	sim->verbose = verbose;
	plan.site = site = site_open(sim, seed, &config);
	plan.loses_disks = chance(&plan, 4);
	plan.has_disk_errors = chance(&plan, 5);
	plan.has_slow_disks = chance(&plan, 4);
	plan.cuts_links = chance(&plan, 4);
	site->audit.durable_percent = config.mode == PERSISTENCE_BATCH && chance(&plan, 2) ? 10 : 0;
	if (chance(&plan, 6)) {
		wait_up_to(&plan, 200);
		site_settle(site);
		audit_flush(sim, &site->audit);
		site->audit.is_paused = false;
	}
	if (config.is_full)
		fill_caches(site);
	run_outages(&plan);
	site_verify(site);
	if (config.is_full && config.nodes >= 3 && config.replication == 3 && !sim->failure[0]) {
		site->audit.is_paused = false;
		restart_one_cleanly(&plan, draw_node(&plan));
		site_verify(site);
	}
	site_close(site);
	return !sim->failure[0];
}

/* In mode always, with connections for a run's own clients. */
static struct plan
open_for_clients(struct sim *sim, uint64_t seed, uint32_t mutation, uint64_t shard_bytes)
{
	const struct site_config drawn = draw_config(seed, mutation);
	const struct site_config config = { .nodes = drawn.nodes, .replication = drawn.replication,
		.mode = PERSISTENCE_ALWAYS, .checkpoint_bytes = drawn.checkpoint_bytes, .has_connections = true,
		.shard_bytes = shard_bytes, .mutation = mutation };
	struct plan plan = { .prng = &sim->prng };

	plan.site = site_open(sim, seed, &config);
	plan.has_slow_disks = chance(&plan, 4);
	plan.cuts_links = chance(&plan, 4);
	return plan;
}

static void
run_clients(const struct plan *plan, void (*step)(struct sim *sim))
{
	struct site *site = plan->site;

	site->on_step = step;
	run_outages(plan);
	for (uint16_t i = 0; i < site->config.nodes; i++)
		site_cut_power_within(site, i, 0);
	site_await_complete(site);
	if (site->config.nodes >= 3 && site->config.replication == 3)
		restart_one_cleanly(plan, draw_node(plan));
	site->on_step = NULL;
	site_settle(site);
	site_await_complete(site);
}

void
power_run_collections(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose, bool is_small,
    void (*step)(struct sim *sim))
{
	struct plan plan;

	sim->verbose = verbose;
	plan = open_for_clients(sim, seed, mutation, is_small ? COLLECTIONS_SMALL_SHARD : 0);
	plan.site->audit.is_paused = true;
	collections_open(sim, is_small ? CACHE_SMALL : CACHE_ROOMY);
	run_clients(&plan, step);
	if (!sim->failure[0])
		collections_close(sim);
	site_close(plan.site);
}

void
power_run_dates(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	struct plan plan;

	sim->verbose = verbose;
	plan = open_for_clients(sim, seed, mutation, 0);
	plan.site->audit.is_paused = true;
	dates_open(sim, false, true);
	run_clients(&plan, dates_step);
	if (!sim->failure[0])
		dates_close(sim);
	site_close(plan.site);
}

void
power_run_strings(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	const bool is_small = seed / 2 % 2;
	struct plan plan;

	sim->verbose = verbose;
	plan = open_for_clients(sim, seed, mutation, is_small ? STRINGS_SMALL_SHARD : 0);
	plan.site->audit.is_paused = true;
	strings_open(sim, is_small);
	run_clients(&plan, strings_step);
	if (!sim->failure[0])
		strings_close(sim);
	site_close(plan.site);
}

void
power_run_feeds(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	struct plan plan;

	sim->verbose = verbose;
	plan = open_for_clients(sim, seed, mutation, 0);
	plan.site->audit.is_paused = true;
	feeds_open(sim);
	run_clients(&plan, feeds_step);
	if (!sim->failure[0])
		feeds_close(sim);
	site_close(plan.site);
}

void
power_run_groups(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	struct plan plan;

	sim->verbose = verbose;
	plan = open_for_clients(sim, seed, mutation, 0);
	plan.site->audit.is_paused = chance(&plan, 2);
	groups_open(sim);
	run_clients(&plan, groups_step);
	if (!sim->failure[0])
		groups_close(sim);
	site_run(plan.site, 10 * SITE_STEP_NS);
	site_compare_copies(plan.site);
	site_close(plan.site);
}

bool
power_run_databases(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	struct plan plan;
	struct site *site;
	bool audits;

	sim->verbose = verbose;
	plan = open_for_clients(sim, seed, mutation, 0);
	site = plan.site;
	audits = chance(&plan, 3);
	site->audit.is_paused = !audits;
	databases_open(sim, audits);
	run_clients(&plan, databases_step);
	if (!sim->failure[0])
		databases_close(sim);
	site_run(site, 10 * SITE_STEP_NS);
	site_compare_copies(site);
	site_close(site);
	return !sim->failure[0];
}

bool
power_run_crowd(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	const struct site_config config = { .nodes = 3 + (seed % 5 == 0), .replication = 3, .mode = PERSISTENCE_ALWAYS,
		.has_connections = true, .mutation = mutation };
	struct plan plan = { .prng = &sim->prng };
	struct site *site;

	sim->verbose = verbose;
	crowd_open(seed);
	plan.site = site = site_open(sim, seed, &config);
	plan.cuts_links = chance(&plan, 2);
	site->audit.is_paused = true;
	crowd_begin(site);
	site->on_step = crowd_step;
	run_outages(&plan);
	for (uint16_t i = 0; i < config.nodes; i++)
		site_cut_power_within(site, i, 0);
	site->on_step = crowd_step_back;
	site_await_complete(site);
	site->on_step = NULL;
	crowd_probe(site);
	crowd_restart(site);
	site_close(site);
	crowd_close();
	return !sim->failure[0];
}

/* Restarts the nodes that still have the former policy, one at a time or all together. */
static void
change_policy(const struct plan *plan)
{
	struct site *site = plan->site;
	const bool is_rolling = chance(plan, 2);

	for (uint16_t node = 0; node < site->config.nodes; node++) {
		if (!policies_is_outdated(site->sim, node))
			continue;
		take_down(plan, node, is_rolling && chance(plan, 2) ? OUTAGE_STOP : OUTAGE_KILL);
		for (uint32_t steps = 0; steps < 500 && site->sim->nodes[node].up; steps++)
			site_run(site, SITE_STEP_NS);
		site_kill(site, node);
		if (is_rolling)
			site_await_complete(site);
	}
	site_await_complete(site);
}

/* Stops a node that is the last one to lack protected keys, if there is such a moment. */
static void
restart_last_in_doubt(const struct plan *plan)
{
	struct site *site = plan->site;

	for (uint32_t in_doubt = 2, steps = 0; in_doubt > 1 && steps < 3000 && !site->sim->failure[0]; steps++) {
		uint16_t last = 0;

		site_run(site, NS_PER_MS);
		in_doubt = 0;
		for (uint16_t node = 0; node < site->config.nodes; node++) {
			const struct process *process = stack_process(site->sim, node);

			if (process && eviction_covers(process->logic.replication.reconcile.complete_under,
			    store_eviction(process->workers.store)))
				continue;
			last = node;
			in_doubt++;
		}
		if (in_doubt != 1)
			continue;
		site_mute(site, last, true); /* or its reconciliation would end before its process */
		restart_one_cleanly(plan, last);
	}
}

bool
power_run_policies(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	const struct site_config config = { .nodes = 3 + (seed % 3 == 0), .replication = 3, .has_connections = true,
		.mode = seed % 2 ? PERSISTENCE_ALWAYS : PERSISTENCE_BATCH, .mutation = mutation,
		.checkpoint_bytes = seed / 2 % 2 << 16 };
	struct plan plan = { .prng = &sim->prng, .cuts_links = true };

	sim->verbose = verbose;
	policies_open(seed);
	plan.site = site_open(sim, seed, &config);
	plan.site->audit.is_paused = true;
	plan.site->on_step = policies_step;
	for (uint32_t round = 0; round < 2 && !sim->failure[0]; round++) {
		policies_begin_round(plan.site);
		if (chance(&plan, 3))
			run_outages(&plan);
		for (uint16_t i = 0; i < config.nodes; i++)
			site_cut_power_within(plan.site, i, 0);
		change_policy(&plan);
		if (chance(&plan, 2)) { /* in the middle of the reconciliation */
			isolate(sim, draw_node(&plan));
			wait_up_to(&plan, 2500);
			isolate(sim, SIM_NOBODY);
		} else {
			restart_last_in_doubt(&plan);
		}
		policies_end_round(plan.site);
	}
	site_close(plan.site);
	policies_close();
	return !sim->failure[0];
}
