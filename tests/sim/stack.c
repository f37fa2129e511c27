/* Operations through whole nodes: worker, store, forwarding and link. */
#include "tests/sim/stack.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <xxhash.h>

#include "base/check.h"
#include "base/counters.h"
#include "forward/forward.h"
#include "ring/slot.h"
#include "tests/sim/nodes/damage.h"
#include "tests/sim/checkers/emptied.h"
#include "tests/sim/checkers/equal.h"
#include "tests/sim/workloads/filler.h"
#include "tests/sim/workloads/history.h"
#include "tests/sim/workloads/load.h"
#include "tests/sim/nodes/process.h"

enum { STACK_OPS_MAX = 1 << 16 };
/* A mail has FORWARD_PATIENCE_NS; clocks and timers add a little. */
#define ANSWERED_NS (FORWARD_PATIENCE_NS + 200 * NS_PER_MS)

struct stack_node {
	struct process process;
	struct calls calls;
	struct slot_set late; /* slots that went away during a worker's round, which may have written there */
	uint64_t lease_ns;    /* as check_alone() has seen it */
	bool damaged;         /* comparing may find something */
};

/* What became of an operation. */
struct stack_op {
	uint16_t node;
	uint8_t op, status, answers, executed;
	bool abandoned; /* its node's life ended before the answer */
};

struct stack {
	struct stack_node *nodes[64];
	struct stack_op ops[STACK_OPS_MAX];
	uint32_t op_count;
	bool quiet;
	struct clients *clients; /* NULL: there are none, and no rivals either */
	struct rivals rivals;
	struct load *load; /* NULL: caches do not fill up */
	struct prng rounds; /* order of the workers' rounds, and their pauses */
	struct emptied emptied;
	struct storage *storages[64];
	uint64_t shard_bytes;
	bool accepts_connections;
	void (*on_table)(struct sim *sim, const struct authority *authority);
};

static struct now
now_of(const struct sim *sim, uint16_t node)
{
	return sim_now(sim, node);
}

/* --- lives ------------------------------------------------------------------------------- */

static void run_node(struct sim *sim, uint16_t node, const struct cluster_event *event);

static bool
step_cluster(struct sim *sim, uint16_t node, const struct cluster_event *event)
{
	return node_logic_event(&stack_process(sim, node)->logic, event);
}

static uint64_t
deadline_of(const struct sim *sim, uint16_t node)
{
	return process_deadline(stack_process(sim, node));
}

void
stack_open(struct sim *sim)
{
	static const struct sim_driver driver = { .run = run_node, .step = step_cluster, .deadline = deadline_of };

	sim->stack = calloc(1, sizeof *sim->stack);
	CHECK(sim->stack && sim->node_count <= 64);
	sim->driver = &driver;
	sim->stack->rounds.state = sim->seed ^ 0x807d5;
	sim_call(sim, sim->now_ns + NS_PER_MS);
}

void
stack_open_clients(struct sim *sim)
{
	stack_open(sim);
	sim->stack->clients = calloc(1, sizeof *sim->stack->clients);
	CHECK(sim->stack->clients);
	clients_open(sim, sim->stack->clients);
	rivals_open(sim, &sim->stack->rivals);
}

void
stack_open_load(struct sim *sim)
{
	stack_open(sim);
	sim->stack->load = load_create(sim);
}

uint64_t
stack_load_packets_per_s(const struct sim *sim)
{
	if (sim->stack && sim->stack->accepts_connections)
		return FILLER_PACKETS_PER_S;
	return sim->stack && sim->stack->load ? load_bytes_per_s_max(sim->stack->load) / UDP_PAYLOAD_MAX : 0;
}

struct process *
stack_process(const struct sim *sim, uint16_t node)
{
	return sim->stack->nodes[node] ? &sim->stack->nodes[node]->process : NULL;
}

bool
stack_has_clients(const struct sim *sim)
{
	return sim->stack && (sim->stack->clients || sim->stack->load);
}

struct clients *
stack_clients(const struct sim *sim)
{
	return sim->stack->clients;
}

struct rivals *
stack_rivals(const struct sim *sim)
{
	return &sim->stack->rivals;
}

struct calls *
stack_calls(const struct sim *sim, uint16_t node)
{
	return &sim->stack->nodes[node]->calls;
}

struct pipes *
stack_pipes(const struct sim *sim, const struct client_socket *socket)
{
	struct workers *workers = sim->stack->nodes[socket->node] ?
	    &sim->stack->nodes[socket->node]->process.workers : NULL;

	return workers ? &workers->at[XXH3_64bits(&socket->peer, sizeof socket->peer) % workers->count]->pipes : NULL;
}

struct pipe *
stack_pipe(const struct sim *sim, const struct client_socket *socket)
{
	struct pipes *pipes = stack_pipes(sim, socket);
	struct pipe *pipe = pipes ? &pipes->at[socket->id.index] : NULL;

	return pipe && pipe->open && pipe->id.generation == socket->id.generation ? pipe : NULL;
}

bool
stack_connect(const struct sim *sim, uint16_t node, uint8_t service, uint16_t port, struct client_socket *socket)
{
	const struct pipe *pipe;

	*socket = (struct client_socket){ .node = node, .peer.port = port };
	pipe = pipe_open(stack_pipes(sim, socket), service, sim_now(sim, node));
	if (pipe)
		socket->id = pipe->id;
	return pipe != NULL;
}

void
stack_close(struct sim *sim)
{
	if (!sim->stack)
		return;
	for (uint16_t i = 0; i < sim->node_count; i++)
		stack_stop(sim, i);
	if (sim->stack->clients)
		clients_close(sim->stack->clients);
	free(sim->stack->clients);
	load_destroy(sim->stack->load);
	free(sim->stack);
	sim->stack = NULL;
}

void
stack_quiet(struct sim *sim)
{
	sim->stack->quiet = true;
}

void
stack_accept_connections(struct sim *sim, uint64_t shard_bytes)
{
	sim->stack->shard_bytes = shard_bytes;
	sim->stack->accepts_connections = true;
}

void
stack_set_storage(struct sim *sim, uint16_t node, struct storage *storage)
{
	sim->stack->storages[node] = storage;
}

void
stack_watch_tables(struct sim *sim, void (*on_table)(struct sim *sim, const struct authority *authority))
{
	sim->stack->on_table = on_table;
}

static void answered(struct sim *sim, uint32_t node, struct call *call, const struct native_result *result);

static void
reply_came(void *sim, uint32_t node, const struct reply *reply)
{
	calls_reply(&((struct sim *)sim)->stack->nodes[node]->calls, reply);
}

static void
mail_came_home(void *sim, uint32_t node, struct mail *mail)
{
	calls_home(&((struct sim *)sim)->stack->nodes[node]->calls, mail);
}

static void published(struct process *process, const struct node_action *action);
static void fenced(struct process *process, const struct slot_set *slots);

void
stack_start(struct sim *sim, uint16_t node)
{
	struct stack_node *n = aligned_alloc(_Alignof(struct stack_node), sizeof *n);
	uint64_t lives = sim->nodes[node].lives, drawn = prng_first(sim->seed ^ (lives << 32 | node));
	struct process_config config = { .worker_count = (uint32_t)(1 + drawn % WORKERS_MAX), .hosted = drawn >> 32 & 1,
		.connections = stack_has_clients(sim) || sim->stack->accepts_connections,
		.shard_bytes = sim->stack->shard_bytes, .prng = &sim->stack->rounds, .on_reply = reply_came,
		.on_home = mail_came_home, .on_published = published, .on_fence = fenced,
		.storage = sim->stack->storages[node] };

	CHECK(n && !sim->stack->nodes[node]);
	memset(n, 0, sizeof *n);
	if (sim->stack->load)
		load_size_node(sim->stack->load, &config);
	process_start(&n->process, sim, node, &config);
	n->calls.sim = sim;
	n->calls.workers = &n->process.workers;
	n->calls.sequence = 1000000 * lives;
	n->calls.on_answer = answered;
	sim->stack->nodes[node] = n;
}

static void
key_of(uint32_t number, char key[16])
{
	snprintf(key, 16, "op-%u", number);
}

/* By its own table. */
static bool
owns(const struct stack_node *n, uint16_t slot)
{
	const struct serve_ring *ring = node_logic_table(&n->process.logic);

	return ring && ring->self != RING_NOBODY && ring_owner(&ring->snapshot.table, slot, 0) == ring->self;
}

/* How often this store says that a write was executed: each creates a key of its own as 1, and once more makes it 2. */
static uint64_t
executed_here(struct sim *sim, uint16_t node, uint32_t number)
{
	struct stack_node *n = sim->stack->nodes[node];
	struct now now = now_of(sim, node);
	const struct item *item;
	struct lookup lookup;
	uint64_t expired = 0;
	char key[16];

	key_of(number, key);
	lookup = (struct lookup){ .key = view_text(key),
		.digest = store_digest(n->process.workers.store, view_text(key)),
		.shard = slot_of_key(view_text(key)) % n->process.workers.count };
	store_find(n->process.workers.store, &now, &lookup, 1, &item, &expired);
	if (item && !owns(n, slot_of_key(view_text(key))) && !slot_set_has(&n->late, slot_of_key(view_text(key))))
		sim_fail(sim, "operation %u was executed by n%u, which does not own its slot", number, node + 1u);
	return item ? (uint64_t)(item_value(item).data[0] - '0') : 0;
}

static bool
is_among(uint32_t number, const struct slot_set *slots)
{
	char key[16];

	key_of(number, key);
	return slot_set_has(slots, slot_of_key(view_text(key)));
}

/* Counts what a life that ends has executed, or what was executed in mails that go or come and is forgotten with them. */
static void
executed_note(struct sim *sim, uint16_t node, const struct slot_set *slots)
{
	if (sim->nodes[node].config.copies)
		return; /* others have it, too */
	workers_commit(&sim->stack->nodes[node]->process.workers);
	for (uint32_t i = 0; i < sim->stack->op_count; i++)
		if (sim->stack->ops[i].op == OP_INCR && (!slots || is_among(i, slots))) {
			struct stack_op *op = &sim->stack->ops[i];

			op->executed = (uint8_t)(op->executed + executed_here(sim, node, i));
			if (op->executed > 1)
				sim_fail(sim, "operation %u was executed %u times", i, op->executed);
		}
}

void
stack_stop(struct sim *sim, uint16_t node)
{
	struct stack_node *n = sim->stack->nodes[node];

	if (!n)
		return;
	executed_note(sim, node, NULL);
	for (uint32_t i = 0; i < CALLS_MAX; i++)
		if (n->calls.at[i].out && !n->calls.at[i].asker)
			sim->stack->ops[n->calls.at[i].number].abandoned = true;
	if (sim->stack->clients) {
		clients_node_ends(sim, node);
		rivals_node_ends(sim, node);
		judge_blind(sim->stack->clients, node);
	}
	if (sim->stack->load)
		load_node_ends(sim->stack->load, node);
	process_stop(&n->process);
	free(n);
	sim->stack->nodes[node] = NULL;
}

/* --- operations --------------------------------------------------------------------------- */

/* Gives one operation on the key of operation `on` to a node; false: too many are out there. */
static bool
give(struct sim *sim, uint16_t node, enum op kind, uint32_t on)
{
	struct stack *stack = sim->stack;
	struct request request = { .op = (uint8_t)kind };
	struct call *call;
	char key[16];

	if (stack->op_count == STACK_OPS_MAX)
		return false;
	key_of(on, key);
	request.key = view_text(key);
	if (kind == OP_INCR) {
		request.flags = REQUEST_CREATE;
		request.delta = request.initial = 1;
	}
	/* Without a client id no memory of it keeps a repetition from being executed. */
	call = calls_send(&stack->nodes[node]->calls, now_of(sim, node), &request, stack->op_count % 2 ? 0 : 77 + node,
	    prng_next(&stack->rounds));
	if (!call)
		return false;
	call->number = stack->op_count++;
	stack->ops[call->number] = (struct stack_op){ .node = node, .op = (uint8_t)kind };
	return true;
}

static void
answered(struct sim *sim, uint32_t node, struct call *call, const struct native_result *result)
{
	struct stack_op *op = &sim->stack->ops[call->number];
	uint64_t now_ns = now_of(sim, (uint16_t)node).mono_ns, took = now_ns - call->begun_ns;

	if (call->asker) {
		rivals_answer(sim, call->asker, result);
		return;
	}
	op->answers++;
	op->status = result->status;
	if (took > ANSWERED_NS && now_ns > workers_progress_ns(&stack_process(sim, node)->workers) + ANSWERED_NS &&
	    sim->nodes[node].disturbed_ns + 2 * NS_PER_SEC < sim->now_ns && !stack_stood(sim, (uint16_t)node, took))
		sim_fail(sim, "operation %u was answered after %" PRIu64 " ms", call->number, (uint64_t)(took / NS_PER_MS));
	if (op->op == OP_INCR && result->status == OP_STATUS_OK && result->number != 1)
		sim_fail(sim, "operation %u was executed before: it counts to %" PRIu64, call->number, result->number);
	if (sim->verbose)
		printf("%10.3f n%u operation %u: %s\n", (double)sim->now_ns / 1e9, node + 1u, call->number,
		    op_status_name(result->status));
}

/* --- a node's rounds -------------------------------------------------------------------------- */

/* A node's slots that it may answer for now; NULL: none, or it needs no lease. */
static const struct slot_set *
answers_for(const struct sim *sim, uint16_t node)
{
	const struct stack_node *n = sim->stack->nodes[node];
	const struct serve_ring *ring = n ? node_logic_table(&n->process.logic) : NULL;

	return serve_ring_needs_lease(ring) && now_of(sim, node).mono_ns < atomic_load(&n->process.logic.published.lease_ns) ?
	    &ring->own : NULL;
}

uint16_t
stack_leader(const struct sim *sim, uint16_t slot)
{
	for (uint16_t i = 0; i < sim->node_count; i++) {
		const struct slot_set *own = answers_for(sim, i);

		if (own && slot_set_has(own, slot))
			return i;
	}
	return SIM_NOBODY;
}

/* Under leases no two nodes may answer for a slot. To be called when what answers_for() says of a node has grown. */
static void
check_alone(struct sim *sim, uint16_t node)
{
	const struct slot_set *own = answers_for(sim, node), *others;
	const uint32_t history = sim->nodes[node].cluster.authority.history.id;

	for (uint16_t i = 0; own && i < sim->node_count; i++)
		for (uint32_t word = 0; i != node && (others = answers_for(sim, i)) && word < SLOT_COUNT / 64; word++)
			if ((own->bits[word] & others->bits[word]) && (!sim->light ||
			    sim->nodes[i].cluster.authority.history.id == history)) {
				sim_fail(sim, "n%u and n%u both answer for slot %u", node + 1u, i + 1u,
				    word * 64 + (uint32_t)__builtin_ctzll(own->bits[word] & others->bits[word]));
				return;
			}
}

/* After every step of a core that has published something. */
static void
published(struct process *process, const struct node_action *action)
{
	struct sim *sim = process->sim;
	struct stack_node *n = sim->stack->nodes[process->node];
	const struct serve_ring *ring = node_logic_table(&process->logic);
	bool lapsed = n->lease_ns <= now_of(sim, process->node).mono_ns;

	n->lease_ns = atomic_load(&process->logic.published.lease_ns);
	if (action->new_table || lapsed)
		check_alone(sim, process->node);
	if (action->new_epoch) {
		const struct authority_table *decided = &sim->nodes[process->node].cluster.authority.committed;
		bool solid = sim->nodes[process->node].config.copies &&
		    emptied_update(&sim->stack->emptied, decided, &ring->snapshot.table) == 0 && ring->copied;

		if (sim->stack->clients && !solid)
			judge_view(sim->stack->clients, process->node, &ring->snapshot);
	}
}

/* Without copies, what is stored in slots that go or come is about to be dropped. */
static void
fenced(struct process *process, const struct slot_set *slots)
{
	struct stack_node *n = process->sim->stack->nodes[process->node];

	executed_note(process->sim, process->node, slots);
	for (uint32_t w = 0; w < process->workers.count; w++)
		for (uint32_t i = 0; process->workers.at[w]->step != WORKER_BEGIN && i < SLOT_COUNT / 64; i++)
			n->late.bits[i] |= slots->bits[i];
}

static void
run_node(struct sim *sim, uint16_t node, const struct cluster_event *event)
{
	struct stack_node *n = sim->stack->nodes[node];
	uint64_t differences;

	/* In half of the runs no worker pauses long enough to delay answers. */
	n->process.pause_ns = sim->stack->quiet ? 0 : sim->seed % 2 ? 1500 * NS_PER_MS : PAUSE_SHORT_NS;
	process_run(&n->process, event);
	if (sim->stack->clients) {
		clients_read(sim, node);
		rivals_read(sim, node);
	}
	if (sim->stack->load)
		load_read(sim->stack->load, node);
	differences = n->process.logic.replication.counters.differences;
	if (differences > 0 && !n->damaged)
		sim_fail(sim, "n%u found %" PRIu64 " keys of which a replica has something else", node + 1u,
		    differences);
	if (n->process.logic.replication.counters.slots_without_data > 0 && !n->damaged)
		sim_fail(sim, "n%u is in sync in slots whose data it does not have", node + 1u);
	if (sim->steps % 64 == 0)
		forward_check(&n->process.logic.forward);
}

bool
stack_stood(const struct sim *sim, uint16_t node, uint64_t ago_ns)
{
	return sim->stack->nodes[node]->process.long_stall_end_ns + ago_ns + NS_PER_SEC > now_of(sim, node).mono_ns;
}

void
stack_hold(struct sim *sim)
{
	emptied_hold(&sim->stack->emptied);
}

void
stack_action(struct sim *sim, uint16_t node, const struct cluster_action *action)
{
	const struct serve_ring *ring = node_logic_table(&stack_process(sim, node)->logic);
	bool gone = action->kind == CLUSTER_NEWS && (action->news == CLUSTER_RESTARTED ||
	    (action->news == CLUSTER_STATE && (action->state == PEER_DEAD || action->state == PEER_LEFT)));

	if (action->kind == CLUSTER_TOPOLOGY && sim->stack->on_table)
		sim->stack->on_table(sim, &sim->nodes[node].cluster.authority);
	if (gone && sim->stack->clients && !(ring && ring->copied)) /* keys that a dead node has alone are not found */
		judge_bump(sim->stack->clients);
}

static bool
ready(const struct sim *sim, uint16_t node)
{
	return sim->nodes[node].up && !sim->nodes[node].paused && !sim->nodes[node].cluster.left;
}

bool
stack_ready(const struct sim *sim, uint16_t node)
{
	return ready(sim, node);
}

uint64_t
stack_issue(struct sim *sim)
{
	uint16_t node = (uint16_t)prng_below(&sim->prng, sim->node_count);
	uint32_t count = sim->stack->op_count;
	bool reads = count > 0 && prng_below(&sim->prng, 3) == 0;

	if (sim->stack->quiet)
		return 0;
	if (sim->stack->load)
		return load_act(sim->stack->load);
	if (sim->stack->rivals.counts && !sim->stack->rivals.transactions) { /* nothing else, so that many seeds can be run */
		rivals_act(sim);
		return sim->now_ns + prng_below(&sim->prng, 40 * NS_PER_MS);
	}
	if (sim->stack->clients) {
		clients_act(sim);
		if (prng_below(&sim->stack->rivals.prng, 8) == 0)
			rivals_act(sim);
		if (sim->stack->clients->flushes || prng_below(&sim->stack->clients->prng, 4)) /* a flush takes what native operations count on */
			return sim->now_ns + prng_below(&sim->stack->clients->prng, 10 * NS_PER_MS);
	}
	if (ready(sim, node) && give(sim, node, reads ? OP_GET : OP_INCR,
	    reads ? (uint32_t)prng_below(&sim->prng, count) : count))
		sim_command(sim, node, CLUSTER_TICK);
	return sim->now_ns + prng_below(&sim->prng, 20 * NS_PER_MS);
}

/* --- in the end ---------------------------------------------------------------------------- */

const struct item *
stack_item(const struct sim *sim, uint16_t node, struct view key)
{
	const struct stack_node *n = sim->stack->nodes[node];
	struct lookup lookup = { .key = key, .digest = store_digest(n->process.workers.store, key),
		.shard = slot_of_key(key) % n->process.workers.count };
	struct now now = now_of(sim, node);
	const struct item *item;
	uint64_t expired = 0;

	store_find(n->process.workers.store, &now, &lookup, 1, &item, &expired);
	return item;
}

const struct item *
stack_copy(const struct sim *sim, uint16_t node, const char *key)
{
	const struct stack_node *n = sim->stack->nodes[node];

	return n && slot_set_has(&n->process.logic.replication.synced, slot_of_key(view_text(key))) ?
	    stack_item(sim, node, view_text(key)) : NULL;
}

uint64_t
stack_number(struct sim *sim, const char *name, bool *whole)
{
	uint64_t newest = 0;
	char number[24] = "";

	*whole = !slot_set_has(&sim->stack->emptied.slots, slot_of_key(view_text(name)));
	for (uint16_t i = 0; i < sim->node_count; i++) {
		const struct item *item = sim->stack->nodes[i] ? stack_item(sim, i, view_text(name)) : NULL;

		if (!item || item->version < newest)
			continue;
		newest = item->version;
		snprintf(number, sizeof number, "%.*s", (int)item->value_len, item_value(item).data);
	}
	return strtoull(number, NULL, 10);
}

/* For who reads along: what every node has of a key, and what it is there. */
void
stack_print_key(struct sim *sim, const char *name)
{
	struct view key = view_text(name);
	uint16_t slot = slot_of_key(key);

	for (uint16_t i = 0; i < sim->node_count; i++) {
		struct stack_node *n = sim->stack->nodes[i];
		const struct serve_ring *ring = n ? node_logic_table(&n->process.logic) : NULL;
		const struct item *item = ring ? stack_item(sim, i, key) : NULL;

		if (!ring)
			continue;
		printf("%10.3f n%u: %s slot %u epoch %u%s%s, owners", (double)sim->now_ns / 1e9, i + 1u, name, slot, ring->epoch,
		    slot_set_has(&ring->own, slot) ? " own" : "",
		    slot_set_has(&n->process.logic.replication.complete, slot) ? " whole" : "");
		for (unsigned k = 0; k < ring_places(&ring->snapshot.table, slot); k++)
			printf(" n%u%s", sim_find(sim, ring->snapshot.topology.members[ring_owner(&ring->snapshot.table, slot, k)].id) + 1u,
			    ring_is_synced(&ring->snapshot.table, slot, k) ? "*" : "");
		if (item)
			printf(": version %llx %.*s", (unsigned long long)item->version, (int)(item->value_len < 20 ? item->value_len : 20), item_value(item).data);
		printf("\n");
	}
}

/* The version of a key that all readers see at a node; 0: none. */
static uint64_t
version_at(const struct sim *sim, uint16_t node, struct view key)
{
	const struct item *item = stack_item(sim, node, key);

	return item ? item->version : 0;
}

const struct serve_ring *
stack_ring(const struct sim *sim)
{
	const struct serve_ring *newest = NULL;

	for (uint16_t i = 0; i < sim->node_count; i++) {
		const struct serve_ring *ring = sim->stack->nodes[i] ?
		    node_logic_table(&sim->stack->nodes[i]->process.logic) : NULL;

		if (ring && (!newest || ring->snapshot.topology.epoch > newest->snapshot.topology.epoch))
			newest = ring;
	}
	return newest;
}

bool
stack_is_complete(const struct sim *sim)
{
	const struct serve_ring *newest = stack_ring(sim);

	for (uint16_t i = 0; i < sim->node_count; i++) {
		const struct process *process = stack_process(sim, i);
		const struct serve_ring *ring = process ? node_logic_table(&process->logic) : NULL;

		if (!ring || ring->epoch != newest->epoch || !process->logic.replication.named)
			return false;
	}
	return newest->copied && equal_missing(&newest->snapshot.table) == 0;
}

bool
stack_is_everywhere(const struct sim *sim, struct view key, uint64_t version)
{
	const struct serve_ring *ring = stack_ring(sim);
	const struct ring_table *table = ring ? &ring->snapshot.table : NULL;
	uint16_t slot = slot_of_key(key);

	for (unsigned n = 0; table && table->copied && n < ring_places(table, slot); n++) {
		uint16_t owner = ring_is_synced(table, slot, n) ? sim_find(sim, ring->snapshot.topology.members[ring_owner(table, slot, n)].id) : sim->node_count;
		uint64_t there = owner < sim->node_count && sim->stack->nodes[owner] ? version_at(sim, owner, key) : 0;

		if (there != 0 && there < version && !(table->returning[slot] >> n & 1))
			return false;
	}
	return true;
}

/* How often the leader of a write's key has executed it; -1: nobody leads it, or all who had it are gone. */
static int
executed_by_leader(struct sim *sim, uint32_t number)
{
	char key[16];
	uint16_t slot;

	key_of(number, key);
	slot = slot_of_key(view_text(key));
	for (uint16_t i = 0; i < sim->node_count && !slot_set_has(&sim->stack->emptied.slots, slot); i++) {
		const struct serve_ring *ring = sim->stack->nodes[i] ?
		    node_logic_table(&sim->stack->nodes[i]->process.logic) : NULL;

		if (ring && ring->epoch == stack_ring(sim)->epoch && slot_set_has(&ring->own, slot)) /* a node that has left keeps its last table */
			return (int)executed_here(sim, i, number);
	}
	return -1;
}

/* With copies an acknowledged write is there, whoever died. */
static void
copied_check(struct sim *sim, uint32_t number)
{
	const struct stack_op *op = &sim->stack->ops[number];
	int executed = executed_by_leader(sim, number);

	if (executed > 1)
		sim_fail(sim, "operation %u was executed %d times", number, executed);
	if (!op->answers || executed < 0)
		return;
	if (op->status == OP_STATUS_OK && executed == 0)
		sim_fail(sim, "operation %u was acknowledged and is lost", number);
	if ((op->status == OP_STATUS_OWNER_DEAD || op->status == OP_STATUS_STALE_EPOCH || op_status_is_busy(op->status)) && executed)
		sim_fail(sim, "operation %u was answered %s and was executed", number, op_status_name(op->status));
}

/* What an answer says of a write must be so. */
static void
write_check(struct sim *sim, uint32_t number)
{
	const struct stack_op *op = &sim->stack->ops[number];
	uint64_t executed = op->executed;

	for (uint16_t i = 0; i < sim->node_count; i++)
		executed += sim->stack->nodes[i] ? executed_here(sim, i, number) : 0;
	if (executed > 1)
		sim_fail(sim, "operation %u was executed %" PRIu64 " times", number, executed);
	if (!op->answers)
		return;
	if (op->status == OP_STATUS_OK && executed == 0)
		sim_fail(sim, "operation %u was answered ok and is nowhere", number);
	if ((op->status == OP_STATUS_OWNER_DEAD || op->status == OP_STATUS_STALE_EPOCH || op_status_is_busy(op->status)) && executed)
		sim_fail(sim, "operation %u was answered %s and was executed", number, op_status_name(op->status));
}

/* Nobody who is away owns anything: where nodes only watch, the dead do. */
static bool
owners_here(const struct sim *sim, uint16_t node)
{
	const struct ring_topology *ring = cluster_topology(&sim->nodes[node].cluster);
	const struct ring_in_sync *marks = cluster_marks(&sim->nodes[node].cluster);

	for (uint16_t i = 0; i < ring->count; i++)
		if ((ring_state_owns(ring->members[i].state) || (marks && ring_is_keeper(marks, i))) && !ready(sim, sim_find(sim, ring->members[i].id)))
			return false;
	return true;
}

static void
read_check(struct sim *sim, uint16_t reader, uint32_t of)
{
	uint32_t number = sim->stack->op_count;

	if (!ready(sim, reader) || !give(sim, reader, OP_GET, of))
		return;
	sim_command(sim, reader, CLUSTER_TICK);
	sim_run(sim, sim->now_ns + 50 * NS_PER_MS);
	if (sim->stack->ops[number].status != OP_STATUS_OK || !sim->stack->ops[number].answers)
		sim_fail(sim, "n%u does not find what was written at n%u: %s", reader + 1u, sim->stack->ops[of].node + 1u,
		    sim->stack->ops[number].answers ? op_status_name(sim->stack->ops[number].status) : "no answer");
}

/* Every slot gets all its copies again, and they are equal. */
static void
copies_verify(struct sim *sim)
{
	const struct serve_ring *ring = NULL;
	uint64_t limit = sim->now_ns + 30 * NS_PER_SEC;

	do {
		sim_run(sim, sim->now_ns + 250 * NS_PER_MS);
		for (uint16_t i = 0; i < sim->node_count; i++)
			if (ready(sim, i) && owners_here(sim, i))
				ring = node_logic_table(&sim->stack->nodes[i]->process.logic);
		if (!ring || !ring->snapshot.table.copied)
			return;
	} while (equal_missing(&ring->snapshot.table) > 0 && sim->now_ns < limit && !sim->failure[0]);
	if (equal_missing(&ring->snapshot.table) > 0)
		sim_fail(sim, "30 s after everything healed %u slots miss copies", equal_missing(&ring->snapshot.table));
	if (sim->stack->load)
		return; /* owners evict different keys; load_verify() compares what they have */
	for (uint16_t i = 0; i < sim->node_count; i++)
		if (sim->stack->nodes[i])
			equal_record(sim, i, &sim->stack->nodes[i]->process.workers,
			    !sim->stack->clients || !sim->stack->clients->flushes);
	equal_check(sim, &ring->snapshot);
}

/* The node that leads a key evicts all that it has: read repair finds the key at the replicas. */
static void
evictions_check(struct sim *sim, uint32_t number)
{
	char name[16];
	uint16_t slot = slot_of_key(view_of((const uint8_t *)name, (uint32_t)snprintf(name, sizeof name, "op-%u", number)));

	for (uint16_t i = 0; i < sim->node_count && !sim->failure[0]; i++) {
		struct stack_node *n = sim->stack->nodes[i];

		if (!ready(sim, i) || n->process.logic.config.replica_reads ||
		    !damage_leader(&n->process.logic.replication, &n->process.workers, now_of(sim, i), slot))
			continue;
		for (uint16_t reader = 0; reader < sim->node_count && !sim->failure[0]; reader++)
			read_check(sim, reader, number);
	}
}

void
stack_expect_damage(struct sim *sim)
{
	for (uint16_t i = 0; i < sim->node_count; i++)
		if (sim->stack->nodes[i])
			sim->stack->nodes[i]->damaged = true;
}

uint32_t
stack_damage(struct sim *sim, uint16_t node)
{
	struct stack_node *n = sim->stack->nodes[node];

	stack_expect_damage(sim);
	return damage_replica(&n->process.logic.replication, &n->process.workers, sim_now(sim, node));
}

void
stack_verify(struct sim *sim)
{
	stack_quiet(sim);
	sim_run(sim, sim->now_ns + 2 * NS_PER_SEC);
	if (sim->stack->clients) {
		rivals_close(sim);
		clients_drain(sim);
	}
	for (uint16_t i = 0; sim->verbose && i < sim->node_count; i++)
		if (sim->stack->nodes[i])
			workers_print(&sim->stack->nodes[i]->process.workers);
	for (uint32_t i = 0; i < sim->stack->op_count && !sim->failure[0]; i++) {
		const struct stack_op *op = &sim->stack->ops[i];

		if (!op->answers && !op->abandoned && ready(sim, op->node))
			sim_fail(sim, "operation %u, given to n%u, was never answered", i, op->node + 1u);
		if (op->op == OP_INCR)
			(sim->nodes[0].config.copies ? copied_check : write_check)(sim, i);
	}
	if (sim->nodes[0].config.copies && !sim->failure[0])
		copies_verify(sim);
	if (sim->stack->load) {
		load_verify(sim->stack->load);
		return;
	}
	for (uint16_t writer = 0; writer < sim->node_count && !sim->failure[0]; writer++) {
		uint32_t number = sim->stack->op_count;

		if (!ready(sim, writer) || !owners_here(sim, writer) || !give(sim, writer, OP_INCR, number))
			continue;
		sim_command(sim, writer, CLUSTER_TICK);
		sim_run(sim, sim->now_ns + 50 * NS_PER_MS);
		if (stack_ring(sim)->lacks_nodes) {
			if (sim->stack->ops[number].status != OP_STATUS_NO_QUORUM)
				sim_fail(sim, "n%u takes a write, although too few nodes are left for its copies", writer + 1u);
			continue;
		}
		if (!sim->stack->ops[number].answers || sim->stack->ops[number].status != OP_STATUS_OK)
			sim_fail(sim, "a write at n%u in a healthy cluster: %s", writer + 1u, sim->stack->ops[number].answers ?
			    op_status_name(sim->stack->ops[number].status) : "no answer");
		for (uint16_t reader = 0; reader < sim->node_count && !sim->failure[0]; reader++)
			read_check(sim, reader, number);
		if (writer == 0 && sim->nodes[0].config.copies && sim->nodes[0].config.replication > 1 && !sim->failure[0])
			evictions_check(sim, number);
	}
}
