/*
 * Directed scenarios for the in-sync set: stalls and cut links shrink it, and then its last member is lost. Five nodes
 *   keep three copies. Clients increment counters throughout, and every acknowledged increment must survive.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "tests/sim/client.h"
#include "tests/sim/checkers/equal.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/scene.h"
#include "tests/sim/stack.h"

enum { NODES = 5, WRITERS = 30, COUNTERS = 120, STEP_MS = 10 };

struct counting_client {
	struct client_socket socket;
	bool connected, waits;
	uint32_t counter; /* the counter of the pending request */
};

static struct ledger {
	struct counting_client writers[WRITERS];
	uint32_t sent[COUNTERS];
	uint32_t acknowledged[COUNTERS]; /* the highest value in an answer */
	uint32_t readable[COUNTERS];     /* a value that clients could read, and that must stay */
	bool may_be_emptied;             /* a counter may be missing at the end, but must not have a stale value */
} ledger;

/* --- clients ---------------------------------------------------------------------------------------------------- */

static void
read_answer(struct counting_client *writer, struct pipe *pipe)
{
	char text[256] = "";
	uint32_t value;

	if (pipe_read(stack_pipes(&sim, &writer->socket), pipe, (uint8_t *)text, sizeof text - 1) == 0)
		return;
	writer->waits = false;
	if (text[0] != ':')
		return;
	value = (uint32_t)strtoul(text + 1, NULL, 10);
	if (value <= ledger.acknowledged[writer->counter])
		sim_fail(&sim, "counter %u was incremented to %u after %u had been acknowledged", writer->counter,
		    value, ledger.acknowledged[writer->counter]);
	ledger.acknowledged[writer->counter] = value;
}

/* Each writer has counters of its own, and one request at a time. */
static void
writer_step(uint32_t index, bool sends)
{
	struct counting_client *writer = &ledger.writers[index];
	uint16_t node = (uint16_t)(index % NODES);
	struct pipe *pipe = writer->connected ? stack_pipe(&sim, &writer->socket) : NULL;
	char text[32];
	uint32_t len;

	if (!pipe) {
		writer->waits = false;
		writer->connected = stack_ready(&sim, node) &&
		    stack_connect(&sim, node, SERVICE_RESP, (uint16_t)(index + 1), &writer->socket);
		return;
	}
	if (writer->waits)
		read_answer(writer, pipe);
	if (writer->waits || !sends || sim.nodes[node].paused)
		return;
	writer->counter = index + WRITERS * (uint32_t)prng_below(&sim.prng, COUNTERS / WRITERS);
	writer->waits = true;
	ledger.sent[writer->counter]++;
	len = (uint32_t)snprintf(text, sizeof text, "INCR ledger-%u\r\n", writer->counter);
	CHECK(pipe_write(pipe, (const uint8_t *)text, len) == len);
	sim_command(&sim, node, CLUSTER_TICK);
}

static void
pass_ms(uint64_t ms, bool writes)
{
	for (uint64_t passed = 0; passed < ms && !sim.failure[0]; passed += STEP_MS) {
		for (uint32_t i = 0; i < WRITERS; i++)
			writer_step(i, writes);
		run_ms(ms - passed < STEP_MS ? ms - passed : STEP_MS);
	}
}

static void
write_ms(uint64_t ms)
{
	pass_ms(ms, true);
}

static void
kill_node(uint16_t node)
{
	crash(node);
	for (uint32_t i = node; i < WRITERS; i += NODES)
		ledger.writers[i].connected = false;
}

/* The name is valid until the next call. */
static const char *
key_of(uint32_t counter)
{
	static char key[32];

	snprintf(key, sizeof key, "ledger-%u", counter);
	return key;
}

/* Returns 0 if the node does not have the counter or is not in sync. */
static uint32_t
value_at(uint16_t node, uint32_t counter)
{
	const struct item *item = stack_copy(&sim, node, key_of(counter));
	char number[16];

	if (!item)
		return 0;
	snprintf(number, sizeof number, "%.*s", (int)item->value_len, item_value(item).data);
	return (uint32_t)strtoul(number, NULL, 10);
}

static void
check_counter(uint32_t counter)
{
	const struct ring_snapshot *ring = &stack_ring(&sim)->snapshot;
	uint16_t slot = slot_of_key(view_text(key_of(counter)));

	for (uint32_t node = 0; node < NODES; node++) {
		uint32_t value = value_at(node, counter);

		if (!ring_owns(&ring->table, slot, ring_find_id(&ring->topology, sim_id(&sim, node))) ||
		    (value == 0 && ledger.may_be_emptied))
			continue;
		if (value < ledger.acknowledged[counter] || value > ledger.sent[counter])
			sim_fail(&sim, "%s is %u at n%u: %u increments were acknowledged, and %u sent",
			    key_of(counter), value, node + 1u, ledger.acknowledged[counter], ledger.sent[counter]);
		if (value < ledger.readable[counter])
			sim_fail(&sim, "%s went back from %u to %u", key_of(counter), ledger.readable[counter], value);
	}
}

/* --- scenarios -------------------------------------------------------------------------------------------------- */

static uint32_t
count_slots_with_one_in_sync(void)
{
	const struct ring_table *table = &stack_ring(&sim)->snapshot.table;
	uint32_t count = 0;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		count += __builtin_popcount(table->synced[slot]) < 2;
	return count;
}

static void
cut_two_links(bool is_cut)
{
	cut_both(0, 1, is_cut);
	cut_both(0, 3, is_cut);
}

/*
 * n1 cannot reach two nodes. The cluster must remove n1 from the in-sync sets, not the other two, so that writes
 * continue and a restart of n1 loses nothing.
 */
static void
two_links_then_restart(void)
{
	uint32_t single;

	cut_two_links(true);
	write_ms(4000);
	single = count_slots_with_one_in_sync();
	kill_node(0);
	cut_two_links(false);
	restart(0);
	write_ms(2000);
	if (single > 0)
		sim_fail(&sim, "two cut links left %u slots with one node in sync", single);
}

/* The same cuts, but no node crashes: n1 is isolated until its slots have moved. */
static void
two_links_then_isolated(void)
{
	cut_two_links(true);
	write_ms(300 + prng_below(&sim.prng, 1500));
	cut_from_all(0, true);
	write_ms(sim.nodes[0].config.dead_delay_ns / NS_PER_MS + 2000);
	cut_from_all(0, false);
}

/* n2 and n3 stall, together or one after the other, so that some slots have one node in sync. */
static void
stall_two(void)
{
	sim_pause(&sim, 1);
	write_ms(prng_below(&sim.prng, 2) * 500);
	sim_pause(&sim, 2);
	write_ms(1100);
	if (count_slots_with_one_in_sync() == 0)
		sim_fail(&sim, "every slot still has two in-sync nodes although two nodes are stalled");
}

static void
resume_two(void)
{
	sim_resume(&sim, 1);
	sim_resume(&sim, 2);
}

/* Only the stalled nodes still have the keys. */
static void
two_stalls_then_restart(void)
{
	stall_two();
	kill_node(0);
	resume_two();
	write_ms(prng_below(&sim.prng, 600));
	restart(0);
	write_ms(2000);
}

/* The leader dies while the stalled nodes are returning to the in-sync set. */
static void
restart_during_return(void)
{
	stall_two();
	resume_two();
	write_ms(prng_below(&sim.prng, 900));
	kill_node(0);
	restart(0);
	write_ms(2000);
}

/*
 * No node dies, so a value that clients can read must stay, even if its write was not acknowledged. The clients stop
 * writing, so that no later write hides a difference between the owners.
 */
static void
two_stalls_then_return(void)
{
	const struct ring_snapshot *ring;

	cut_both(1, 2, true);
	write_ms(100); /* n3 sends writes that n2 does not get */
	sim_pause(&sim, 1);
	sim_pause(&sim, 2);
	cut_both(1, 2, false);
	write_ms(100);
	pass_ms(700, false);
	ring = &stack_ring(&sim)->snapshot;
	for (uint32_t counter = 0; counter < COUNTERS; counter++) {
		uint16_t leader = ring_executor(&ring->table, slot_of_key(view_text(key_of(counter))));

		ledger.readable[counter] = value_at(sim_find(&sim, ring->topology.members[leader].id), counter);
	}
	sim_resume(&sim, 1);
	pass_ms(1000, false);
	sim_resume(&sim, 2);
}

/* Writes of level `one` continue on a single node. They may be lost with it, but older values must not return. */
static void
level_one_then_restart(void)
{
	for (uint32_t node = 0; node < NODES; node++)
		node_logic_set_write_level(&stack_process(&sim, node)->logic, LEVEL_ONE);
	ledger.may_be_emptied = true;
	stall_two();
	write_ms(500);
	pass_ms(200, false);
	kill_node(0);
	resume_two();
	restart(0);
}

/* A leader of an older release may report a replica as resynced for slots that it never sent. */
static void
false_claim(void)
{
	struct cluster_report claim = { .id = sim_id(&sim, 2), .boot = sim.nodes[2].config.boot,
		.claim = CLUSTER_RESYNCED };

	stack_expect_damage(&sim);
	cut_both(0, 2, true); /* so n1 removes n3 from its slots, and cannot resynchronize it */
	write_ms(1500);
	claim.epoch = cluster_topology(&sim.nodes[0].cluster)->epoch;
	cluster_report(&sim.nodes[0].cluster, sim_now(&sim, 0), &claim, 1);
	write_ms(100);
	kill_node(0);
	write_ms(1000);
	cut_both(0, 2, false);
	restart(0);
}

/* n5 has resynchronized n3. It stalls, and wakes up to a table in which it also leads the slots of n4. */
static void
three_stalls(void)
{
	uint64_t begin_ms = 130 + prng_below(&sim.prng, 40), length_ms = 120 + prng_below(&sim.prng, 30);

	sim_pause(&sim, 2);
	write_ms(500);
	sim_pause(&sim, 3);
	sim_resume(&sim, 2);
	write_ms(begin_ms);
	sim_pause(&sim, 4);
	write_ms(length_ms);
	sim_resume(&sim, 4);
	write_ms(700 - begin_ms - length_ms);
	sim_resume(&sim, 3);
	write_ms(1000);
}

static bool
run_scenario(void (*scenario)(void), uint64_t seed, uint32_t mutation)
{
	struct cluster_config config;

	swarm_config(&config);
	config.mutation = mutation;
	config.copies = true;
	config.replication = 3;
	config.link_bytes = 4 << 20;
	sim_open(&sim, seed, NODES, &config);
	stack_open_clients(&sim);
	stack_quiet(&sim);
	ledger = (struct ledger){ 0 };
	for (uint32_t node = 0; node < NODES; node++)
		sim_start(&sim, node);
	run_ms(3000);
	write_ms(500);
	scenario();
	pass_ms(2000, false);
	for (uint32_t i = 0; i < WRITERS; i++)
		if (ledger.writers[i].connected && stack_pipe(&sim, &ledger.writers[i].socket))
			stack_pipe(&sim, &ledger.writers[i].socket)->dead = true;
	if (!sim.failure[0] && checker_agreement_ms(&sim, 20000) >= 20000)
		sim_fail(&sim, "no agreement after healing: %s", checker_disagreement(&sim));
	for (int i = 0; i < 100 && !sim.failure[0] && equal_missing(&stack_ring(&sim)->snapshot.table) > 0; i++)
		run_ms(100);
	run_ms(100); /* all nodes have the last table then */
	for (uint32_t counter = 0; counter < COUNTERS && !sim.failure[0]; counter++)
		check_counter(counter);
	if (!sim.failure[0])
		stack_verify(&sim); /* last, because it makes a node evict its keys */
	return !sim.failure[0];
}

bool
in_sync_run(uint64_t seed, uint32_t mutation, char *failure, size_t size)
{
	static const struct { const char *name; void (*run)(void); } all[] = {
		{ "two stalls then restart", two_stalls_then_restart },
		{ "two stalls then return", two_stalls_then_return },
		{ "restart during return", restart_during_return },
		{ "level one then restart", level_one_then_restart },
		{ "two links then restart", two_links_then_restart },
		{ "two links then isolated", two_links_then_isolated },
		{ "three stalls", three_stalls },
		{ "false claim", false_claim },
	};
	const char *only = getenv("SCENARIO"); /* a name from the list */
	bool good = true;

	for (size_t i = 0; i < sizeof all / sizeof all[0] && good; i++) {
		if (only && strcmp(only, all[i].name) != 0)
			continue;
		good = run_scenario(all[i].run, seed, mutation);
		snprintf(failure, size, "%s: %s", all[i].name, sim.failure);
		sim_close(&sim);
	}
	return good;
}
