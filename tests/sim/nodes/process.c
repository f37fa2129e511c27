#include "tests/sim/nodes/process.h"

#include <stdio.h>

#include "base/check.h"
#include "proto/work.h"
#include "tests/sim/workloads/calls.h"
#include "tests/sim/nodes/storage.h"

enum {
	STAGED_MAX = 4096, STEP_KEYS_MAX = 8192,
	SMALL_ITEMS_MAX = 1024, SMALL_TABLES_BYTES = 1 << 20, BALLAST_LEN = 8000, /* for shards that must fill up */
	PACKETS_MAX = 128, /* in one round of the core */
	STORAGE_THREAD = WORKERS_MAX + 1, /* stands for the threads that write the disk; they never stall */
	ROUNDS_MAX = 256,  /* rounds that a busy thread may run before simulated time must advance */
};

/* While the process runs, each worker gets a round at least this often, for its shard's background work. */
#define IDLE_ROUND_NS (5 * NS_PER_MS)

static struct process *running;
static uint32_t keyspace_events, inline_max, page_size, attempt_work;
static uint64_t store_bytes;
static enum replica_reads_choice replica_reads;
static uint32_t protected_keys_max[SIM_NODES_MAX];
static struct process_shards given_shards[SIM_NODES_MAX];

// NOLINTBEGIN(bugprone-reserved-identifier): the linker's names (scripts/sim.mk)
void __real_store_fence(struct store *store, const struct slot_set *slots);
void __wrap_store_fence(struct store *store, const struct slot_set *slots);

void
__wrap_store_fence(struct store *store, const struct slot_set *slots)
{
	running->config.on_fence(running, slots);
	__real_store_fence(store, slots);
}
// NOLINTEND(bugprone-reserved-identifier)

/* --- start and stop ---------------------------------------------------------------------------------------- */

/* A store rejects a memory budget that is small relative to its tables, so unpublished items use up the excess. */
static void
limit_room(struct shard *shard, struct now now, uint64_t bytes)
{
	struct item *ballast;

	while (shard_room(shard) > bytes + BALLAST_LEN)
		CHECK(shard_take(shard, &now, view_text("ballast"), BALLAST_LEN, &ballast) == STORE_OK);
}

static struct store *
create_store(const struct process *process, bool copies)
{
	const struct process_config *config = &process->config;
	const struct process_shards *given = &given_shards[process->node];
	struct store_config items = { .shard_count = config->worker_count, .memory_bytes = 16ull << 20,
		.items_max = 16384, .expected_item_size = 64, .node = process->node, .secret = "secret of stores",
		.staged_max = copies ? STAGED_MAX : serving_staged_max(), .step_keys_max = STEP_KEYS_MAX,
		.step_slice = 4u << prng_first(~process->sim->seed) % 6 };
	struct error error;
	struct store *store;

	if (store_bytes > 0) {
		items.memory_bytes = store_bytes;
		items.items_max *= 4;
	}
	if (config->shard_bytes > 0) {
		items.memory_bytes = config->worker_count * (config->shard_bytes + SMALL_TABLES_BYTES);
		items.items_max = config->worker_count * (uint64_t)SMALL_ITEMS_MAX;
		items.staged_max = SMALL_ITEMS_MAX;
	}
	if (protected_keys_max[process->node] > 0) {
		items.eviction = EVICTION_NONE;
		items.items_max = config->worker_count * (uint64_t)protected_keys_max[process->node];
	}
	if (given->count > 0) {
		items.memory_bytes = (uint64_t)given->count * given->bytes;
		items.items_max = (uint64_t)given->count * given->items_max;
		items.grows = given->items_max == 0;
		items.eviction = given->eviction;
		items.overhead_max = given->overhead_max;
	}
	items.one_writer = mapping_has_one_slot();
	store = store_create(&items, &error);
	CHECK(store);
	for (uint32_t i = 0; config->shard_bytes > 0 && i < store_writer_count(store); i++)
		limit_room(store_shard(store, i), sim_now(process->sim, process->node), config->shard_bytes);
	return store;
}

void
process_start(struct process *process, struct sim *sim, uint16_t node, const struct process_config *config)
{
	struct cluster *cluster = &sim->nodes[node].cluster;
	const bool reads_at_replicas = cluster->config.copies && (replica_reads == REPLICA_READS_BY_SEED ?
	    prng_first(sim->seed ^ 0x7264) % 2 != 0 : replica_reads == REPLICA_READS_ALWAYS);
	struct node_logic_config logic = { .cluster = cluster, .actions = &sim->actions, .counters = &process->counters,
		.hosted = config->hosted, .changes_bytes = 16 << 20, .backlog_bytes = 1 << 16,
		.replica_reads = reads_at_replicas,
		/* Otherwise it has one copy with any factor. */
		.write_level = cluster->config.copies ? LEVEL_DEFAULT : LEVEL_ONE };
	struct serve_config serve = { .native_port = NATIVE_PORT, .boot = (uint16_t)cluster->config.boot,
		.start_wall_ms = sim_now(sim, node).wall_ms, .cookie_secret = "cookie's secret", .version = "simulated",
		.mutation = cluster->config.mutation, .read_repair = cluster->config.copies && !reads_at_replicas,
		.keyspace_events = keyspace_events, .page_size = page_size,
		.connections_max = config->connections ? PIPES_MAX : 0,
		.protocols = { [SERVICE_RESP] = &resp_stream_protocol,
			[SERVICE_MEMCACHED_STREAM] = &memcached_stream_protocol } };

	if (cluster->config.clients.has_sentinel) {
		serve.sentinel_name = "mymaster";
		serve.resp_port = cluster->config.clients.resp_port;
		serve.resp_cluster_port = cluster->config.clients.resp_cluster_port;
	}
	process->steps = (struct step_board){ 0 };
	serve.steps = &process->steps;
	serve.attempt_work = attempt_work;
	if (attempt_work == 0 && prng_first(sim->seed) % 4 == 0) /* whatever needs its turn becomes a long step */
		serve.attempt_work = WORK_LIGHT / 2;
	process->config = *config;
	if (given_shards[node].count > 0)
		process->config.worker_count = given_shards[node].count;
	config = &process->config;
	process->sim = sim;
	process->node = node;
	cluster->config.workers = (uint8_t)config->worker_count;
	logic.store = create_store(process, cluster->config.copies);
	logic.relays = serve.relays = config->connections ? relays_create(config->worker_count, PIPES_MAX) : NULL;
	if (logic.relays && inline_max != 0)
		logic.relays->broker->inline_max = inline_max;
	if (config->storage)
		storage_connect(config->storage, &logic);
	CHECK((logic.relays || !config->connections) && node_logic_init(&process->logic, &logic));
	process->logic.linked = true;
	node_logic_connect(&process->logic, 0, &serve);
	process->workers = (struct workers){ .store = logic.store, .count = config->worker_count, .prng = config->prng,
		.guest = config->hosted ? &process->logic : NULL, .context = sim, .node = node,
		.on_reply = config->on_reply, .on_home = config->on_home };
	workers_start(&process->workers, &serve);
	for (uint32_t i = 0; i < process_thread_count(process); i++)
		process_thread(process, i)->skew_ns = prng_below(config->prng, THREAD_SKEW_NS);
	if (!config->storage)
		return;
	running = process;
	grace_enter(&process->workers.grace);
	storage_load(config->storage, &process->workers, &process->logic.replication, sim_now(sim, node));
	grace_enter(NULL);
}

void
process_set_keyspace_events(uint32_t flags)
{
	keyspace_events = flags;
}

void
process_set_inline_max(uint32_t len)
{
	inline_max = len;
}

void
process_set_page_size(uint32_t bytes)
{
	page_size = bytes;
}

void
process_set_attempt_work(uint32_t work)
{
	attempt_work = work;
}

void
process_set_replica_reads(enum replica_reads_choice choice)
{
	replica_reads = choice;
}

void
process_set_store_bytes(uint64_t bytes)
{
	store_bytes = bytes;
}

void
process_protect_keys(uint16_t node, uint32_t keys_max)
{
	protected_keys_max[node] = keys_max;
}

void
process_set_shards(uint16_t node, struct process_shards shards)
{
	given_shards[node] = shards;
}

void
process_save(struct process *process)
{
	running = process;
	storage_save(process->config.storage, &process->workers, &process->logic.replication,
	    sim_now(process->sim, process->node));
}

void
process_stop(struct process *process)
{
	workers_stop(&process->workers);
	node_logic_deinit(&process->logic);
	if (process->config.storage)
		storage_close(process->config.storage);
	relays_destroy(process->logic.config.relays);
	store_destroy(process->workers.store);
}

uint32_t
process_thread_count(const struct process *process)
{
	return process->workers.count + !process->config.hosted;
}

struct thread *
process_thread(struct process *process, uint32_t index)
{
	return index < process->workers.count ? &process->workers.at[index]->thread : &process->core;
}

static bool
runs_core(const struct process *process, uint32_t index)
{
	return index == (process->config.hosted ? 0 : process->workers.count);
}

/* --- the core ---------------------------------------------------------------------------------------------- */

static void
read_commands(struct process *process)
{
	for (uint32_t i = 0; i < process->command_count; i++)
		if (node_logic_event(&process->logic, &process->commands[i]))
			sim_stepped(process->sim, process->node);
	process->command_count = 0;
}

static void
execute_action(struct process *process, const struct node_action *action, struct now now)
{
	struct workers *workers = &process->workers;

	switch (action->kind) {
	case NODE_READ_PACKETS:
		for (uint32_t i = 0; i < PACKETS_MAX && sim_receive(process->sim, process->node); i++)
			;
		break;
	case NODE_READ_COMMANDS:
		read_commands(process);
		break;
	case NODE_READ_MAIL:
		for (uint32_t i = 0; i < workers->core.count; i++)
			node_logic_take(&process->logic, process->logic.now, workers->core.mails[i]);
		workers->core.count = 0;
		break;
	case NODE_STEPPED:
		sim_stepped(process->sim, process->node);
		break;
	case NODE_SEND_MAIL:
		for (uint32_t i = 0; i < action->count; i++)
			workers_send(workers, action->mails[i], action->to);
		break;
	case NODE_RUN_MAIL:
		workers_host(workers, action, now);
		break;
	case NODE_PUBLISHED:
		for (uint32_t i = 0; i < workers->count; i++)
			workers->at[i]->woken |= action->wake >> i & 1;
		break;
	case NODE_SAVE_VOTES:
		storage_save_votes(process->config.storage, now);
		break;
	case NODE_WAKE_LOG:
		workers->log_woken = true;
		break;
	case NODE_NOTHING:
	case NODE_SILENT:
	case NODE_FLUSH_PACKETS:
		break;
	}
}

static void
begin_core_round(struct process *process, struct now now)
{
	process->core_in_round = true;
	process->workers.core_woken = false;
	node_logic_begin(&process->logic, now);
}

static void
step_core(struct process *process, const struct thread *thread, struct now now)
{
	struct node_logic *logic = &process->logic;
	uint64_t lease_ns = atomic_load(&logic->published.lease_ns), due_ns;
	struct node_action action;

	if (node_logic_next(logic, &action)) {
		execute_action(process, &action, now);
		if (action.new_table || atomic_load(&logic->published.lease_ns) != lease_ns)
			process->config.on_published(process, &action);
		return;
	}
	process->core_in_round = false;
	if (atomic_load(&logic->published.condition) != NODE_SERVING)
		process->detached_ns = process->sim->now_ns;
	process->sim->nodes[process->node].cluster.left |= logic->over; /* the daemon ends */
	due_ns = logic->busy ? 0 : node_logic_deadline(logic, logic->now);
	process->core_due_ns = due_ns > thread->skew_ns ? due_ns - thread->skew_ns : 0;
}

static uint64_t
core_ready_ns(const struct process *process)
{
	bool called = process->core_in_round || process->workers.core_woken || process->workers.core.count > 0 ||
	    process->command_count > 0 || process->sim->nodes[process->node].held;

	return called ? 0 : process->core_due_ns;
}

/* --- which thread runs ------------------------------------------------------------------------------------- */

static bool
is_in_round(const struct process *process, uint32_t index)
{
	if (process->core_in_round && runs_core(process, index))
		return true;
	return index < process->workers.count && process->workers.at[index]->step != WORKER_BEGIN;
}

bool
process_is_in_round(const struct process *process)
{
	for (uint32_t i = 0; i < process_thread_count(process); i++)
		if (is_in_round(process, i))
			return true;
	return false;
}

static uint64_t
storage_thread_ready_ns(const struct process *process)
{
	return process->config.storage ? storage_ready_ns(process->config.storage, &process->workers) : UINT64_MAX;
}

/* Returns the time at which a thread can make its next step, by the node's clock. */
static uint64_t
ready_ns(struct process *process, uint32_t index)
{
	const struct thread *thread = process_thread(process, index);
	uint64_t at = runs_core(process, index) ? core_ready_ns(process) : UINT64_MAX;
	uint64_t poll_ns = thread->round_ns + THREAD_POLL_NS;

	if (is_in_round(process, index))
		return thread->stalled_until_ns;
	if (index < process->workers.count && at > 0) {
		struct worker_model *w = process->workers.at[index];

		if (workers_has_work(w))
			at = 0;
		else if (w->unfinished && poll_ns < at)
			at = poll_ns;
	}
	if (thread->rounds >= ROUNDS_MAX && at < poll_ns)
		at = poll_ns;
	return at > thread->stalled_until_ns ? at : thread->stalled_until_ns;
}

static void
suspend_thread(struct process *process, struct thread *thread, uint64_t now_ns, uint64_t ns)
{
	if (thread->stalled_until_ns < now_ns + ns)
		thread->stalled_until_ns = now_ns + ns;
	if (ns > PAUSE_SHORT_NS && process->long_stall_end_ns < now_ns + ns)
		process->long_stall_end_ns = now_ns + ns;
}

/* Packets for other nodes leave through worker 0. */
static void
hold_packets(struct process *process, uint64_t until_ns)
{
	for (uint16_t to = 0; to < process->sim->node_count; to++) {
		struct sim_pair *pair = sim_pair(process->sim, process->node, to);

		if (pair->clogged_ns < until_ns)
			pair->clogged_ns = until_ns;
	}
}

static void
begin_stall(struct process *process, uint32_t index, uint64_t now_ns)
{
	struct thread *thread = process_thread(process, index);
	struct sim *sim = process->sim;
	struct sim_node *node = &sim->nodes[process->node];
	uint64_t end_ns = sim->now_ns + thread->stall_ns * 1000 / node->rate;

	if (sim->verbose)
		printf("%10.3f n%u thread %u of %u%s stalls for %.3f s%s\n", (double)sim->now_ns / 1e9,
		    process->node + 1u, index, process_thread_count(process),
		    runs_core(process, index) ? " (core)" : "", (double)thread->stall_ns / 1e9,
		    thread->stall_process ? ", with all other threads" : "");
	for (uint32_t i = 0; i < process_thread_count(process); i++)
		if (i == index || thread->stall_process)
			suspend_thread(process, process_thread(process, i), now_ns, thread->stall_ns);
	if (index == 0 && !process->config.hosted && !thread->stall_process)
		hold_packets(process, end_ns);
	if (node->disturbed_ns < end_ns)
		node->disturbed_ns = end_ns;
	thread->stall_ns = 0;
}

/* One busy round in a few hundred is followed by a sleep, and one in a few thousand by a longer sleep. */
static void
draw_pause(struct process *process, uint32_t index, uint64_t now_ns)
{
	uint64_t drawn = prng_below(process->config.prng, 4096);
	uint64_t longest_ns = drawn == 0 && !runs_core(process, index) ? process->pause_ns : PAUSE_SHORT_NS;

	if (drawn >= 16)
		return;
	suspend_thread(process, process_thread(process, index), now_ns, prng_below(process->config.prng, longest_ns));
	process->workers.grace.seen[index] = 0;
}

static void
step_worker(struct process *process, uint32_t index, struct now now, uint64_t now_ns)
{
	struct worker_model *w = process->workers.at[index];

	if (!workers_step(&process->workers, index, now))
		return;
	if (runs_core(process, index) && host_core_is_due(&process->host, !w->busy))
		begin_core_round(process, now);
	else if (w->busy && process->pause_ns > 0)
		draw_pause(process, index, now_ns);
}

/* Runs one step of a thread. Returns false if the thread has ended a round or stalls. */
static bool
step_thread(struct process *process, uint32_t index, struct now node_now)
{
	struct thread *thread = process_thread(process, index);
	struct now now = thread_now(thread, node_now);
	bool is_worker = index < process->workers.count;

	if (thread->stall_ns > 0 && thread->stall_steps-- == 0) {
		begin_stall(process, index, node_now.mono_ns);
		return false;
	}
	if (!is_in_round(process, index))
		thread_begin_round(thread, node_now.mono_ns);
	if (process->core_in_round && runs_core(process, index))
		step_core(process, thread, now);
	else if (is_worker)
		step_worker(process, index, now, node_now.mono_ns);
	else
		begin_core_round(process, now);
	if (is_in_round(process, index))
		return true;
	if (is_worker && !process->workers.at[index]->busy)
		process->workers.grace.seen[index] = 0; /* it sleeps */
	return false;
}

void
process_run(struct process *process, const struct cluster_event *event)
{
	struct sim *sim = process->sim;
	struct now now = sim_now(sim, process->node);
	uint32_t ready[STORAGE_THREAD + 1], count;

	if (event->kind != CLUSTER_TICK) {
		CHECK(process->command_count < PROCESS_COMMANDS_MAX);
		process->commands[process->command_count++] = *event;
	}
	if (sim->nodes[process->node].paused)
		return;
	running = process;
	grace_advance(&process->workers.grace, now.mono_ns);
	grace_enter(&process->workers.grace);
	for (uint32_t i = 0; i < process->workers.count; i++)
		process->workers.at[i]->woken |= now.mono_ns >= process->workers.at[i]->thread.round_ns + IDLE_ROUND_NS;
	do {
		uint32_t index;

		count = 0;
		for (uint32_t i = 0; i < process_thread_count(process); i++)
			if (ready_ns(process, i) <= now.mono_ns)
				ready[count++] = i;
		if (storage_thread_ready_ns(process) <= now.mono_ns)
			ready[count++] = STORAGE_THREAD;
		index = count > 0 ? ready[prng_below(process->config.prng, count)] : 0;
		if (index == STORAGE_THREAD) {
			storage_step(process->config.storage, &process->workers, now);
			continue;
		}
		/* A thread usually finishes its round before another one runs. */
		while (count > 0 && step_thread(process, index, now) && prng_below(process->config.prng, 16) > 0)
			;
	} while (count > 0 && !sim->failure[0]);
	grace_enter(NULL);
}

uint64_t
process_deadline(struct process *process)
{
	uint64_t deadline = storage_thread_ready_ns(process);

	for (uint32_t i = 0; i < process_thread_count(process) && !process->logic.config.cluster->left; i++) {
		uint64_t at = ready_ns(process, i);

		deadline = at < deadline ? at : deadline;
	}
	return deadline;
}

/* A worker that stalls acts late on the condition that it has seen. */
bool
process_was_detached(const struct process *process, uint64_t since_ns)
{
	return process->detached_ns + NS_PER_SEC >= since_ns;
}

/* Bytes of pieces that the worker has let go of, which are taken back when there is need. */
static uint64_t
lent_bytes(const struct forward *forward)
{
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < FORWARD_LENT_MAX; i++)
		for (const struct forward_piece *p = forward->lents[i].pieces; p && !forward->lents[i].out; p = p->next)
			bytes += blocks_rounded(p->size);
	return bytes;
}

const char *
process_leak(struct process *process)
{
	const struct forward *forward = &process->logic.forward;
	uint32_t calls = 0;

	for (const struct forward_call *call = forward->free_calls; call; call = call->next)
		calls++;
	if (workers_leak(&process->workers))
		return workers_leak(&process->workers);
	return forward->first_job ? "a job" : calls != FORWARD_CALLS_MAX ? "a call" :
	    forward->mails.out > 0 ? "another node's slot" :
	    forward->asks.first || forward->asks_aside.first || forward->asks_held.first ? "another node's requests" :
	    forward->blocks.used != lent_bytes(forward) ? "a batch's block" : NULL;
}
