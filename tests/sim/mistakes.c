/*
 * One scenario for each fault that has made other systems lose acknowledged writes. Five nodes with stores keep three
 *   copies, while native, Redis and memcached clients send requests. The histories must be linearizable (history.h),
 *   and stack_verify() compares all owners at the end.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mutation.h"
#include "tests/sim/checkers/equal.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/workloads/heavy.h"
#include "tests/sim/workloads/history.h"
#include "tests/sim/scene.h"
#include "tests/sim/stack.h"

enum { NODES = 5 };

/* If a leader dropped an unreachable replica on its own and then died, the others would lack acknowledged writes. */
static void
silent_replica(void)
{
	cut_both(0, 1, true);
	run_ms(300);
	crash(0);
	run_ms(1500);
	cut_both(0, 1, false);
	restart(0);
}

/* A value that was read must not disappear. The network is slow, so most writes are in flight when the leader dies. */
static void
uncommitted_read(void)
{
	sim.network.delay_min_ns = 5 * NS_PER_MS;
	sim.network.delay_max_ns = 40 * NS_PER_MS;
	run_ms(1000);
	crash(0);
	run_ms(1500);
	restart(0);
	run_ms(2000);
	crash(1);
}

/* A leader is paused in the middle of its work, and then resumes without knowing it. */
static void
paused_leader(void)
{
	for (uint32_t i = 0; i < 6; i++) {
		sim_pause(&sim, i % NODES);
		run_ms(50 + 150u * i);
		sim_resume(&sim, i % NODES);
		run_ms(400);
	}
}

/* Replicas differ in the writes that were in flight when their leader died. The next leader must make them equal. */
static void
two_leaders(void)
{
	sim.network.loss = 0.1;
	run_ms(500);
	crash(0);
	run_ms(600);
	crash(1);
	run_ms(2000);
	restart(0);
	restart(1);
	run_ms(3000);
	crash(2);
}

/* An owner is not in sync during its resync, however much data it already has. */
static void
killed_while_filling(void)
{
	crash(3);
	run_ms(1000);
	restart(3);
	for (uint32_t i = 0; i < 4; i++) {
		run_ms(300 + 50u * i);
		crash(i % 3);
		run_ms(1500);
		restart(i % 3);
		run_ms(1500);
	}
}

/* A node that restarts before its failure is detected has still lost all its data. */
static void
quick_restart(void)
{
	for (uint32_t i = 0; i < 4; i++) {
		crash(i);
		restart(i);
		run_ms(150);
		crash(i);
		restart(i);
		run_ms(3000);
	}
}

/* During a partition, nodes join, leave and change the replication factor. Then packets from old epochs arrive. */
static void
overlapping_changes(void)
{
	crash(4);
	cut_from_all(0, true);
	sim.nodes[4].config.replication = 2;
	restart(4);
	run_ms(300);
	sim_command(&sim, 3, CLUSTER_DRAIN);
	run_ms(700);
	sim.network.delay_max_ns = 400 * NS_PER_MS;
	cut_from_all(0, false);
	run_ms(2000);
}

/* Every third packet is lost while nodes die. Clients retry, and no write may be applied twice. */
static void
repeated_writes(void)
{
	sim.network.loss = 0.3;
	sim.network.duplicate = 0.3;
	run_ms(2000);
	crash(1);
	run_ms(2000);
	restart(1);
	run_ms(2000);
	crash(2);
	run_ms(2000);
	restart(2);
	sim.network.loss = sim.network.duplicate = 0;
}

/*
 * Clients of all protocols increment one counter while packets are lost and leaders die. The sum must be correct. One
 * of the three copies always survives.
 */
static void
counted_twice(void)
{
	sim.network.loss = 0.3;
	for (uint16_t i = 0; i < 2; i++) {
		crash(i);
		run_ms(1500);
		restart(i);
		run_ms(1000);
	}
	sim.network.loss = 0;
}

/* The same with transactions on a slow network. Many are in flight when their leader dies, and are retried. */
static void
executed_twice(void)
{
	sim.network.delay_min_ns = 5 * NS_PER_MS;
	sim.network.delay_max_ns = 30 * NS_PER_MS;
	for (uint32_t round = 0; round < 2 * NODES; round++) {
		crash(round % NODES);
		run_ms(1000);
		restart(round % NODES);
		run_ms(1500);
	}
}

/* One direction of one link is cut. */
static void
one_way(void)
{
	cut(0, 1, true);
	run_ms(4000);
	cut(0, 1, false);
}

/* Nodes are resynced under load while packets are lost. Each resync must finish. */
static void
filled_under_load(void)
{
	sim.network.loss = 0.05;
	for (uint32_t i = 0; i < NODES; i++) {
		crash(i);
		run_ms(2500);
		restart(i);
		run_ms(2500);
	}
}

/* For almost the length of a lease, the node receives no packets but can still send. */
static void
cut_inbound_briefly(uint16_t node)
{
	for (uint32_t from = 0; from < NODES; from++)
		if (from != node)
			sim_pair(&sim, from, node)->cut = true;
	run_ms(90);
	for (uint32_t from = 0; from < NODES; from++)
		if (from != node)
			sim_pair(&sim, from, node)->cut = false;
	run_ms(10);
}

/*
 * A node returns and takes its slots back, but the previous leaders learn this late. They must not serve stale values.
 */
static void
late_news(void)
{
	for (uint32_t round = 0; round < 4; round++) {
		crash(3);
		run_ms(700);
		restart(3);
		for (uint32_t i = 0; i < 24 && !sim.failure[0]; i++)
			cut_inbound_briefly((uint16_t)(i % 3));
	}
}

/* A leader is drained, and learns late that other nodes now lead its slots. */
static void
late_leaver(void)
{
	for (uint32_t round = 0; round < 4; round++) {
		uint16_t leaver = (uint16_t)(round % NODES);

		sim_command(&sim, leaver, CLUSTER_DRAIN);
		for (uint32_t i = 0; i < 12 && !sim.failure[0]; i++)
			cut_inbound_briefly(leaver);
		run_ms(1000);
		crash(leaver);
		restart(leaver);
		run_ms(3000);
	}
}

/* A link is cut during a resync, so that the next resync starts while packets of the first are still in flight. */
static void
broken_fill(void)
{
	for (uint32_t round = 0; round < 6; round++) {
		uint16_t leader = (uint16_t)(round % 3);

		crash(3);
		run_ms(700);
		restart(3);
		run_ms(200 + 40u * round);
		cut_both(leader, 3, true);
		run_ms(450 + 50u * round);
		cut_both(leader, 3, false);
		run_ms(1500);
	}
}

/*
 * Most nodes restart while the others are cut off. The data on the others is older than the data that was lost with the
 * last in-sync owners.
 */
static void
emptied_slots(void)
{
	for (uint32_t round = 0; round < 4; round++) {
		cut_between(3, NODES, true);
		run_ms(1000);
		for (uint16_t i = 0; i < 3; i++) {
			crash(i);
			restart(i);
		}
		cut_between(3, NODES, false);
		run_ms(4000);
	}
}

/*
 * A leader's last writes reach only one replica. The leader dies and this replica is cut off, so the others continue
 * without these writes. When the replica returns, it has writes that no other node knows.
 */
static void
lone_write(void)
{
	for (uint32_t round = 0; round < 8 && !sim.failure[0]; round++) {
		uint16_t leader = (uint16_t)(round % NODES), replica = (uint16_t)((round + 1 + round / NODES) % NODES);

		for (uint32_t to = 0; to < NODES; to++)
			if (to != leader && to != replica)
				sim_pair(&sim, leader, to)->cut = true;
		run_ms(30);
		crash(leader);
		cut_from_all(replica, true);
		for (uint32_t to = 0; to < NODES; to++)
			sim_pair(&sim, leader, to)->cut = to == replica;
		run_ms(600);
		cut_from_all(replica, false);
		run_ms(1500);
		restart(leader);
		run_ms(2000);
	}
}

/* A replica's data is damaged. Anti-entropy must find and repair the differences while clients write. */
static void
damaged_replica(void)
{
	for (uint16_t i = 0; i < 2 && !sim.failure[0]; i++) {
		for (int tries = 0; tries < 20 && stack_damage(&sim, i) < 10; tries++) /* it may still be resyncing */
			run_ms(500);
		run_ms(15000);
	}
}

/* Each key is on one node. Nodes join and drain under load, some at the same time, and nothing may be lost. */
static void
single_copies(void)
{
	stack_hold(&sim);
	restart(3);
	run_ms(500 + prng_below(&sim.prng, 1000));
	restart(4);
	run_ms(3000);
	for (uint16_t i = 0; i < 3; i++) {
		sim_command(&sim, i, CLUSTER_DRAIN);
		run_ms(1500 + prng_below(&sim.prng, 3000));
		sim_command(&sim, i, CLUSTER_UNDRAIN);
		run_ms(500 + prng_below(&sim.prng, 3000));
	}
	run_ms(3000);
}

/*
 * A leader dies while long transactions are in flight to its replicas. On a slow network it has already sent some of
 * them twice.
 */
static void
torn_transaction(void)
{
	struct heavy_pair pair = { .compared = 0 };

	stack_quiet(&sim);
	run_ms(3000);
	for (uint32_t round = 0; round < 12 && !sim.failure[0]; round++) {
		sim.network.delay_min_ns = sim.network.delay_max_ns = (round % 4 < 2 ? 1 : 12) * NS_PER_MS;
		/* The value is either longer than any message, or longer than a typical one. */
		heavy_pair_send(&sim, &pair, round, 3, round % 2 ? 230000 : 30000);
		heavy_pair_watch(&sim, &pair, 1 + prng_below(&sim.prng, round % 4 < 2 ? 60 : 600));
		crash(pair.leader);
		heavy_pair_watch(&sim, &pair, 1000);
		restart(pair.leader);
		run_ms(3000);
	}
	if (pair.compared == 0)
		sim_fail(&sim, "no transaction reached a replica");
}

/*
 * A leader misses the acknowledgements of its changes, sends the changes again over a slow link, and dies halfway. The
 * replicas remember the outcomes of all these writes, so they must not go back to the values of the first ones.
 */
static void
repeated_changes(void)
{
	struct heavy_pair pair = { .compared = 0 };

	stack_quiet(&sim);
	run_ms(3000);
	for (uint32_t round = 0; round < 4 && !sim.failure[0]; round++) {
		heavy_pair_send(&sim, &pair, round, 9, 600);
		sim.network.bytes_per_s = 4000000;
		for (uint32_t from = 0; from < NODES; from++)
			cut((uint16_t)from, pair.leader, from != pair.leader);
		heavy_pair_watch(&sim, &pair, 60 + prng_below(&sim.prng, 40));
		for (uint32_t from = 0; from < NODES; from++)
			cut((uint16_t)from, pair.leader, false);
		heavy_pair_watch(&sim, &pair, 1 + prng_below(&sim.prng, 40));
		crash(pair.leader);
		sim.network.bytes_per_s = 0;
		heavy_pair_watch(&sim, &pair, 1000);
		restart(pair.leader);
		run_ms(3000);
	}
	if (pair.compared == 0)
		sim_fail(&sim, "no transaction reached a replica");
}

/*
 * Nodes whose clocks are an hour ahead execute a flush. A node with a correct clock is resynced with no items and then
 * becomes a leader. The flush must not hide its writes on its replicas.
 */
static void
flushed_before(void)
{
	stack_quiet(&sim);
	run_ms(3000);
	rivals_close(&sim);
	clients_drain(&sim);
	crash(3);
	for (uint16_t node = 0; node < 3; node++)
		sim.nodes[node].wall_offset_ms += 3600000;
	run_ms(2000);
	for (uint16_t node = 0; node < 3; node++)
		heavy_write_at(&sim, node, "FLUSHALL\r\n");
	restart(3);
	run_ms(4000);
	heavy_write_at(&sim, 3, "");
}

/* Returns whether the node leads any slot and no slot is under-replicated. */
static bool
is_resynced(uint16_t node)
{
	const struct ring_snapshot *ring = &stack_ring(&sim)->snapshot;
	uint16_t position = ring_find_id(&ring->topology, sim_id(&sim, node));
	bool leads = false;

	for (uint32_t slot = 0; slot < SLOT_COUNT && position != RING_NOBODY; slot++)
		leads |= ring_executor(&ring->table, (uint16_t)slot) == position;
	return leads && (!ring->table.copied || equal_missing(&ring->table) == 0);
}

/*
 * Clients send each node twice as much as its link to the others can carry. A fourth node joins, and its resync must
 * still finish.
 */
static void
flooded(void)
{
	enum { CABLE_BYTES_PER_S = 12000000, TIMEOUT_MS = 20000 }; /* 100 Mbit/s */
	static struct heavy_flood flood;
	uint64_t ms = 0;

	stack_hold(&sim);
	stack_quiet(&sim);
	run_ms(3000);
	rivals_close(&sim);
	clients_drain(&sim);
	sim.network.bytes_per_s = CABLE_BYTES_PER_S;
	sim.network.delay_min_ns = sim.network.delay_max_ns = NS_PER_MS / 10;
	heavy_flood_open(&sim, &flood, 2 * sim.network.bytes_per_s);
	heavy_flood_run(&sim, &flood, 1000);
	restart(3);
	for (; ms < TIMEOUT_MS && !is_resynced(3); ms += 100)
		heavy_flood_run(&sim, &flood, 100);
	if (ms == TIMEOUT_MS)
		sim_fail(&sim, "the resync of n4 has not finished after %" PRIu64 " ms", ms);
	heavy_flood_close(&sim, &flood);
	if (getenv("SCENARIO"))
		printf("resynced after %" PRIu64 " ms; %" PRIu64 " writes acknowledged, %" PRIu64 " refused\n", ms,
		    flood.acknowledged, flood.refused);
	sim.network.bytes_per_s = 0;
}

/* Removes all faults, then lets the clients continue for `ms`. */
static void
heal(uint64_t ms)
{
	sim.network.loss = sim.network.duplicate = 0;
	sim.network.delay_min_ns = NS_PER_MS / 10;
	sim.network.delay_max_ns = NS_PER_MS;
	for (uint32_t i = 0; i < sim.node_count; i++)
		restart(i);
	if (!sim.failure[0] && checker_agreement_ms(&sim, 20000) >= 20000)
		sim_fail(&sim, "no agreement after healing: %s", checker_disagreement(&sim));
	run_ms(ms);
}

struct scenario {
	const char *name;
	void (*run)(void);
	bool single; /* one owner per slot, and three nodes at the start */
};

/* Returns whether the clients only increment counters. */
static bool
is_counting(const struct scenario *scenario)
{
	return scenario->run == counted_twice || scenario->run == executed_twice;
}

static bool
run_scenario(const struct scenario *scenario, uint64_t seed, uint32_t mutation, bool verbose)
{
	const bool counts = is_counting(scenario);
	struct cluster_config config;

	swarm_config(&config);
	config.mutation = mutation;
	config.copies = true;
	config.replication = scenario->single ? 1 : 3;
	config.link_bytes = 4 << 20;
	sim_open(&sim, seed, scenario->run == counted_twice ? (uint16_t)(3 + seed % 3) : NODES, &config);
	sim.verbose = verbose;
	stack_open_clients(&sim);
	stack_clients(&sim)->flushes |= scenario->run == flushed_before;
	if (counts)
		rivals_count(&sim, scenario->run == executed_twice);
	for (uint32_t n = 0; n < (scenario->single || scenario->run == flooded ? 3 : sim.node_count); n++)
		sim_start(&sim, n);
	run_ms(counts ? 2500 : 4000); /* all owners are in sync by then */
	scenario->run();
	heal(counts ? 500 : 3000);
	if (!sim.failure[0])
		stack_verify(&sim);
	if (!sim.failure[0] && counts)
		rivals_sum(&sim);
	return !sim.failure[0];
}

bool
mistakes_run(uint64_t seed, uint32_t mutation, char *failure, size_t size)
{
	static const struct scenario all[] = {
		{ "silent replica", silent_replica, false },
		{ "uncommitted read", uncommitted_read, false },
		{ "paused leader", paused_leader, false },
		{ "two leaders", two_leaders, false },
		{ "killed while filling", killed_while_filling, false },
		{ "quick restart", quick_restart, false },
		{ "overlapping changes", overlapping_changes, false },
		{ "repeated writes", repeated_writes, false },
		{ "counted twice", counted_twice, false },
		{ "executed twice", executed_twice, false },
		{ "one way", one_way, false },
		{ "filled under load", filled_under_load, false },
		{ "late news", late_news, false },
		{ "late leaver", late_leaver, false },
		{ "broken fill", broken_fill, false },
		{ "emptied slots", emptied_slots, false },
		{ "damaged replica", damaged_replica, false },
		{ "lone write", lone_write, false },
		{ "single copies", single_copies, true },
		{ "torn transaction", torn_transaction, false },
		{ "repeated changes", repeated_changes, false },
		{ "flooded", flooded, false },
		{ "flooded single copies", flooded, true },
		{ "flushed before", flushed_before, false },
	};
	const char *only = getenv("SCENARIO"); /* a name from the list, or "writes" */
	bool good = (only && strcmp(only, "writes") != 0) || drills_writes_run(seed, mutation, failure, size);

	for (size_t i = 0; i < sizeof all / sizeof all[0] && good; i++) {
		if (only && strcmp(only, all[i].name) != 0)
			continue;
		/* A replica that answers reads returns its damaged items until the comparison has found them. */
		process_set_replica_reads(all[i].run == damaged_replica ? REPLICA_READS_NEVER : REPLICA_READS_BY_SEED);
		good = run_scenario(&all[i], seed, mutation, false);
		process_set_replica_reads(REPLICA_READS_BY_SEED);
		snprintf(failure, size, "%s: %s", all[i].name, sim.failure);
		sim_close(&sim);
	}
	return good;
}

bool
counts_run(uint64_t seed, uint32_t mutation, bool verbose, char *failure, size_t size)
{
	static const struct scenario all[] = { { "counted twice", counted_twice, false },
		{ "executed twice", executed_twice, false } };
	const struct scenario *one = &all[seed % 64 == 63]; /* transactions take ten times as long */
	bool good = run_scenario(one, seed, mutation, verbose);

	snprintf(failure, size, "%s: %s", one->name, sim.failure);
	sim_close(&sim);
	return good;
}
