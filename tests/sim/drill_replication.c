/* Replication drills: how faults affect the in-sync sets, waiting requests and data. replicas.c checks every step. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "tests/sim/scene_replication.h"

static uint64_t lease_ns; /* lease length for the next cluster, or 0 for the default */

/* Creates a cluster with replication enabled. The nodes are not started. */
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

/* Starts all nodes and waits until every slot is fully replicated. */
static void
start_replicated(uint64_t seed, uint32_t mutation, uint16_t nodes, uint8_t replication)
{
	open_replicated(seed, mutation, nodes, replication);
	for (uint16_t i = 0; i < nodes; i++)
		sim_start(&sim, i);
	await_agreement(5000, "after the start");
	run_ms(200 + 2 * lease_ns / NS_PER_MS); /* until the leaders serve requests */
	if (replicas_waiting_ns(&sim) > 50 * NS_PER_MS)
		sim_fail(&sim, "a slot is not served although all nodes are up");
}

static uint64_t
epoch_at(uint16_t node)
{
	return cluster_topology(&sim.nodes[node].cluster)->epoch;
}

/* --- availability ---------------------------------------------------------------------------- */

/*
 * A node dies. Within 300 ms a new epoch removes it from the in-sync sets. Writes then resume immediately, because the
 * voters know that its lease expired long ago.
 */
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
			sim_fail(&sim, "n%u died 300 ms ago but is still in the in-sync set", victim + 1u);
		outage = outage_ms(1000);
		if (outage > 300)
			sim_fail(&sim, "writes stopped for %" PRIu64 " ms after n%u died", outage, victim + 1u);
		restart(victim);
		await_agreement(8000, "after a death");
	}
	if (replicas_losses(&sim) > 0)
		sim_fail(&sim, "slots lost their data, although only one node was down at a time");
}

/* Two nodes die at nearly the same time, repeatedly. One of the three owners always survives. */
static void
drill_two_deaths(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 6, 3);
	for (int k = 0; k < 8 && !sim.failure[0]; k++) {
		uint16_t first = (uint16_t)prng_below(&sim.prng, 6),
			 second = (uint16_t)((first + 1 + prng_below(&sim.prng, 5)) % 6);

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
		sim_fail(&sim, "slots lost their data, although one of three owners survived");
}

/* A node restarts immediately with an empty store, and dies again during its resync. */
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
		sim_fail(&sim, "slots lost their data, although only n2 restarted");
}

/*
 * A node finishes its resync, the leaders report that, and the node dies before the next epoch. The leaders wait for it
 * until that epoch arrives.
 */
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
			sim_fail(&sim, "writes stopped for %" PRIu64 " ms after a newly resynced node died", outage);
		restart(3);
		await_agreement(8000, "after a newly resynced node died");
	}
}

/* The link between two nodes is cut in one or both directions. The leaders report it, and writes continue. */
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
			sim_fail(&sim, "writes stopped for %" PRIu64 " ms after a single link was cut", outage);
		run_ms(2000);
		if (replicas_waiting_ns(&sim) > 100 * NS_PER_MS)
			sim_fail(&sim, "a slot accepts no writes while a single link is cut");
		cut_both(0, 1, false);
		await_agreement(8000, "after a single link was cut");
	}
}

/* --- durability ------------------------------------------------------------------------------ */

/* Nodes leave one by one until two remain. Data that only the leaving node has must move to others first. */
static void
drill_leaving(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 5, 2);
	for (uint16_t node = 0; node < 3 && !sim.failure[0]; node++) {
		crash(4); /* its replicas are still empty when the other node leaves */
		run_ms(50);
		restart(4);
		run_ms(100);
		sim_command(&sim, node, CLUSTER_LEAVE);
		for (int ms = 0; ms < 6000 && !sim.failure[0] && !sim.nodes[node].cluster.left; ms += 100)
			run_ms(100);
		await_agreement(8000, "after a node left");
		if (node < 2 && replicas_losses(&sim) > 0)
			sim_fail(&sim, "n%u left with the only copy of some data", node + 1u);
	}
	run_ms(2000); /* slots may still be moving between the last two nodes */
	if (!sim.failure[0] && cluster_marks(&sim.nodes[4].cluster))
		sim_fail(&sim, "replication is still on with only two nodes");
}

/* Two nodes are briefly unreachable, and some slots have no other owner. These slots must keep their data. */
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
		sim_fail(&sim, "slots lost their data, although no node died");
}

/* Nodes join while others restart with new weights and are being resynced. */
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
		await_agreement(12000, "after a node joined");
	}
	if (replicas_losses(&sim) > 0)
		sim_fail(&sim, "slots lost their data when nodes joined");
}

/* Rolling restarts change the replication factor from 3 to 1 to 2. Replication must turn off, then on again. */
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
				sim_fail(&sim, "slots lost their data while the replication factor was changed to 1");
		}
		run_ms(3000);
		if (!sim.failure[0] && (cluster_marks(&sim.nodes[0].cluster) != NULL) != (round == 1))
			sim_fail(&sim, "the replication factor is %d on all nodes, but replication is%s on", round + 1,
			    round == 1 ? " not" : "");
	}
}

/* All nodes restart, as after a power cut. The slots are empty, and must be served again within 4 s. */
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
			sim_fail(&sim, "a slot is not served after a power cut");
	}
}

/* --- safety ---------------------------------------------------------------------------------- */

/*
 * A leader is cut off or paused while its clock runs slow and the other clocks run fast. It must not answer once there
 * is a new leader. The lease is long here, so that the cluster decides before it expires.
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
		await_agreement(10000, "after a leader was paused");
	}
}

/* Rolling restarts raise the lease time and lower it again. After each, every node is cut off once. */
static void
drill_lease_times(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 3, 3);
	for (uint16_t step = 0; step < 6 && !sim.failure[0]; step++) {
		crash(step % 3);
		sim.nodes[step % 3].config.lease_ns = step < 3 ? CLUSTER_LEASE_MAX_NS : 30 * NS_PER_MS;
		restart(step % 3);
		await_agreement(8000, "after a node got another lease time");
		run_ms(1000);
		if (replicas_waiting_ns(&sim) > 50 * NS_PER_MS)
			sim_fail(&sim, "a slot is not served while the lease times differ");
		for (uint16_t node = 0; node < 3 && !sim.failure[0]; node++) {
			cut_from_all(node, true);
			run_ms(1200);
			cut_from_all(node, false);
			await_agreement(10000, "after a leader was cut off");
		}
	}
}

/* The same for the heartbeats' interval. A node with slower heartbeats must stay in sync. */
static void
drill_intervals(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 3, 3);
	for (uint16_t step = 0; step < 6 && !sim.failure[0]; step++) {
		uint64_t epoch;

		crash(step % 3);
		cluster_config_interval(&sim.nodes[step % 3].config, (step < 3 ? 1000 : 20) * NS_PER_MS);
		restart(step % 3);
		await_agreement(20000, "after a node got another interval");
		epoch = epoch_at(0);
		run_ms(4000);
		if (epoch_at(0) != epoch || replicas_waiting_ns(&sim) > 50 * NS_PER_MS || replicas_losses(&sim) > 0)
			sim_fail(&sim, "the cluster is not stable while the intervals differ");
	}
}

/* A node pauses briefly each time it is back in sync. It may be resynced every few seconds, but not every time. */
static void
drill_flapping(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 5, 3);
	for (int k = 0; k < 12 && !sim.failure[0]; k++) {
		sim_pause(&sim, 2);
		run_ms(235);
		sim_resume(&sim, 2);
		run_ms(200);
		await_agreement(8000, "after a node was paused");
	}
	if (replicas_in_sync_removals(&sim, 2) > 6)
		sim_fail(&sim, "12 short pauses removed n3 from the in-sync set %u times (at most 6 allowed)",
		    replicas_in_sync_removals(&sim, 2));
}

/* Lease grants reach a leader long after it was cut off. It can no longer send, so it learns of no newer table. */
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
		await_agreement(10000, "after lease grants arrived late");
	}
}

/* One of three nodes is down for a long time. It stays an owner, so that replication stays on. Then it returns. */
static void
drill_three(uint64_t seed, uint32_t mutation)
{
	start_replicated(seed, mutation, 3, 3);
	crash(2);
	run_ms(8000);
	if (!sim.failure[0] && (!cluster_marks(&sim.nodes[0].cluster) || replicas_waiting_ns(&sim) > 100 * NS_PER_MS))
		sim_fail(&sim, "with one of three nodes down, replication is off or a slot is not served");
	restart(2);
	await_agreement(8000, "after the third node came back");
	if (replicas_losses(&sim) > 0)
		sim_fail(&sim, "slots lost their data although two of three nodes survived");
}

/*
 * A is cut off with the newest table, in which only A has the data. B does not know this table, and C has restarted. B
 * and C form a majority under the previous table, in which B was in sync. B must not bring its old data back.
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
	cut_from_all(1, true); /* A and C continue without B */
	run_ms(1000);
	crash(2);
	cut_from_all(0, true); /* and then A is alone */
	cut_both(1, 2, false);
	run_ms(100);
	restart(2);
	run_ms(9000);
	cut_from_all(0, false);
	await_agreement(10000, "after recovery from an outdated table");
}

bool
drills_replication_run(uint64_t seed, uint32_t mutation, char *failure, size_t size)
{
	static void (*const drills[])(uint64_t, uint32_t) = { drill_death, drill_two_deaths, drill_quick_restarts,
		drill_death_after_resync, drill_single_links, drill_leaving, drill_glitch, drill_growth, drill_factor,
		drill_power, drill_old_leader, drill_flapping, drill_late_grants, drill_three, drill_outdated,
		drill_lease_times, drill_intervals };

	return run_drills(drills, sizeof drills / sizeof drills[0], seed, mutation, "replication", failure, size);
}
