/*
 * Drills for writes that random clients rarely send at the critical moment: writes to evicted keys, flushes, and writes
 *   to a slot that is being cleared. Each drill has a cluster without other clients and checks the answers itself.
 */
#include "base/check.h"
#include "tests/sim/client.h"
#include "tests/sim/nodes/damage.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/scene.h"
#include "tests/sim/stack.h"

enum { NODES = 5, TEXT_SIZE = 64 << 10, ANSWER_MS = 100, FAILOVER_MS = 1000, RESYNC_MS = 3000 };

static void
open_cluster_with(uint64_t seed, uint32_t mutation, uint8_t replication, uint16_t running, bool declines_runs)
{
	struct cluster_config config;

	swarm_config(&config);
	config.mutation = mutation;
	config.copies = true;
	config.replication = replication;
	config.declines_runs = declines_runs;
	config.link_bytes = 4 << 20;
	sim_open(&sim, seed, NODES, &config);
	stack_open_clients(&sim);
	stack_quiet(&sim);
	for (uint16_t node = 0; node < running; node++)
		sim_start(&sim, node);
	run_ms(4000);
	if (!stack_ring(&sim))
		sim_fail(&sim, "the nodes did not form a cluster");
}

static void
open_cluster(uint64_t seed, uint32_t mutation, uint8_t replication, uint16_t running)
{
	open_cluster_with(seed, mutation, replication, running, false);
}

/* Returns the node with this rank among the owners of a key. Rank 0 is the leader. */
static uint16_t
owner_of(const char *key, unsigned rank)
{
	const struct ring_snapshot *ring = &stack_ring(&sim)->snapshot;

	return sim_find(&sim, ring->topology.members[ring_owner(&ring->table, slot_of_key(view_text(key)), rank)].id);
}

/* Returns a node that does not own the key. Assumes three copies and five nodes. */
static uint16_t
non_owner_of(const char *key)
{
	uint16_t node = 0;

	while (node == owner_of(key, 0) || node == owner_of(key, 1) || node == owner_of(key, 2))
		node++;
	return node;
}

static struct client_socket
send_text(uint16_t node, uint8_t service, const char *text)
{
	uint32_t len = (uint32_t)strlen(text);
	struct client_socket socket;

	CHECK(stack_connect(&sim, node, service, (uint16_t)(1 + prng_below(&sim.prng, 60000)), &socket));
	CHECK(pipe_write(stack_pipe(&sim, &socket), (const uint8_t *)text, len) == len);
	sim_command(&sim, node, CLUSTER_TICK);
	return socket;
}

/* Returns all answers that arrive within `ms`, then disconnects. The text is valid until the next call. */
static const char *
read_answers(struct client_socket socket, uint64_t ms)
{
	static char text[TEXT_SIZE];
	struct pipe *pipe;

	run_ms(ms);
	pipe = stack_pipe(&sim, &socket);
	CHECK(pipe);
	text[pipe_read(stack_pipes(&sim, &socket), pipe, (uint8_t *)text, sizeof text - 1)] = 0;
	pipe->dead = true;
	return text;
}

static void
expect(uint16_t node, uint8_t service, const char *command, const char *answer)
{
	const char *got = sim.failure[0] ? answer : read_answers(send_text(node, service, command), ANSWER_MS);

	if (strcmp(got, answer) != 0)
		sim_fail(&sim, "n%u answered \"%.*s\" with the unexpected reply \"%.40s\"", node + 1u,
		    (int)strcspn(command, "\r"), command, got);
}

/* Sends the command for the keys k<first>, k<first + step>, ... below k<count>. */
static struct client_socket
send_for_keys(uint16_t node, const char *command, const char *value, uint32_t first, uint32_t count, uint32_t step)
{
	static char text[TEXT_SIZE];
	size_t len = 0;

	for (uint32_t i = first; i < count; i += step) {
		len += (size_t)snprintf(text + len, sizeof text - len, "%s k%u %s\r\n", command, i, value);
		CHECK(len < sizeof text);
	}
	return send_text(node, SERVICE_RESP, text);
}

static uint32_t
count_answers(struct client_socket socket, const char *answer)
{
	uint32_t count = 0;

	for (const char *at = read_answers(socket, 3ull * ANSWER_MS); (at = strstr(at, answer)) != NULL; at++)
		count++;
	return count;
}

static void
set_keys(uint16_t node, const char *value, uint32_t count)
{
	if (!sim.failure[0] && count_answers(send_for_keys(node, "SET", value, 0, count, 1), "+OK") != count)
		sim_fail(&sim, "n%u did not acknowledge all %u SETs", node + 1u, count);
}

/* `wanted` of the first `count` keys must have this value. */
static void
expect_keys(uint16_t node, const char *value, uint32_t count, uint32_t wanted, const char *when)
{
	uint32_t found = sim.failure[0] ? wanted : count_answers(send_for_keys(node, "GET", "", 0, count, 1), value);

	if (found != wanted)
		sim_fail(&sim, "%s, %u keys have the value \"%s\", expected %u keys", when, found, value, wanted);
}

/* --- evicted keys ---------------------------------------------------------------------------------- */

/* The leader has evicted keys that its replicas still have. Clients update or expire them, then the leader dies. */
static void
writes_to_evicted_keys(uint64_t seed, uint32_t mutation)
{
	uint16_t leader, other;
	struct process *process;

	open_cluster(seed, mutation, 3, NODES);
	if (sim.failure[0])
		return;
	leader = owner_of("{k}", 0);
	other = non_owner_of("{k}");
	process = stack_process(&sim, leader);
	expect(other, SERVICE_RESP, "MSET {k}1 1 {k}2 1 {k}3 1 {k}4 1 {k}5 1\r\n", "+OK\r\n");
	CHECK(damage_leader(&process->logic.replication, &process->workers, sim_now(&sim, leader),
	    slot_of_key(view_text("{k}"))));
	expect(other, SERVICE_RESP, "SET {k}1 2 XX\r\nEXPIRE {k}2 0\r\nPERSIST {k}3\r\n",
	    "$-1\r\n:0\r\n:0\r\n");
	expect(other, SERVICE_MEMCACHED_STREAM, "incr {k}4 1\r\ntouch {k}5 1\r\n", "NOT_FOUND\r\nNOT_FOUND\r\n");
	crash(leader);
	run_ms(FAILOVER_MS);
	expect(other, SERVICE_RESP, "EXISTS {k}1 {k}2 {k}3 {k}4 {k}5\r\n", ":0\r\n");
}

/* --- uncommitted writes ---------------------------------------------------------------------------- */

/* Only one replica gets the last write of a leader that dies. The next leader cannot reach it for a while. */
static void
write_at_a_replica_that_is_not_heard(uint64_t seed, uint32_t mutation)
{
	uint16_t leader, next, other;

	open_cluster(seed, mutation, 3, NODES);
	if (sim.failure[0])
		return;
	leader = owner_of("k", 0);
	next = owner_of("k", 1);
	other = owner_of("k", 2);
	expect(leader, SERVICE_RESP, "SET k v\r\n", "+OK\r\n");
	cut(leader, next, true);
	read_answers(send_text(leader, SERVICE_RESP, "SET k w\r\n"), 20);
	crash(leader);
	cut(other, next, true);
	for (uint32_t ms = 0; ms < 2 * FAILOVER_MS && !sim.failure[0]; ms++) {
		const struct item *ours = stack_copy(&sim, next, "k"), *theirs = stack_copy(&sim, other, "k");
		bool answers =
		    slot_set_has(&stack_process(&sim, next)->logic.replication.own, slot_of_key(view_text("k")));

		if (answers && ours && theirs && ours->version != theirs->version)
			sim_fail(&sim, "n%u finished a takeover although n%u has a different value", next + 1u,
			    other + 1u);
		cut(other, next, ms < FAILOVER_MS / 3);
		run_ms(1);
	}
	expect(next, SERVICE_RESP, "GET k\r\n", "$1\r\nv\r\n");
}

/* The leader commits a transaction and dies, and its reply is lost. */
static void
replies_of_transactions_are_lost(uint64_t seed, uint32_t mutation)
{
	struct client_socket delegated;
	uint16_t leader, other;
	const char *reply;

	open_cluster(seed, mutation, 3, NODES);
	if (sim.failure[0])
		return;
	leader = owner_of("k", 0);
	other = non_owner_of("k");
	expect(other, SERVICE_RESP, "SET k old\r\n", "+OK\r\n");
	cut(leader, other, true);
	delegated = send_text(other, SERVICE_RESP, "MULTI\nGET k\nSET k mine\nCLIENT GETNAME\nGET k\nEXEC\n");
	run_ms(20);
	expect(leader, SERVICE_RESP, "GETSET k theirs\n", "$4\r\nmine\r\n");
	crash(leader);
	reply = read_answers(delegated, 2ull * FAILOVER_MS);
	if (!strstr(reply, "*4\r\n$3\r\nold\r\n+OK\r\n$-1\r\n$4\r\nmine\r\n"))
		sim_fail(&sim, "the retry of a transaction was answered \"%.100s\"", reply);
	expect(other, SERVICE_RESP, "GET k\r\n", "$6\r\ntheirs\r\n");
}

/* --- flushes --------------------------------------------------------------------------------------- */

/* The leader of "k" executes a flush that reaches only one node, or NOBODY. */
static void
flush_behind_cut(uint16_t reached)
{
	expect(non_owner_of("k"), SERVICE_RESP, "SET k v\r\n", "+OK\r\n");
	for (uint32_t node = 0; node < NODES; node++)
		if (node != reached && node != owner_of("k", 0))
			cut(owner_of("k", 0), node, true);
	read_answers(send_text(non_owner_of("k"), SERVICE_RESP, "FLUSHALL\r\n"), 20);
}

/* The node that received the flush dies too, because it would otherwise retry the flush at the new leader. */
static void
fail_over_during_flush(void)
{
	uint16_t asked = non_owner_of("k"), leader = owner_of("k", 0);

	crash(asked);
	crash(leader);
	run_ms(FAILOVER_MS);
}

/* No replica gets the flush, and the leader dies. A key that a client has found missing must not return. */
static void
read_of_an_uncommitted_flush(uint64_t seed, uint32_t mutation)
{
	uint16_t replica;
	bool missing;

	open_cluster(seed, mutation, 3, NODES);
	if (sim.failure[0])
		return;
	replica = owner_of("k", 1);
	flush_behind_cut(NOBODY);
	missing = strcmp(read_answers(send_text(owner_of("k", 0), SERVICE_RESP, "GET k\r\n"), 20), "$-1\r\n") == 0;
	fail_over_during_flush();
	expect(replica, SERVICE_RESP, "GET k\r\n", missing ? "$-1\r\n" : "$1\r\nv\r\n");
}

/* One of two replicas gets the flush, and the leader dies. The seed decides whether that one leads next. */
static void
flush_at_one_replica(uint64_t seed, uint32_t mutation)
{
	uint16_t first, second;

	open_cluster(seed, mutation, 3, NODES);
	if (sim.failure[0])
		return;
	first = owner_of("k", 1);
	second = owner_of("k", 2);
	flush_behind_cut(seed % 2 ? first : second);
	fail_over_during_flush();
	if (!stack_copy(&sim, first, "k") != !stack_copy(&sim, second, "k"))
		sim_fail(&sim, "only one of n%u and n%u has flushed a key", first + 1u, second + 1u);
}

/*
 * A leader whose clock is ahead executes a flush that nobody gets, and falls out of sync. Its successor acknowledges a
 * write below that flush's version, and dies. The next takeover must not repeat the flush.
 */
static void
flush_of_a_leader_out_of_sync(uint64_t seed, uint32_t mutation)
{
	uint16_t leader, next, last, asked;

	open_cluster(seed, mutation, 3, NODES);
	if (sim.failure[0])
		return;
	leader = owner_of("k", 0);
	next = owner_of("k", 1);
	last = owner_of("k", 2);
	asked = non_owner_of("k");
	for (uint32_t node = 0; node < NODES; node++)
		if (node != leader)
			cut(leader, node, true);
	sim.nodes[leader].wall_offset_ms += 3600000;
	read_answers(send_text(leader, SERVICE_RESP, "SET {k}2 v\r\n"), 5); /* a flush follows the highest version */
	read_answers(send_text(asked, SERVICE_RESP, "FLUSHALL\r\n"), 20);
	crash(asked); /* or it would retry the flush */
	restart(asked);
	run_ms(FAILOVER_MS);
	expect(next, SERVICE_RESP, "SET k w\r\n", "+OK\r\n");
	cut_from_all(leader, false);
	cut_both(leader, next, true); /* a node keeps its uncommitted writes until all leaders have its report */
	run_ms(FAILOVER_MS / 2);
	crash(next);
	run_ms(RESYNC_MS);
	expect(last, SERVICE_RESP, "GET k\r\n", "$1\r\nw\r\n");
}

enum { FLUSH_KEYS = 100, FLUSH_DELAY_MS = 15000 };

/* DBSIZE and FLUSHALL arrive at some point during a failover. Both must wait for the new leaders. */
static void
count_and_flush_during_a_failover(uint64_t seed, uint32_t mutation)
{
	const char *answers;

	open_cluster(seed, mutation, 3, 3);
	set_keys(0, "old", FLUSH_KEYS);
	if (sim.failure[0])
		return;
	crash(2);
	run_ms(seed % 10 * 40);
	answers = read_answers(send_text(0, SERVICE_RESP, "DBSIZE\r\n"), 2ull * FAILOVER_MS);
	if (strcmp(answers, ":100\r\n") != 0)
		sim_fail(&sim, "DBSIZE returned \"%.60s\" during a failover", answers);
	restart(2);
	run_ms(RESYNC_MS);
	crash(1);
	run_ms(seed % 10 * 40);
	answers = read_answers(send_text(0, SERVICE_RESP, "FLUSHALL\r\n"), 2ull * FAILOVER_MS);
	if (strcmp(answers, "+OK\r\n") != 0)
		sim_fail(&sim, "FLUSHALL returned \"%.60s\" during a failover", answers);
	expect_keys(0, "old", FLUSH_KEYS, 0, "after a flush during a failover");
}

/* Returns the time at which the flush is due. memcached counts whole seconds, so it may run up to 1 s earlier. */
static uint64_t
begin_delayed_flush(void)
{
	uint64_t due_ns;

	set_keys(0, "old", FLUSH_KEYS);
	due_ns = sim.now_ns + FLUSH_DELAY_MS * NS_PER_MS;
	expect(0, SERVICE_MEMCACHED_STREAM, "flush_all 15\r\n", "OK\r\n");
	return due_ns;
}

/* Every node that got the command restarts, and one leader is down at the deadline. The flush must run exactly once. */
static void
delayed_flush_with_restarts(uint64_t seed, uint32_t mutation)
{
	uint64_t due_ns;

	open_cluster(seed, mutation, 3, 3);
	due_ns = begin_delayed_flush();
	for (uint16_t node = 0; node < 3; node++) {
		crash(node);
		restart(node);
		run_ms(RESYNC_MS);
	}
	expect_keys(0, "old", FLUSH_KEYS, FLUSH_KEYS, "before the deadline");
	sim_run(&sim, due_ns - (100 + seed % 10 * 100) * NS_PER_MS);
	crash(1);
	sim_run(&sim, due_ns + FAILOVER_MS * NS_PER_MS);
	expect_keys(0, "old", FLUSH_KEYS, 0, "after the deadline");
	set_keys(0, "new", FLUSH_KEYS);
	restart(1);
	run_ms(RESYNC_MS);
	crash(2);
	run_ms(FAILOVER_MS);
	expect_keys(0, "new", FLUSH_KEYS, FLUSH_KEYS, "after the next failover");
}

/* With one copy of each key, slots move to a node that never got the command. */
static void
delayed_flush_with_a_new_node(uint64_t seed, uint32_t mutation)
{
	uint64_t due_ns;

	open_cluster(seed, mutation, 1, 3);
	due_ns = begin_delayed_flush();
	restart(3);
	run_ms(2ull * RESYNC_MS);
	expect_keys(0, "old", FLUSH_KEYS, FLUSH_KEYS, "before the deadline");
	sim_run(&sim, due_ns + FAILOVER_MS * NS_PER_MS);
	expect_keys(0, "old", FLUSH_KEYS, 0, "after the deadline");
}

/* --- a slot that was being cleared ----------------------------------------------------------------- */

/* Stalls or resumes each node's last worker, unless it hosts the control core. The workers must be asleep. */
static void
stall_workers(uint16_t nodes, bool stalled)
{
	for (uint16_t node = 0; node < nodes; node++) {
		struct process *process = stack_process(&sim, node);

		if (process->config.worker_count == 1 && process->config.hosted)
			continue;
		process_thread(process, process->config.worker_count - 1)->stalled_until_ns =
		    stalled ? sim_now(&sim, node).mono_ns + 60 * NS_PER_SEC : 0;
		sim_command(&sim, node, CLUSTER_TICK);
	}
}

/*
 * With one copy of each key, slots return to nodes that still hold outdated items in them. The source dies before these
 * items are cleared, so the slots start empty. The outdated items must stay hidden, and the clearing must not remove
 * new items.
 */
static void
source_dies_while_slots_are_cleared(uint64_t seed, uint32_t mutation)
{
	enum { KEYS = 2000, STEP = 40, WRITERS = 18, SOURCE = 3 };
	struct client_socket writers[WRITERS];
	uint32_t stored = 0;

	open_cluster_with(seed, mutation, 1, SOURCE, true); /* the timing is for table version 1 */
	set_keys(0, "outdated", KEYS);
	restart(SOURCE);
	for (uint32_t ms = 0; ms < RESYNC_MS && !sim.failure[0] && !stack_ring(&sim)->copied; ms += 10)
		run_ms(10);
	run_ms(200); /* the source has its items, but no table says so yet */
	stall_workers(SOURCE, true); /* so that they do not finish clearing the slots that moved away */
	run_ms(RESYNC_MS);
	stall_workers(SOURCE, false);
	set_keys(0, "second", KEYS);
	if (sim.failure[0])
		return;
	stall_workers(SOURCE, true);
	sim_command(&sim, SOURCE, CLUSTER_DRAIN);
	run_ms(1500);
	crash(SOURCE);
	run_ms(2ull * RESYNC_MS);
	for (uint32_t i = 0; i < WRITERS; i++) /* one pass each, so that all writes are queued on resume */
		writers[i] = send_for_keys(i % SOURCE, "SET", "third", i, KEYS, STEP);
	run_ms(20);
	stall_workers(SOURCE, false);
	for (uint32_t i = 0; i < WRITERS; i++)
		stored += count_answers(writers[i], "+OK");
	if (stored != WRITERS * KEYS / STEP)
		sim_fail(&sim, "only %u writes succeeded after the source died", stored);
	expect_keys(0, "third", KEYS, stored, "after the source died");
	expect_keys(0, "outdated", KEYS, 0, "after the source died");
}

bool
drills_writes_run(uint64_t seed, uint32_t mutation, char *failure, size_t size)
{
	static void (*const drills[])(uint64_t, uint32_t) = {
		writes_to_evicted_keys, read_of_an_uncommitted_flush, flush_at_one_replica, delayed_flush_with_restarts,
		delayed_flush_with_a_new_node, source_dies_while_slots_are_cleared,
		write_at_a_replica_that_is_not_heard, count_and_flush_during_a_failover,
		replies_of_transactions_are_lost, flush_of_a_leader_out_of_sync,
	};

	return run_drills(drills, sizeof drills / sizeof *drills, seed, mutation, "writes", failure, size);
}
