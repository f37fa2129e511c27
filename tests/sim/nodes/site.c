#include "tests/sim/nodes/site.h"

#include "cluster/history.h"
#include "tests/sim/client.h"
#include "tests/sim/checkers/custody.h"
#include "tests/sim/checkers/equal.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"
#include "tests/sim/nodes/stalls.h"

#define COMPLETE_NS_MAX (40 * NS_PER_SEC)
#define CAUSES_LAPSE_NS (500 * NS_PER_MS)
#define SYNC_MAX_NS (8 * NS_PER_MS)
#define IN_FLIGHT_NS (20 * NS_PER_MS)    /* an acknowledgement may still be on its way when a replica fails */
#define SYNCED_AFTER_NS (60 * NS_PER_MS) /* mode batch: the sync interval and two syncs, with a margin */

static uint64_t warm_restarts;

static void
narrate(const struct site *site, uint16_t node, const char *what)
{
	if (site->sim->verbose)
		printf("%10.3f n%u %s\n", (double)site->sim->now_ns / 1e9, node + 1u, what);
}

static void
narrate_grades(const struct site *site, uint16_t node)
{
	uint32_t counts[SLOT_COMPLETE + 1] = { 0 };

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		counts[site->machines[node].storage->config.slots->states[slot].grade]++;
	printf("%10.3f n%u has loaded %u complete slots, and a prefix of %u\n", (double)site->sim->now_ns / 1e9,
	    node + 1u, counts[SLOT_COMPLETE], counts[SLOT_PREFIX]);
}

/* --- tables ----------------------------------------------------------------------------------- */

/* If no node remembers a table, the nodes cannot know that they are not a new cluster. */
static bool
is_bootstrap(const struct sim *sim, const struct authority_table *table)
{
	for (size_t i = 0; i < sim->proposal_count; i++)
		if (sim->proposals[i].digest == table->digest)
			return sim->proposals[i].base == 0;
	return false;
}

/* Whether a client's slot may go on from a disk that was not in sync (cluster/dormant.h, rule 6). */
static bool
may_use_older_disk(const struct site *site)
{
	return site->config.recovery_wait_ns != 0 && site->config.mode == PERSISTENCE_SNAPSHOT &&
	    !site->config.empties_on_rollback && site->may_empty;
}

static void
on_table(struct sim *sim, const struct authority *authority)
{
	const struct authority_table *table = &authority->committed;
	struct site *site = sim->watcher;
	const bool has_rollbacks = table->rollbacks > site->rollbacks, accepts_loss = site->audit.accepts_loss;
	const bool empties_on_rollback = site->config.empties_on_rollback && site->config.mode != PERSISTENCE_ALWAYS;

	if (site->custody && table->has_disks)
		custody_on_table(site, authority);
	if (site->custody || table->ring.epoch <= site->epoch || !table->has_disks)
		return;
	if (has_rollbacks && authority->history.id != site->history.id)
		audit_fork(&site->audit);
	site->history = authority->history;
	site->audit.may_use_older_disk = may_use_older_disk(site);
	site->epoch = table->ring.epoch;
	site->rollbacks = table->rollbacks;
	if (audit_table(&site->audit, table->marks, has_rollbacks) && site->audit.acknowledged > 0 && !accepts_loss &&
	    !(site->may_empty && (site->config.mode == PERSISTENCE_SNAPSHOT || is_bootstrap(sim, table))) &&
	    !((site->may_empty || site->may_roll_back) && empties_on_rollback))
		sim_fail(sim, "epoch %llu declares a slot empty without cause", (unsigned long long)site->epoch);
	site->was_dormant |= site->audit.clients[0].is_dormant;
	if (has_rollbacks && !accepts_loss && (!site->may_roll_back || empties_on_rollback))
		sim_fail(sim, "epoch %llu declares a rollback without cause", (unsigned long long)site->epoch);
}

bool
site_is_dormant(const struct site *site)
{
	const struct serve_ring *ring = stack_ring(site->sim);

	for (uint16_t slot = 0; ring && slot < SLOT_COUNT; slot++)
		if (ring_is_dormant(&ring->snapshot.table, slot))
			return true;
	return false;
}

static bool
is_complete(const struct site *site)
{
	const struct sim *sim = site->sim;

	for (uint16_t i = 0; i < sim->node_count; i++) {
		const struct process *process = stack_process(sim, i);
		const struct site_machine *machine = &site->machines[i];

		if (!process || machine->is_stopping || (!process->config.storage && !sim->nodes[i].config.witness) ||
		    sim->nodes[i].cluster.authority.history.id != sim->nodes[0].cluster.authority.history.id ||
		    persistence_is_unwritable(&machine->storage->process.state) ||
		    machine->storage->disk.error_percent > 0 ||
		    process->logic.reports.orders & REPL_STOP_CLUSTER ||
		    ring_find_id(cluster_topology(&sim->nodes[i].cluster), sim_id(sim, i)) == RING_NOBODY)
			return false;
	}
	return stack_is_complete(sim) && (site->custody || stack_ring(sim)->epoch == site->epoch);
}

/* --- processes -------------------------------------------------------------------------------- */

uint64_t
site_warm_restarts(void)
{
	return warm_restarts;
}

static void
count_warm_restart(const struct process *process)
{
	warm_restarts += process && process->logic.replication.counters.resyncs_kept > 0;
}

static void
check_restored_absence(struct site *site, uint16_t node)
{
	const struct slot_set *kept = &stack_process(site->sim, node)->logic.replication.absence.slots;
	const struct slot_state *states = site->machines[node].storage->config.slots->states;

	for (uint32_t slot = 0; slot < SLOT_COUNT && !site->sim->failure[0]; slot++)
		if (slot_set_has(kept, slot) && states[slot].grade != SLOT_COMPLETE)
			sim_fail(site->sim, "n%u would keep slot %u, which its log lacks in part", node + 1u, slot);
}

void
site_start(struct site *site, uint16_t node)
{
	struct site_machine *machine = &site->machines[node];
	struct sim *sim = site->sim;
	struct sim_node *n = &sim->nodes[node];
	const uint64_t date_ms = sim_now(sim, node).wall_ms - machine->date_behind_ms;
	struct error error;
	bool marked;

	if (n->up)
		return;
	narrate(site, node, machine->runs_without_persistence ? "starts without persistence" : "starts");
	n->config.disk = n->config.starts = 0;
	if (machine->runs_without_persistence) {
		CHECK(log_mark_outdated(&machine->storage->disk.ops, &marked, &error) == STATUS_OK);
		site->may_empty = site->may_roll_back = true;
	} else {
		storage_open(machine->storage, date_ms, &n->config);
		n->floor = machine->storage->floor;
	}
	if (machine->date_behind_ms > 0)
		n->wall_offset_ms -= sim_now(sim, node).wall_ms - machine->storage->process.startup.least_ms;
	machine->date_behind_ms = 0;
	stack_set_storage(sim, node, machine->runs_without_persistence ? NULL : machine->storage);
	sim_start(sim, node);
	audit_node_started(sim, node);
	mirror_check(sim, node, &machine->mirror);
	if (machine->runs_without_persistence)
		return;
	check_restored_absence(site, node);
	if (sim->verbose)
		narrate_grades(site, node);
}

/* Writes that healthy disks have had time to sync must survive whatever follows. */
static void
begin_trouble(struct site *site)
{
	const uint64_t now_ns = site->sim->now_ns;

	for (uint16_t i = 0; i < site->config.nodes; i++) {
		const struct storage *storage = site->machines[i].storage;

		if (storage->sync_min_ns > SYNC_MAX_NS || storage->disk.error_percent > 0 || storage->disk.dead)
			site->troubled_ns = now_ns + NS_PER_SEC;
	}
	if (site->config.mode == PERSISTENCE_BATCH && site->stall_gap_ns == 0 && now_ns > SYNCED_AFTER_NS)
		audit_make_durable(&site->audit, site->troubled_ns + IN_FLIGHT_NS, now_ns - SYNCED_AFTER_NS);
	if (site->troubled_ns < now_ns)
		site->troubled_ns = now_ns;
	site->incomplete_ns = now_ns;
}

static void
end_process(struct site *site, uint16_t node)
{
	if (!stack_process(site->sim, node)->config.storage)
		site->machines[node].storage->floor = site->sim->nodes[node].floor;
	site->machines[node].is_stopping = false;
	count_warm_restart(stack_process(site->sim, node));
	mirror_record(site->sim, node, &site->machines[node].mirror);
	audit_node_ends(&site->audit, node);
	sim_crash(site->sim, node);
}

void
site_kill(struct site *site, uint16_t node)
{
	if (!site->sim->nodes[node].up)
		return;
	narrate(site, node, "is killed");
	begin_trouble(site);
	if (site->config.mode == PERSISTENCE_SNAPSHOT)
		site->may_empty = site->may_roll_back = true;
	end_process(site, node);
}

void
site_cut_power(struct site *site, uint16_t node)
{
	site_kill(site, node);
	narrate(site, node, "loses power");
	site->machines[node].mirror.count = 0;
	site->may_roll_back = true;
	storage_lose_power(site->machines[node].storage);
}

void
site_stop(struct site *site, uint16_t node)
{
	if (!site->sim->nodes[node].up || site->machines[node].is_stopping)
		return;
	narrate(site, node, "is asked to stop");
	site->machines[node].is_stopping = true;
	atomic_store(&stack_process(site->sim, node)->logic.halt, HALT_WANTED);
}

void
site_stop_and_wait(struct site *site, uint16_t node)
{
	struct sim *sim = site->sim;
	const uint64_t end_ns = sim->now_ns + COMPLETE_NS_MAX;

	site_stop(site, node);
	while (sim->nodes[node].up && !sim->failure[0]) {
		site_run(site, SITE_STEP_NS);
		if (sim->now_ns > end_ns)
			sim_fail(sim, "n%u does not stop", node + 1u);
	}
}

void
site_mute(struct site *site, uint16_t node, bool is_muted)
{
	for (uint16_t other = 0; other < site->config.nodes; other++) {
		if (other == node || sim_pair(site->sim, node, other)->cut == is_muted)
			continue;
		sim_pair(site->sim, node, other)->cut = is_muted;
		sim_disturb(site->sim, other);
		sim_disturb(site->sim, node);
	}
}

void
site_order(struct site *site, uint16_t node, enum repl_report_flag order)
{
	struct process *process = stack_process(site->sim, node);

	if (!process || !process->config.storage)
		return;
	narrate(site, node, order == REPL_STOP_CLUSTER ? "is told to stop the cluster" : "is told to accept the loss");
	site->audit.accepts_loss |= order == REPL_ACCEPT_LOSS;
	node_logic_order(&process->logic, order);
}

/* As the daemon does. The audit needs epochs that rise, so with it the node keeps its floor. */
static void
give_up_history(struct site *site, uint16_t node)
{
	struct storage *storage = site->machines[node].storage;
	struct error error;
	bool marked;

	narrate(site, node, "gives up its history");
	end_process(site, node);
	site->machines[node].mirror.count = 0;
	CHECK(log_mark_outdated(&storage->disk.ops, &marked, &error) == STATUS_OK);
	site->may_empty = site->may_roll_back = true;
	if (site->custody)
		storage->floor = site->sim->nodes[node].floor = 0;
	if (site->has_chosen)
		custody_release(site, node);
	site_start(site, node);
}

/* The audit follows one history, so with it the operator keeps the newest one at once. */
static bool
must_yield(const struct site *site, uint16_t node)
{
	const struct cluster *cluster = &site->sim->nodes[node].cluster;

	return cluster_has_yielded(cluster) || (!site->custody &&
	    !history_may_follow(&cluster->authority.history, cluster_topology(cluster)->epoch, &site->history));
}

static void
supervise(struct site *site, uint16_t node)
{
	struct process *process = stack_process(site->sim, node);

	if (!process)
		return;
	if (site->machines[node].storage->disk.dead) {
		site_cut_power(site, node);
		return;
	}
	if (must_yield(site, node)) {
		give_up_history(site, node);
		return;
	}
	if (cluster_is_stopped(&site->sim->nodes[node].cluster))
		site_stop(site, node);
	if (atomic_load(&process->logic.halt) < HALT_DONE || process_is_in_round(process))
		return;
	narrate(site, node, "ends");
	begin_trouble(site);
	if (process->config.storage)
		process_save(process);
	if (site->machines[node].storage->disk.dead)
		site_cut_power(site, node);
	else
		end_process(site, node);
}

/* --- disks ------------------------------------------------------------------------------------ */

static struct storage *
create_storage(struct site *site)
{
	struct storage *storage = storage_create(prng_next(&site->sim->prng));

	storage->mode = site->config.mode;
	storage->sync_min_ns = 100 * NS_PER_US;
	storage->sync_max_ns = SYNC_MAX_NS;
	storage->config = (struct recorder_config){ .sync_changes = 100, .sync_ns = 20 * NS_PER_MS,
		.snapshot_ns = site->config.snapshot_ns, .mutation = site->config.mutation,
		.checkpoint_bytes = site->config.checkpoint_bytes ? site->config.checkpoint_bytes : 12 << 20 };
	return storage;
}

void
site_fail_disk(struct site *site, uint16_t node, uint32_t percent)
{
	if (!site->sim->nodes[node].up || site->machines[node].storage->disk.error_percent == percent)
		return;
	narrate(site, node, percent > 0 ? "has disk errors" : "has no more disk errors");
	begin_trouble(site);
	site->machines[node].storage->disk.error_percent = percent;
	site->may_roll_back = true;
	site->may_empty |= site->config.mode == PERSISTENCE_SNAPSHOT;
}

void
site_cut_power_within(struct site *site, uint16_t node, uint32_t operations)
{
	if (site->sim->nodes[node].up)
		site->machines[node].storage->disk.operations_left = operations;
}

void
site_slow_disk(struct site *site, uint16_t node, uint64_t sync_ns)
{
	struct storage *storage = site->machines[node].storage;

	if (sync_ns == 0 && storage->sync_max_ns == SYNC_MAX_NS)
		return;
	narrate(site, node, sync_ns > 0 ? "has a slow disk" : "has a fast disk again");
	begin_trouble(site);
	if (site->troubled_ns < site->sim->now_ns + storage->sync_max_ns)
		site->troubled_ns = site->sim->now_ns + storage->sync_max_ns;
	if (storage->sync_max_ns == SITE_HUNG_NS)
		storage->process.sync_end_ns = 0;
	storage->sync_min_ns = sync_ns > 0 ? sync_ns : 100 * NS_PER_US;
	storage->sync_max_ns = sync_ns > 0 ? sync_ns : SYNC_MAX_NS;
}

void
site_damage_disk(struct site *site, uint16_t node)
{
	if (site->sim->nodes[node].up || !storage_damage(site->machines[node].storage, false))
		return;
	narrate(site, node, "has a flipped bit in its log");
	site->machines[node].mirror.count = 0;
	site->may_empty = site->may_roll_back = true;
}

void
site_swap_disk(struct site *site, uint16_t node)
{
	struct site_machine *machine = &site->machines[node];
	struct storage *mounted = machine->storage;

	if (site->sim->nodes[node].up)
		return;
	narrate(site, node, "gets another volume");
	site->machines[node].mirror.count = 0;
	machine->storage = machine->unmounted ? machine->unmounted : create_storage(site);
	if (site->custody)
		custody_on_swap(site, node);
	else
		machine->storage->floor = mounted->floor;
	machine->storage->tail_id = 0;
	machine->unmounted = mounted;
	site->may_empty = site->may_roll_back = true;
}

void
site_replace_disk(struct site *site, uint16_t node)
{
	if (site->sim->nodes[node].up)
		return;
	narrate(site, node, "loses its volume");
	site->machines[node].mirror.count = 0;
	storage_destroy(site->machines[node].storage);
	site->machines[node].storage = create_storage(site);
	site->sim->nodes[node].floor = 0;
	site->may_empty = site->may_roll_back = true;
	if (site->custody)
		custody_release(site, node);
}

/* --- runs ------------------------------------------------------------------------------------- */

void
site_run(struct site *site, uint64_t ns)
{
	struct sim *sim = site->sim;

	for (uint64_t end_ns = sim->now_ns + ns; sim->now_ns < end_ns && !sim->failure[0];) {
		audit_step(sim, &site->audit);
		if (site->on_step)
			site->on_step(sim);
		if (site->config.is_full) {
			filler_step(sim, &site->filler);
			audit_keep_hot(sim, &site->audit);
		}
		stalls_run(sim, now_earlier(end_ns, sim->now_ns + SITE_STEP_NS), site->stall_gap_ns);
		if (site->custody)
			custody_step(site);
		for (uint16_t i = 0; i < sim->node_count; i++)
			supervise(site, i);
		if (!is_complete(site))
			site->incomplete_ns = sim->now_ns;
		if (sim->now_ns > site->incomplete_ns + CAUSES_LAPSE_NS && sim->now_ns > site->troubled_ns &&
		    site->stall_gap_ns == 0)
			site->may_roll_back = site->may_empty = site->audit.accepts_loss = false;
	}
}

/* What an operator does when all nodes run, and the cluster still waits. Returns whether it has chosen a history. */
static bool
intervene(struct site *site)
{
	const uint16_t node = (uint16_t)prng_below(&site->sim->prng, site->config.nodes - site->config.has_witness);
	struct cluster *cluster = &site->sim->nodes[node].cluster;

	if (site->custody && cluster->dispute.count > 0) {
		narrate(site, node, "is told which history to keep");
		dispute_keep(cluster, prng_below(&site->sim->prng, 2) ? cluster->authority.history.id :
		    cluster->dispute.rivals[0].history.id);
		return site->has_chosen = true;
	}
	if (site->may_empty && (cluster->sync->dormant.any || cluster->authority.doubt.since_ns != 0))
		site_order(site, node, REPL_ACCEPT_LOSS);
	return false;
}

void
site_await_complete(struct site *site)
{
	struct sim *sim = site->sim;
	const uint64_t begun_ns = sim->now_ns;
	uint64_t quiet_ns = begun_ns;

	do {
		for (uint16_t i = 0; i < sim->node_count; i++)
			site_start(site, i);
		if (sim->now_ns > quiet_ns + 4 * NS_PER_SEC && intervene(site))
			quiet_ns = sim->now_ns;
		site_run(site, 5 * SITE_STEP_NS);
		if (sim->now_ns > begun_ns + COMPLETE_NS_MAX)
			sim_fail(sim, "slots are still %s without faults",
			    site_is_dormant(site) ? "dormant" : "incomplete");
	} while (!is_complete(site) && !sim->failure[0]);
}

void
site_settle(struct site *site)
{
	const uint64_t limit_ns = site->sim->now_ns + 10 * NS_PER_SEC;

	site->audit.is_paused = true;
	while (!(audit_is_settled(site->sim, &site->audit) && filler_is_settled(&site->filler)) &&
	    !site->sim->failure[0]) {
		site_run(site, SITE_STEP_NS);
		if (site->sim->now_ns > limit_ns)
			sim_fail(site->sim, "a slot is not served, or a write is not answered");
	}
	audit_step(site->sim, &site->audit);
}

struct site *
site_open(struct sim *sim, uint64_t seed, const struct site_config *config)
{
	struct site *site = calloc(1, sizeof *site);
	struct cluster_config cluster;

	CHECK(site && config->nodes <= SITE_NODES_MAX);
	swarm_config(&cluster);
	cluster.mutation = config->mutation;
	cluster.copies = true;
	cluster.replication = config->replication;
	cluster.link_bytes = 8 << 20;
	cluster.dead_delay_ns = 4 * NS_PER_SEC;
	cluster.restart_delay_ns = config->restart_delay_ns;
	cluster.recovery_wait_ns = config->recovery_wait_ns ? config->recovery_wait_ns : 300 * NS_PER_SEC;
	cluster.syncs_always = config->mode == PERSISTENCE_ALWAYS;
	cluster.saves_snapshots = config->mode == PERSISTENCE_SNAPSHOT;
	cluster.empties_on_rollback = config->empties_on_rollback;
	if (config->feature_level != 0)
		cluster.feature_level = config->feature_level;
	sim_open(sim, seed, config->nodes, &cluster);
	sim->watcher = site;
	site->sim = sim;
	site->config = *config;
	site->custody = config->custody;
	sim->light = config->custody != NULL;
	sim->nodes[config->nodes - 1].config.witness = config->has_witness;
	site->machines[config->nodes - 1].runs_without_persistence = config->has_witness;
	audit_open(&site->audit, seed);
	site->audit.all_durable = config->mode == PERSISTENCE_ALWAYS;
	site->audit.is_paused = true;
	stack_open(sim);
	stack_quiet(sim);
	if (config->is_full)
		filler_open(sim, &site->filler, &site->audit);
	else if (config->has_connections)
		stack_accept_connections(sim, config->shard_bytes);
	stack_watch_tables(sim, on_table);
	for (uint16_t i = 0; i < config->nodes; i++)
		site->machines[i].storage = create_storage(site);
	site_await_complete(site);
	site_settle(site);
	site->audit.is_paused = false;
	return site;
}

void
site_verify(struct site *site)
{
	struct sim *sim = site->sim;

	for (uint16_t i = 0; i < sim->node_count; i++)
		site_cut_power_within(site, i, 0);
	site_await_complete(site);
	site_run(site, 10 * SITE_STEP_NS);
	site_settle(site);
	site_await_complete(site);
	site_run(site, 10 * SITE_STEP_NS);
	if (!sim->failure[0] && site->audit.acknowledged == 0)
		sim_fail(sim, "no write was ever acknowledged");
	site_compare_copies(site);
}

void
site_compare_copies(struct site *site)
{
	struct sim *sim = site->sim;

	if (sim->failure[0])
		return;
	if (site->config.is_full) {
		filler_compare_copies(sim);
		return;
	}
	for (uint16_t i = 0; i < sim->node_count; i++)
		equal_record(sim, i, &stack_process(sim, i)->workers, false);
	equal_check(sim, &stack_ring(sim)->snapshot);
}

void
site_close(struct site *site)
{
	for (uint16_t i = 0; i < site->config.nodes; i++)
		count_warm_restart(stack_process(site->sim, i));
	filler_close();
	stack_close(site->sim);
	for (uint16_t i = 0; i < site->config.nodes; i++) {
		storage_destroy(site->machines[i].storage);
		storage_destroy(site->machines[i].unmounted);
	}
	site->sim->watcher = NULL;
	free(site);
}
