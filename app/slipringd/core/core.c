/* The control core's thread: its loop, the dispatch of actions, and start and stop. */
#include "slipringd/core/core.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "seal/seal.h"
#include "slipringd/core/floor.h"
#include "slipringd/core/seeds.h"
#include "slipringd/core/state.h"
#include "slipringd/log.h"
#include "slipringd/persistence/persistence.h"

enum {
	SLEEP_MAX_US = 100 * 1000, /* also the refresh interval of the view */
	MAIL_BURSTS = 4,           /* of NODE_MAILS_BURST mails, in one round */
	MAILS_SIZE = 4 * WORKER_MAX * MAILS_MAX, /* every worker's mails, and as many of the core's own */
};

/* --- the loop ------------------------------------------------------------------------------ */

static ON_CORE void
read_commands(struct core *core)
{
	struct core_command command;

	while (core_view_command(core, &command)) {
		const struct cluster_event event = { .kind = command.kind, .from = command.address, .id = command.id };

		if (command.order == CORE_STOP_CLUSTER || command.order == CORE_ACCEPT_LOSS)
			node_logic_order(&core->logic,
			    command.order == CORE_STOP_CLUSTER ? REPL_STOP_CLUSTER : REPL_ACCEPT_LOSS);
		else if (command.order != CORE_STEP)
			core->logic.replication.paused = command.order == CORE_PAUSE;
		else if (node_logic_event(&core->logic, &event))
			core_apply_actions(core);
		core->view_dirty = true;
	}
	core_settings_take(core);
}

static ON_CORE void
read_mail(struct core *core)
{
	void *mails[NODE_MAILS_BURST];
	uint32_t n = NODE_MAILS_BURST;

	for (int burst = 0; burst < MAIL_BURSTS && n == NODE_MAILS_BURST; burst++) {
		n = mailbox_receive(core->mailbox, mails, NODE_MAILS_BURST);
		for (uint32_t i = 0; i < n; i++)
			node_logic_take(&core->logic, core->now, mails[i]);
	}
}

/* Cannot fail: every mailbox has room for all mails that exist. */
static ON_CORE void
send_mail(struct core *core, const struct node_action *action)
{
	struct mailbox *mailbox = core->mailboxes[action->to];

	CHECK(mailbox_send_many(mailbox, (void *const *)action->mails, action->count) == action->count);
}

static ON_CORE void
on_published(struct core *core, const struct node_action *action)
{
	for (uint32_t wake = action->wake; wake != 0; wake &= wake - 1)
		mailbox_kick(core->mailboxes[__builtin_ctz(wake)]);
	core->view_dirty |= action->new_table;
	if (action->new_epoch)
		core_view_epoch(core);
}

static ON_CORE void
execute_action(struct core *core, const struct node_action *action)
{
	switch (action->kind) {
	case NODE_NOTHING:
		break;
	case NODE_READ_PACKETS:
		core->logic.busy |= core_receive(core);
		if (core->config.on_sockets) /* before anything is posted to a member that has just become known */
			core_routes_tick(core);
		break;
	case NODE_READ_COMMANDS:
		read_commands(core);
		break;
	case NODE_READ_MAIL:
		read_mail(core);
		break;
	case NODE_STEPPED:
		core_apply_actions(core);
		break;
	case NODE_SEND_MAIL:
		send_mail(core, action);
		break;
	case NODE_RUN_MAIL:
		core->host.run(core->host.context, core->now, action->mails, action->count);
		break;
	case NODE_SILENT:
		core_replication_log_silent(core, action->member);
		break;
	case NODE_FLUSH_PACKETS:
		core_net_tick(core);
		core_net_publish_boots(core);
		peer_io_flush(core->io);
		break;
	case NODE_PUBLISHED:
		on_published(core, action);
		break;
	case NODE_SAVE_VOTES:
		persistence_save_votes(core->config.persistence);
		break;
	case NODE_WAKE_LOG:
		persistence_wake_log(core->config.persistence);
		break;
	}
}

static ON_CORE bool
run_round(struct core *core)
{
	uint64_t start = io_cycles();
	struct node_action action;
	bool busy;

	io_now(&core->now);
	counter_add(core->counters, COUNTER_CORE_ROUNDS, 1);
	if (!core->logic.linked)
		core->logic.linked = atomic_load_explicit(core->config.link, memory_order_relaxed) % 2 == 0;
	node_logic_begin(&core->logic, core->now);
	while (node_logic_next(&core->logic, &action))
		execute_action(core, &action);
	core_view_tick(core);
	busy = core->logic.busy;
	if (busy) {
		uint64_t cycles = io_cycles() - start;

		counter_add(core->counters, COUNTER_CORE_BUSY_CYCLES, cycles);
		durations_add(&core->counters->rounds, io_cycles_ns(cycles));
	}
	return busy;
}

/* Returns 0 if the deadline has passed, and at most SLEEP_MAX_US. */
static ON_CORE uint32_t
time_to_deadline_us(struct core *core)
{
	uint64_t deadline = node_logic_deadline(&core->logic, core->now), wait_us;

	deadline = now_earlier(deadline, neighbour_deadline(&core->neighbours));
	io_now(&core->now);
	if (deadline <= core->now.mono_ns)
		return 0;
	wait_us = (deadline - core->now.mono_ns + NS_PER_US - 1) / NS_PER_US;
	return wait_us < SLEEP_MAX_US ? (uint32_t)wait_us : SLEEP_MAX_US;
}

static void *
core_main(void *argument)
{
	struct core *core = argument;

	role_core_begin();
	pthread_setname_np(pthread_self(), "core");
	while (!atomic_load_explicit(&core->stop, memory_order_relaxed)) {
		uint32_t wait_us = run_round(core) ? 0 : time_to_deadline_us(core);

		if (wait_us > 0)
			io_wait_us(NULL, peer_io_bell(core->io), wait_us);
	}
	return NULL;
}

bool
core_round(void *context)
{
	struct core *core = context;

	role_core_begin(); /* no other thread has this role */
	return !atomic_load_explicit(&core->stop, memory_order_relaxed) && run_round(core);
}

uint32_t
core_wait_us(void *context)
{
	struct core *core = context;
	const struct forward *forward = &core->logic.forward;
	uint32_t wait_us;

	role_core_begin();
	if (atomic_load_explicit(&core->stop, memory_order_relaxed))
		return SLEEP_MAX_US;
	wait_us = time_to_deadline_us(core); /* also updates core->now */
	if (halt_poll(&core->halt_poll, core->now.mono_ns, forward->counters.asked, forward->first_job != NULL))
		return 0;
	return wait_us;
}

void
core_take(void *context, struct now now, struct mail *mail)
{
	struct core *core = context;

	role_core_begin();
	node_logic_take(&core->logic, now, mail);
}

/* --- start and stop ------------------------------------------------------------------------ */

static ON_MAIN bool
start_threads(struct core *core, const struct senders *senders, struct error *error)
{
	struct envelope *envelope = &core->cluster.envelope;

	if (core->config.threads.count == 0)
		return true;
	core->threads = replication_threads_start(&core->config.threads, envelope, core->io, senders, error);
	envelope->defers_data = true;
	return core->threads != NULL;
}

static ON_MAIN bool
init_core(struct core *core, const struct senders *senders, struct error *error)
{
	struct cluster_config *config = &core->config.cluster;
	struct persistence *persistence = core->config.persistence;
	struct node_logic_config logic = { .cluster = &core->cluster, .actions = &core->actions,
		.store = core->config.store, .relays = core->config.relays, .counters = core->counters,
		.write_level = core->config.write_level, .replica_reads = core->config.replica_reads,
		.cards_know_items = core->config.cards_know_items, .hosted = core->config.on_worker,
		.backlog_bytes = core->config.backlog_bytes };

	if (floor_read(core->config.floor_file, &core->memo, error) != STATUS_OK ||
	    floor_write(core->config.floor_file, &core->memo, error) != STATUS_OK)
		return false;
	config->memo = core->memo;
	config->assembles_parts = true; /* peer_io.h */
	config->boot = cluster_boot(seal_number(), core->config.boot);
	if (persistence)
		persistence_connect_core(persistence, config, &logic);
	io_now(&core->now);
	core->mailbox = mailbox_create("core_mailbox", MAILS_SIZE, error);
	if (!core->mailbox)
		return false;
	mailbox_attach(core->mailbox, peer_io_bell(core->io));
	error_set(error, STATUS_NO_MEMORY, "no memory for %u members", config->members_max);
	if (!cluster_init(&core->cluster, config, core->now, seal_number()))
		goto no_cluster;
	if ((persistence && persistence_restore_votes(persistence, &core->cluster, error) != STATUS_OK) ||
	    !node_logic_init(&core->logic, &logic))
		goto no_logic;
	if (!start_threads(core, senders, error))
		goto no_threads;
	if (persistence)
		persistence_connect_replication(persistence, &core->logic.replication);
	core->cluster.link.accepts_runs = core->config.accepts_runs;
	neighbour_init(&core->neighbours, &core->config.net);
	core_view_init(core);
	return true;

no_threads:
	node_logic_deinit(&core->logic);
no_logic:
	cluster_deinit(&core->cluster);
no_cluster:
	mailbox_destroy(core->mailbox);
	return false;
}

struct core *
core_create(const struct core_config *config, struct peer_io *io, const struct senders *senders,
    struct counters *counters, struct error *error)
{
	/* the keys need more alignment than calloc guarantees */
	struct core *core = aligned_alloc(_Alignof(struct core), sizeof *core);

	if (!core) {
		error_set(error, STATUS_NO_MEMORY, "no memory for the control core");
		return NULL;
	}
	memset(core, 0, sizeof *core);
	core->config = *config;
	core->io = io;
	core->sender = senders_at(senders, SENDER_CORE);
	core->counters = counters;
	if (init_core(core, senders, error))
		return core;
	free(core);
	return NULL;
}

static uint32_t
absent_seeds(void *context)
{
	return atomic_load_explicit(&((struct core *)context)->absent, memory_order_relaxed);
}

static void
seed_moved(void *context, uint32_t i, const struct resolver_name *name)
{
	struct core *core = context;

	seeds_log_moved(&core->config, name);
	core_command(core, &(struct core_command){ .kind = CLUSTER_SEED, .address = name->address, .id = i });
}

enum status
core_start(struct core *core, struct error *error)
{
	struct resolver_config seeds = { .absent = absent_seeds, .on_moved = seed_moved, .context = core };
	int failed;

	if (seeds_watch(&core->config, &seeds, &core->resolver, error) != STATUS_OK)
		return error->status;
	failed = core->config.on_worker ? 0 : pthread_create(&core->thread, NULL, core_main, core);
	if (failed)
		return error_set(
		    error, STATUS_UNAVAILABLE, "cannot start the control core's thread: %s", strerror(failed));
	core->started = true;
	return STATUS_OK;
}

struct mailbox *
core_mailbox(struct core *core)
{
	return core->mailbox;
}

void
core_connect(struct core *core, struct mailbox *const mailboxes[MAIL_HOMES])
{
	memcpy(core->mailboxes, mailboxes, sizeof core->mailboxes);
	core_stalls_init(core);
}

void
core_connect_host(struct core *core, const struct core_host *host)
{
	core->host = *host;
}

void
core_stop(struct core *core)
{
	resolver_stop(core->resolver);
	core->resolver = NULL;
	atomic_store_explicit(&core->stop, true, memory_order_relaxed);
	mailbox_kick(peer_io_bell(core->io));
	if (core->started && !core->config.on_worker)
		pthread_join(core->thread, NULL);
	core->started = false;
}

void
core_destroy(struct core *core)
{
	if (!core)
		return;
	replication_threads_stop(core->threads);
	core_settings_deinit(core);
	core_view_deinit(core);
	node_logic_deinit(&core->logic);
	cluster_deinit(&core->cluster);
	mailbox_destroy(core->mailbox);
	explicit_bzero(&core->config, sizeof core->config);
	free(core);
}

void
core_connect_worker(const struct core *core, uint32_t worker, struct serve_config *config)
{
	node_logic_connect(&core->logic, worker, config);
}

bool
core_is_stopped(const struct core *core)
{
	return core->cluster_stopped;
}

bool
core_has_yielded(const struct core *core)
{
	return core->has_yielded;
}

enum core_phase
core_phase(const struct core *core)
{
	return (enum core_phase)atomic_load_explicit(&core->phase, memory_order_relaxed);
}
