/* Drills with copies: what becomes of the marks, of waiting requests and of data. replicas.c judges all the time. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "tests/sim/scene_replication.h"

static uint64_t lease_ns; /* of the next cluster; 0: the default */

/* Nodes that are down, and keep copies. */
static void
open_replicated(uint64_t seed, uint32_t mutation, uint16_t nodes, uint8_t replication)
{
	struct cluster_config config;

	swarm_config(&config);
	config.mutation = mutation;
	config.copies = true;
	config.replication = replication;
	if (lease_ns)
		config.lease_ns = lease_ns;
	sim_open(&sim, seed, nodes, &config);
	replicas_open(&sim);
}

/* All of them run, and all slots have all copies. */
static void
start_replicated(uint64_t seed, uint32_t mutation, uint16_t nodes, uint8_t replication)
{
	open_replicated(seed, mutation, nodes, replication);
	for (uint16_t i = 0; i < nodes; i++)
		sim_start(&sim, i);
	await_agreement(5000, "after the start");
	run_ms(200 + 2 * lease_ns / NS_PER_MS); /* and answers */
	if (replicas_waiting_ns(&sim) > 50 * NS_PER_MS)
		sim_fail(&sim, "some slot is not served though all nodes are up");
}

static uint64_t
epoch_at(uint16_t node)
{
	return cluster_topology(&sim.nodes[node].cluster)->epoch;
}

/* --- what must go on ------------------------------------------------------------------------- */

/* A node dies: an epoch without its marks comes within 300 ms, and writes go on at once: voters know that it has had no lease for long. */
static void
drill_death(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 5, 3);
	for (uint16_t victim = 0; victim < 5 && !sim.failure[0]; victim++) {
		uint16_t witness = (uint16_t)((victim + 1) % 5);
		uint64_t epoch = epoch_at(witness), outage;

		run_ms(prng_below(&sim.prng, 50));
		crash(victim);
		run_ms(300);
		if (epoch_at(witness) == epoch)
			sim_fail(&sim, "n%u died 300 ms ago, and is still in sync", victim + 1u);
		outage = outage_ms(1000);
		if (outage > 300)
			sim_fail(&sim, "no write for %" PRIu64 " ms after n%u died", outage, victim + 1u);
		restart(victim);
		await_agreement(8000, "after a death");
	}
	if (replicas_losses(&sim) > 0)
		sim_fail(&sim, "slots lost their data, though one node after the other died");
}

/* Two die within a moment, again and again: of three owners one is always left. */
static void
drill_two_deaths(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 6, 3);
	for (int k = 0; k < 8 && !sim.failure[0]; k++) {
		uint16_t first = (uint16_t)prng_below(&sim.prng, 6), second = (uint16_t)((first + 1 + prng_below(&sim.prng, 5)) % 6);

		crash(first);
		run_ms(prng_below(&sim.prng, 400));
		crash(second);
		run_ms(prng_below(&sim.prng, 1000));
		restart(first);
		run_ms(prng_below(&sim.prng, 300));
		restart(second);
		await_agreement(8000, "after two deaths");
	}
	if (replicas_losses(&sim) > 0)
		sim_fail(&sim, "slots lost their data, though a third owner lived");
}

/* It comes back at once and empty, and dies again while it is filled. */
static void
drill_quick_restarts(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 4, 2);
	for (int k = 0; k < 12 && !sim.failure[0]; k++) {
		crash(1);
		run_ms(prng_below(&sim.prng, 60));
		restart(1);
		run_ms(prng_below(&sim.prng, 700));
	}
	await_agreement(8000, "after quick restarts");
	if (replicas_losses(&sim) > 0)
		sim_fail(&sim, "slots lost their data, though only n2 restarted");
}

/* It is filled, its leaders say so, and it dies before the next epoch: they wait for it until that one comes. */
static void
drill_death_after_resync(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 5, 3);
	for (int k = 0; k < 8 && !sim.failure[0]; k++) {
		uint64_t outage;

		crash(3);
		run_ms(1000);
		restart(3);
		for (int ms = 0; ms < 5000 && !replicas_is_resynced(&sim, 3); ms++)
			run_ms(1);
		crash(3);
		outage = outage_ms(2500);
		if (outage > 1200)
			sim_fail(&sim, "no write for %" PRIu64 " ms after a node died that was just filled", outage);
		restart(3);
		await_agreement(8000, "after a node died that was just filled");
	}
}

/* Two nodes do not hear each other, or one of them does not: their leaders say so, and writes go on. */
static void
drill_single_links(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 5, 3);
	for (int k = 0; k < 4 && !sim.failure[0]; k++) {
		uint64_t outage;

		sim_pair(&sim, 0, 1)->cut = true;
		sim_pair(&sim, 1, 0)->cut = k % 2;
		sim_disturb(&sim, 0);
		sim_disturb(&sim, 1);
		outage = outage_ms(3000);
		if (outage > 800)
			sim_fail(&sim, "no write for %" PRIu64 " ms after a single link was cut", outage);
		run_ms(2000);
		if (replicas_waiting_ns(&sim) > 100 * NS_PER_MS)
			sim_fail(&sim, "some slot is not written any more while a single link is cut");
		cut_both(0, 1, false);
		await_agreement(8000, "after a single link was cut");
	}
}

/* --- what must not be lost ------------------------------------------------------------------- */

/* A node leaves, one after the other, down to two. Whatever only the leaving one has goes to others first. */
static void
drill_leaving(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 5, 2);
	for (uint16_t node = 0; node < 3 && !sim.failure[0]; node++) {
		crash(4); /* its copies are missing when the other one leaves */
		run_ms(50);
		restart(4);
		run_ms(100);
		sim_command(&sim, node, CLUSTER_LEAVE);
		for (int ms = 0; ms < 6000 && !sim.failure[0] && !sim.nodes[node].cluster.left; ms += 100)
			run_ms(100);
		await_agreement(8000, "after somebody left");
		if (node < 2 && replicas_losses(&sim) > 0)
			sim_fail(&sim, "n%u left, and with it data that nobody else has", node + 1u);
	}
	run_ms(2000); /* slots may still be on their way between the two */
	if (!sim.failure[0] && cluster_marks(&sim.nodes[4].cluster))
		sim_fail(&sim, "two nodes still keep copies");
}

/* Two nodes cannot be reached for a moment, and some slots have nobody else. They must not lose their data by that. */
static void
drill_glitch(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 5, 2);
	for (uint16_t k = 0; k < 5 && !sim.failure[0]; k++) {
		cut_from_all(k, true);
		cut_from_all((uint16_t)((k + 1) % 5), true);
		run_ms(300 + prng_below(&sim.prng, 700));
		cut_from_all(k, false);
		cut_from_all((uint16_t)((k + 1) % 5), false);
		await_agreement(10000, "after two nodes were cut off");
	}
	if (replicas_losses(&sim) > 0)
		sim_fail(&sim, "slots lost their data, though nobody died");
}

/* Nodes come while others are being filled, and all change their weights. */
static void
drill_growth(uint64_t seed, uint32_t mutation)
{
	open_replicated(seed, mutation, 10, 2);
	for (uint16_t i = 0; i < 4; i++)
		sim_start(&sim, i);
	await_agreement(5000, "after the start");
	run_ms(500);
	for (uint16_t i = 4; i < 10 && !sim.failure[0]; i++) {
		uint16_t other = (uint16_t)prng_below(&sim.prng, i);

		crash(other);
		sim.nodes[other].config.weight = (uint16_t)(32 + prng_below(&sim.prng, 100));
		run_ms(20);
		restart(other);
		run_ms(prng_below(&sim.prng, 200));
		restart(i);
		await_agreement(12000, "after somebody came");
	}
	if (replicas_losses(&sim) > 0)
		sim_fail(&sim, "slots lost their data when nodes came");
}

/* Nodes restart one after the other with another replication factor: 3, 1, 2. Then no copies are kept, and then again. */
static void
drill_factor(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 5, 3);
	for (uint8_t round = 0; round < 2 && !sim.failure[0]; round++) {
		for (uint16_t i = 0; i < 5 && !sim.failure[0]; i++) {
			crash(i);
			sim.nodes[i].config.replication = round == 0 ? 1 : 2;
			run_ms(20);
			restart(i);
			await_agreement(10000, "after a restart with another replication factor");
			if (round == 0 && i < 3 && replicas_losses(&sim) > 0)
				sim_fail(&sim, "slots lost their data on the way to one copy");
		}
		run_ms(3000);
		if (!sim.failure[0] && (cluster_marks(&sim.nodes[0].cluster) != NULL) != (round == 1))
			sim_fail(&sim, "all nodes want %d owners a slot, and copies are%s kept", round + 1, round == 1 ? " not" : "");
	}
}

/* All restart, as after a power cut: slots are empty, and served again within 4 s. */
static void
drill_power(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 5, 3);
	for (int k = 0; k < 3 && !sim.failure[0]; k++) {
		for (uint16_t i = 0; i < 5; i++)
			crash(i);
		for (uint16_t i = 0; i < 5; i++) {
			run_ms(prng_below(&sim.prng, 100));
			restart(i);
		}
		await_agreement(4000, "after a power cut");
		run_ms(400);
		if (replicas_waiting_ns(&sim) > 50 * NS_PER_MS)
			sim_fail(&sim, "some slot is not served after a power cut");
	}
}

/* --- what must not happen -------------------------------------------------------------------- */

/*
 * A leader is cut off, or stopped, while its clock is slow and the others' are fast. It must not answer when there is another one. Leases are so long here that the
 * cluster decides before they end.
 */
static void
drill_old_leader(uint64_t seed, uint32_t mutation)
{
	lease_ns = 400 * NS_PER_MS;
	start_replicated(seed, mutation, 5, 3);
	lease_ns = 0;
	for (uint16_t node = 0; node < 5 && !sim.failure[0]; node++) {
		for (uint16_t i = 0; i < 5; i++)
			sim_rate(&sim, i, i == node ? 800 : 1200);
		run_ms(200);
		cut_from_all(node, true);
		run_ms(1000);
		cut_from_all(node, false);
		for (uint16_t i = 0; i < 5; i++)
			sim_rate(&sim, i, 1000);
		await_agreement(10000, "after a leader was cut off");
		sim_pause(&sim, node);
		run_ms(50 + prng_below(&sim.prng, 400));
		sim_resume(&sim, node);
		await_agreement(10000, "after a leader was stopped");
	}
}

/* A node stands still for a moment, and again whenever it is in sync: it is filled again every few seconds, not every time. */
static void
drill_flapping(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 5, 3);
	for (int k = 0; k < 12 && !sim.failure[0]; k++) {
		sim_pause(&sim, 2);
		run_ms(235);
		sim_resume(&sim, 2);
		run_ms(200);
		await_agreement(8000, "after a node stood still");
	}
	if (replicas_in_sync_removals(&sim, 2) > 6)
		sim_fail(&sim, "n3 stood still 12 times for a moment, and lost its marks %u times", replicas_in_sync_removals(&sim, 2));
}

/* What voters granted reaches a leader long after it was cut off. It can say nothing any more, so it learns of no newer table. */
static void
drill_late_grants(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 5, 3);
	for (uint16_t node = 0; node < 5 && !sim.failure[0]; node++) {
		for (uint16_t i = 0; i < 5; i++)
			sim_pair(&sim, i, node)->clogged_ns = sim.now_ns + 800 * NS_PER_MS;
		run_ms(50);
		for (uint16_t i = 0; i < 5; i++)
			sim_pair(&sim, node, i)->cut = i != node;
		run_ms(1000);
		cut_from_all(node, false);
		await_agreement(10000, "after grants came late");
	}
}

/* Of three nodes one dies for good. It stays an owner, so that the others still keep copies; it comes back after long. */
static void
drill_three(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 3, 3);
	crash(2);
	run_ms(8000);
	if (!sim.failure[0] && (!cluster_marks(&sim.nodes[0].cluster) || replicas_waiting_ns(&sim) > 100 * NS_PER_MS))
		sim_fail(&sim, "one of three died for good, and the others keep no copies, or do not answer");
	restart(2);
	await_agreement(8000, "after the third node came back");
	if (replicas_losses(&sim) > 0)
		sim_fail(&sim, "slots lost their data though two of three nodes lived");
}

/*
 * A is cut off with the newest table, in which it alone has the data. B, which does not know this table, and C, which restarted, make up a majority by the
 * one before, and B was in sync by that. It must not bring its old data back.
 */
static void
drill_outdated(uint64_t seed, uint32_t mutation)
{
	open_replicated(seed, mutation, 3, 3);
	for (uint16_t i = 0; i < 3; i++) {
		sim.nodes[i].config.dead_delay_ns = NS_PER_SEC;
		sim_start(&sim, i);
	}
	await_agreement(5000, "after the start");
	run_ms(300);
	cut_from_all(1, true); /* A and C go on without B */
	run_ms(1000);
	crash(2);
	cut_from_all(0, true); /* and then A is alone */
	cut_both(1, 2, false);
	run_ms(100);
	restart(2);
	run_ms(9000);
	cut_from_all(0, false);
	await_agreement(10000, "after an outdated table was taken up again");
}

/* Nodes of a release without copies are replaced one after the other. Only then there are copies, and nothing is lost by that. */
static void
drill_upgrade(uint64_t seed, uint32_t mutation)
{
	open_replicated(seed, mutation, 4, 3);
	for (uint16_t i = 0; i < 4; i++) {
		sim.nodes[i].config.copies = false;
		sim_start(&sim, i);
	}
	await_agreement(5000, "after the start");
	for (uint16_t i = 0; i < 4 && !sim.failure[0]; i++) {
		if (cluster_marks(&sim.nodes[(i + 1) % 4].cluster))
			sim_fail(&sim, "there are copies, and n%u cannot keep any", i + 1u);
		crash(i);
		sim.nodes[i].config.copies = true;
		run_ms(50);
		restart(i);
		await_agreement(8000, "during an upgrade");
	}
	run_ms(2000);
	await_agreement(8000, "after an upgrade");
	if (!sim.failure[0] && !cluster_marks(&sim.nodes[0].cluster))
		sim_fail(&sim, "all nodes can keep copies, and there are none");
}

bool
drills_replication_run(uint64_t seed, uint32_t mutation, char *failure, size_t size)
{
	static void (*const drills[])(uint64_t, uint32_t) = { drill_death, drill_two_deaths, drill_quick_restarts, drill_death_after_resync,
		drill_single_links, drill_leaving, drill_glitch, drill_growth, drill_factor, drill_power, drill_old_leader, drill_flapping, drill_late_grants,
		drill_three, drill_outdated, drill_upgrade };

	return run_drills(drills, sizeof drills / sizeof drills[0], seed, mutation, "copies", failure, size);
}
