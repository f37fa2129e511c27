/* Two owners and a witness: either owner may die, and any link may be cut, and nothing that was acknowledged is lost. */
#include <stdio.h>
#include <string.h>

#include "tests/sim/scene_replication.h"

enum { WITNESS = 2, NODES = 3, OUTAGE_MS = 300, LINK_OUTAGE_MS = 800 };

/* All of them run, and both owners have everything. */
static void
start_pair(uint64_t seed, uint32_t mutation)
{
	struct cluster_config config;

	swarm_config(&config);
	config.mutation = mutation;
	config.copies = true;
	config.replication = 2;
	sim_open(&sim, seed, NODES, &config);
	sim.nodes[WITNESS].config.witness = true;
	replicas_open(&sim);
	for (uint32_t i = 0; i < NODES; i++)
		sim_start(&sim, i);
	await_agreement(5000, "after the start");
	run_ms(200);
	if (!sim.failure[0] && !cluster_marks(&sim.nodes[0].cluster))
		sim_fail(&sim, "two nodes and a witness keep no copies");
}

static void
expect_writes(uint64_t limit_ms, const char *when)
{
	uint64_t outage = outage_ms(limit_ms + 1500);

	if (outage > limit_ms)
		sim_fail(&sim, "no write for %" PRIu64 " ms %s", outage, when);
}

static void
expect_no_loss(void)
{
	if (replicas_losses(&sim) > 0)
		sim_fail(&sim, "slots lost their data, though one owner was always there");
}

/* One owner dies and comes back, for a moment or for long, and then the other one. */
static void
drill_owners(uint64_t seed, uint32_t mutation)
{
	start_pair(seed, mutation);
	for (uint16_t k = 0; k < 6 && !sim.failure[0]; k++) {
		crash(k % 2);
		expect_writes(OUTAGE_MS, "after one of two owners died");
		run_ms(k < 2 ? 6000 : prng_below(&sim.prng, 800));
		restart(k % 2);
		await_agreement(8000, "after one of two owners came back");
	}
	expect_no_loss();
}

/* Each link is cut in turn, and each node from both others. */
static void
drill_links(uint64_t seed, uint32_t mutation)
{
	start_pair(seed, mutation);
	for (uint16_t k = 0; k < NODES && !sim.failure[0]; k++) {
		cut_both(k, (uint16_t)((k + 1) % NODES), true);
		expect_writes(LINK_OUTAGE_MS, "after a link was cut");
		run_ms(2000);
		cut_both(k, (uint16_t)((k + 1) % NODES), false);
		await_agreement(8000, "after a link was cut");
		cut_from_all(k, true);
		expect_writes(LINK_OUTAGE_MS, "after a node was cut off");
		run_ms(4000);
		cut_from_all(k, false);
		await_agreement(10000, "after a node was cut off");
	}
	expect_no_loss();
}

/* Nobody waits for the witness, however long it is away. When it is back, an owner may die. */
static void
drill_witness(uint64_t seed, uint32_t mutation)
{
	start_pair(seed, mutation);
	crash(WITNESS);
	for (int k = 0; k < 60 && !sim.failure[0]; k++) {
		run_ms(100);
		if (replicas_waiting_ns(&sim) > 50 * NS_PER_MS)
			sim_fail(&sim, "writes wait for a witness");
	}
	if (!sim.failure[0] && !cluster_marks(&sim.nodes[0].cluster))
		sim_fail(&sim, "copies ended as the witness was away for a while");
	restart(WITNESS);
	await_agreement(8000, "after the witness came back");
	crash(0);
	expect_writes(OUTAGE_MS, "after an owner died whose witness had been away");
	restart(0);
	await_agreement(8000, "in the end");
	expect_no_loss();
}

/* Power fails everywhere, and one owner does not come back: the other one and the witness begin anew. */
static void
drill_power_cut(uint64_t seed, uint32_t mutation)
{
	start_pair(seed, mutation);
	for (uint32_t i = 0; i < NODES; i++)
		crash(i);
	restart(WITNESS);
	run_ms(prng_below(&sim.prng, 500));
	restart(1);
	await_agreement(12000, "after a power cut that one owner did not survive");
	if (!sim.failure[0] && !ring_is_owner(cluster_topology(&sim.nodes[1].cluster), sim_id(&sim, 1)))
		sim_fail(&sim, "nobody owns slots after a power cut");
	restart(0);
	await_agreement(10000, "after the other owner came back, too");
	run_ms(400);
	if (!sim.failure[0] && (!cluster_marks(&sim.nodes[0].cluster) || replicas_waiting_ns(&sim) > 50 * NS_PER_MS))
		sim_fail(&sim, "two nodes and a witness keep no copies after a power cut, or do not answer");
}

bool
drills_witness_run(uint64_t seed, uint32_t mutation, char *failure, size_t size)
{
	static void (*const drills[])(uint64_t, uint32_t) = { drill_owners, drill_links, drill_witness, drill_power_cut };

	return run_drills(drills, sizeof drills / sizeof drills[0], seed, mutation, "a witness", failure, size);
}
