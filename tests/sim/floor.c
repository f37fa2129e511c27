/*
 * Nodes of this release start on the disks of a cluster that release 0.3.0 has founded, and whose minimum feature level
 * is 0 (cluster/feature_level.c). The seed decides which releases the other nodes run. Those of earlier releases are
 * modelled by their level alone.
 */
#include "tests/sim/nodes/process.h"
#include "tests/sim/nodes/site.h"
#include "tests/sim/stack.h"

enum { OLD_LEVEL = FEATURE_FLOOR - 1 };

static uint64_t
draw(struct site *site, uint64_t below)
{
	return prng_below(&site->sim->prng, below);
}

static bool
is_serving(const struct sim *sim, uint16_t node)
{
	return sim->nodes[node].up && node_logic_table(&stack_process(sim, node)->logic);
}

static uint8_t
minimum_at(const struct sim *sim, uint16_t node)
{
	return sim->nodes[node].cluster.authority.levels.minimum;
}

static void
check_levels(struct sim *sim)
{
	bool new_one_serves = false;

	for (uint16_t i = 0; i < sim->node_count; i++)
		new_one_serves |= sim->nodes[i].config.feature_level > FEATURE_FLOOR && is_serving(sim, i);
	for (uint16_t i = 0; i < sim->node_count; i++) {
		if (!sim->nodes[i].up || sim->nodes[i].config.feature_level > FEATURE_FLOOR)
			continue;
		if (minimum_at(sim, i) > sim->nodes[i].config.feature_level)
			sim_fail(sim, "n%u has taken a minimum above its own level", i + 1u);
		if (new_one_serves && minimum_at(sim, i) < FEATURE_FLOOR)
			sim_fail(sim, "a new node serves before n%u knows the minimum", i + 1u);
	}
}

static void
restart_as(struct site *site, uint16_t node, uint8_t level)
{
	site_kill(site, node);
	site_run(site, draw(site, 2000) * NS_PER_MS);
	site->sim->nodes[node].config.feature_level = level;
	site_start(site, node);
}

static void
cut_link(struct sim *sim, uint16_t a, uint16_t b, bool is_cut)
{
	sim_pair(sim, a, b)->cut = sim_pair(sim, b, a)->cut = is_cut;
	sim_disturb(sim, a);
	sim_disturb(sim, b);
}

/* For a while, the new node may know the last old one only from the others. */
static void
start_beside_old_node(struct site *site)
{
	struct sim *sim = site->sim;
	const uint16_t old = (uint16_t)(sim->node_count - 1);

	for (uint16_t i = 1; i < old; i++) {
		restart_as(site, i, FEATURE_FLOOR);
		site_await_complete(site);
	}
	site_kill(site, 0);
	cut_link(sim, 0, old, sim->seed % 2);
	restart_as(site, 0, FEATURE_LATEST);
	site_run(site, 3 * NS_PER_SEC);
	cut_link(sim, 0, old, false);
	for (uint32_t i = 0; i < 100 && sim->nodes[0].up && !sim->nodes[0].cluster.refused; i++)
		site_run(site, 100 * NS_PER_MS);
	if (sim->nodes[0].up && !sim->nodes[0].cluster.refused)
		sim_fail(sim, "the new node keeps running beside one below the floor");
	restart_as(site, 0, FEATURE_FLOOR);
}

static void
upgrade_one_by_one(struct site *site)
{
	struct sim *sim = site->sim;

	for (int level = FEATURE_FLOOR; level <= FEATURE_LATEST; level++)
		for (uint16_t i = 0; i < sim->node_count; i++) {
			restart_as(site, i, (uint8_t)level);
			site_await_complete(site);
		}
	site_run(site, NS_PER_SEC);
	for (uint16_t i = 0; i < sim->node_count; i++)
		if (minimum_at(sim, i) != FEATURE_LATEST)
			sim_fail(sim, "after the last upgrade, n%u has the minimum %u", i + 1u, minimum_at(sim, i));
}

/* The disks of the others have the old record of the missing node. */
static void
start_all_but_one(struct site *site)
{
	struct sim *sim = site->sim;
	const uint16_t missing = (uint16_t)draw(site, sim->node_count);

	for (uint16_t i = 0; i < sim->node_count; i++) {
		site_kill(site, i);
		sim->nodes[i].config.feature_level = FEATURE_LATEST;
	}
	for (uint16_t i = 0; i < sim->node_count; i++)
		if (i != missing)
			site_start(site, i);
	site_run(site, 3 * NS_PER_SEC);
	for (uint16_t i = 0; i < sim->node_count; i++)
		if (i != missing && !is_serving(sim, i))
			sim_fail(sim, "n%u has no table, although a majority runs", i + 1u);
}

bool
floor_run(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	static void (*const starts[])(struct site *) = { start_beside_old_node, upgrade_one_by_one, start_all_but_one };
	const struct site_config config = { .nodes = (uint16_t)(3 + seed / 6 % 3), .replication = 3,
		.mode = PERSISTENCE_ALWAYS, .feature_level = OLD_LEVEL, .mutation = mutation };
	struct site *site;

	sim->verbose = verbose;
	site = site_open(sim, seed, &config);
	site->on_step = check_levels;
	site_run(site, 500 * NS_PER_MS);
	starts[seed % 3](site);
	if (!sim->failure[0])
		site_verify(site);
	site_close(site);
	return !sim->failure[0];
}
