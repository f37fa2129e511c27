/*
 * Random runs in which any nodes come back with an empty volume or an earlier one, and any others come late. So there
 * may be several histories at once, of which the operator keeps one in the end. custody.h does the checking.
 */
#include "tests/sim/checkers/custody.h"

static uint64_t
draw(struct site *site, uint64_t below)
{
	return prng_below(&site->sim->prng, below);
}

static void
write_for(struct site *site, uint64_t ms)
{
	for (uint64_t left = ms / 100 + 1; left > 0; left--) {
		custody_write(site, (uint16_t)draw(site, site->config.nodes));
		site_run(site, (left > 1 ? 100 : ms % 100) * NS_PER_MS);
	}
}

static void
take_down(struct site *site, uint64_t nodes)
{
	const bool loses_power = site->config.mode == PERSISTENCE_ALWAYS && draw(site, 3) == 0;

	for (uint16_t node = 0; node < site->config.nodes; node++)
		if (nodes >> node & 1)
			(loses_power ? site_cut_power : site_kill)(site, node);
}

static void
bring_up(struct site *site, uint64_t nodes, uint64_t changed)
{
	for (uint16_t node = 0; node < site->config.nodes; node++) {
		if (changed >> node & 1)
			(draw(site, 2) ? site_replace_disk : site_swap_disk)(site, node);
		if (nodes >> node & 1)
			site_start(site, node);
	}
}

/* One node may fall behind first. Then some come back, and have the time to decide without the others, or not. */
static void
run_outage(struct site *site)
{
	const uint64_t all = (1u << site->config.nodes) - 1;
	const uint64_t late = draw(site, 2) ? 1u << draw(site, site->config.nodes) : draw(site, all + 1);
	const uint64_t changed = draw(site, site->config.has_witness ? 2 : 4) ? draw(site, all + 1) : 0;

	if (draw(site, 3)) {
		take_down(site, 1u << draw(site, site->config.nodes));
		write_for(site, draw(site, 2000));
	}
	take_down(site, draw(site, 4) ? all : draw(site, all + 1));
	bring_up(site, draw(site, 4) ? all & ~late : changed, changed);
	write_for(site, draw(site, 2) ? 6500 : draw(site, 3000));
	if (draw(site, 3)) {
		bring_up(site, all, 0);
		write_for(site, draw(site, 2500));
	}
}

static void
mount_earlier_volumes(struct site *site)
{
	for (uint16_t node = 0; node < site->config.nodes; node++)
		if (site->machines[node].unmounted) {
			site_kill(site, node);
			site_swap_disk(site, node);
		}
}

bool
volumes_run(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	static const struct site_config shapes[] = { { .nodes = 5, .replication = 3 }, { .nodes = 3, .replication = 3 },
		{ .nodes = 3, .replication = 2, .has_witness = true }, { .nodes = 4, .replication = 2 },
		{ .nodes = 3, .replication = 1 } };
	struct site_config config = shapes[seed % 5];
	struct custody custody = { 0 };
	struct site *site;

	config.mode = seed % 2 ? PERSISTENCE_BATCH : PERSISTENCE_ALWAYS;
	config.recovery_wait_ns = seed % 3 == 0 ? NS_PER_SEC : 0;
	config.mutation = mutation;
	config.custody = &custody;
	sim->verbose = verbose;
	site = site_open(sim, seed, &config);
	site->audit.is_paused = true;
	write_for(site, 1500);
	for (uint64_t outages = 1 + draw(site, 3); outages > 0 && !sim->failure[0]; outages--)
		run_outage(site);
	if (draw(site, 2))
		mount_earlier_volumes(site);
	site_await_complete(site);
	site_run(site, 500 * NS_PER_MS);
	site_await_complete(site);
	if (!sim->failure[0])
		custody_verify(site);
	site_compare_copies(site);
	site_close(site);
	return !sim->failure[0];
}
