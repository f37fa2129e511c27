/* The control core's thread: what wakes it, and who gets what. */
#include "slipringd/core/core.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "seal/seal.h"
#include "slipringd/core/floor.h"
#include "slipringd/core/seeds.h"
#include "slipringd/core/state.h"
#include "slipringd/log.h"

enum {
	SLEEP_MAX_US = 100 * 1000, /* the view is refreshed as often */
	RING_WAIT_US = 1000,       /* workers end their rounds without telling */
	MAILS_SIZE = 4 * WORKER_MAX * MAILS_MAX, /* every worker's mails, and as many of the core's own */
};

/* --- the loop ------------------------------------------------------------------------------ */

static ON_CORE bool
commands(struct core *core)
{
	struct core_command command;
	bool any = false;

	while (core_view_command(core, &command)) {
		if (command.order != CORE_STEP)
			core->copies.paused = command.order == CORE_PAUSE;
		else if (command.kind == CLUSTER_LEAVE && core_halt_is_alone(core))
			core->over = true;
		else
			core_step(core, &(struct cluster_event){ .kind = command.kind, .from = command.address, .id = command.id });
		core->view_dirty = any = true;
	}
	return any;
}

/* The cluster's time starts with its first step: what is sent before there is a link would be lost, and answers missed. */
static ON_CORE bool
may_step(struct core *core)
{
	core->begun = core->begun || atomic_load_explicit(core->config.link, memory_order_relaxed) % 2 == 0;
	return core->begun && !core->over;
}

static ON_CORE bool
due(struct core *core)
{
	if (!may_step(core) || core->now.mono_ns < cluster_deadline(&core->cluster))
		return false;
	core_step(core, &(struct cluster_event){ .kind = CLUSTER_TICK });
	return true;
}

static ON_CORE bool
round_of(struct core *core)
{
	uint64_t start = io_cycles();
	bool busy;

	io_now(&core->now);
	counter_add(core->counters, COUNTER_CORE_ROUNDS, 1);
	busy = core_receive(core);
	busy |= commands(core);
	core_settings_take(core);
	calls_receive(core->calls, core->now);
	busy |= calls_send(core->calls, core->now, &core->cluster);
	busy |= core_copying_round(core);
	busy |= core_watching_round(core);
	busy |= due(core);
	core_net_tick(core);
	core_net_lives(core);
	peer_io_flush(core->io);
	busy |= core_ring_tick(core);
	core_view_tick(core);
	if (busy) {
		uint64_t cycles = io_cycles() - start;

		counter_add(core->counters, COUNTER_CORE_BUSY_CYCLES, cycles);
		durations_add(&core->counters->rounds, io_cycles_ns(cycles));
	}
	return busy;
}

static uint64_t
earlier(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

/* Until the next deadline; 0: it has passed. */
static ON_CORE uint32_t
wait_of(struct core *core)
{
	uint64_t deadline = earlier(neighbour_deadline(&core->neighbours), calls_deadline(core->calls));
	uint32_t max_us = core_ring_waits(core) ? RING_WAIT_US : SLEEP_MAX_US;
	uint64_t wait_us;

	deadline = earlier(deadline, copies_deadline(&core->copies, core->now));
	deadline = earlier(deadline, watch_deadline(&core->watch, core->now));
	if (may_step(core))
		deadline = earlier(deadline, cluster_deadline(&core->cluster));
	io_now(&core->now);
	if (deadline <= core->now.mono_ns)
		return 0;
	wait_us = (deadline - core->now.mono_ns + NS_PER_US - 1) / NS_PER_US;
	return wait_us < max_us ? (uint32_t)wait_us : max_us;
}

static void *
core_main(void *argument)
{
	struct core *core = argument;

	role_core_begin();
	pthread_setname_np(pthread_self(), "core");
	while (!atomic_load_explicit(&core->stop, memory_order_relaxed)) {
		uint32_t wait_us = round_of(core) ? 0 : wait_of(core);

		if (wait_us > 0)
			io_wait_us(NULL, peer_io_bell(core->io), wait_us);
	}
	return NULL;
}

bool
core_round(void *context)
{
	struct core *core = context;

	role_core_begin(); /* no other thread has it */
	return !atomic_load_explicit(&core->stop, memory_order_relaxed) && round_of(core);
}

uint32_t
core_wait_us(void *context)
{
	struct core *core = context;
	uint32_t wait_us;

	role_core_begin();
	if (atomic_load_explicit(&core->stop, memory_order_relaxed))
		return SLEEP_MAX_US;
	wait_us = wait_of(core); /* it reads the clock */
	return calls_poll(core->calls, core->now) ? 0 : wait_us;
}

void
core_take(void *context, struct now now, struct mail *mail)
{
	struct core *core = context;

	role_core_begin();
	calls_take(core->calls, now, mail);
}

/* --- start and stop ------------------------------------------------------------------------ */

static bool
init(struct core *core, struct error *error)
{
	struct cluster_config *config = &core->config.cluster;

	if (floor_read(core->config.floor_file, &core->floor, error) != STATUS_OK ||
	    floor_write(core->config.floor_file, core->floor, error) != STATUS_OK)
		return false;
	config->epoch_floor = core->floor;
	config->boot = cluster_boot(seal_number(), core->config.boot);
	io_now(&core->now);
	core->mailbox = mailbox_create("core_mailbox", MAILS_SIZE, error);
	if (!core->mailbox)
		return false;
	mailbox_attach(core->mailbox, peer_io_bell(core->io));
	error_set(error, STATUS_NO_MEMORY, "no memory for %u members", config->members_max);
	if (!core_ring_init(core))
		goto no_ring;
	if (!cluster_init(&core->cluster, config, core->now, seal_number()))
		goto no_cluster;
	if (!core_copying_init(core))
		goto no_copies;
	if (!core_watching_init(core))
		goto no_calls;
	core->calls = calls_create(core->cluster.self->id, config->boot, config->workers, core->mailbox, error);
	if (!core->calls)
		goto no_calls;
	calls_connect_copies(core->calls, &core->copies);
	neighbour_init(&core->neighbours, &core->config.net);
	core_view_init(core);
	return true;

no_calls:
	watch_deinit(&core->watch);
	copies_deinit(&core->copies);
no_copies:
	cluster_deinit(&core->cluster);
no_cluster:
	core_ring_deinit(core);
no_ring:
	mailbox_destroy(core->mailbox);
	return false;
}

struct core *
core_create(const struct core_config *config, struct peer_io *io, const struct serve_ring *_Atomic *published,
    struct counters *counters, struct error *error)
{
	struct core *core = aligned_alloc(_Alignof(struct core), sizeof *core); /* keys want more than calloc gives */

	if (!core) {
		error_set(error, STATUS_NO_MEMORY, "no memory for the control core");
		return NULL;
	}
	memset(core, 0, sizeof *core);
	core->config = *config;
	core->io = io;
	core->published = published;
	core->counters = counters;
	if (init(core, error))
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
	const uint8_t *ip = name->address.ip + 12; /* mapped */

	log_info("cluster: seed %s is at %u.%u.%u.%u now", name->host, ip[0], ip[1], ip[2], ip[3]);
	core_command(context, &(struct core_command){ .kind = CLUSTER_SEED, .address = name->address, .id = i });
}

enum status
core_start(struct core *core, struct error *error)
{
	struct resolver_config seeds = { .absent = absent_seeds, .tell = seed_moved, .context = core };
	int failed;

	if (seeds_watch(&core->config, &seeds, &core->resolver, error) != STATUS_OK)
		return error->status;
	failed = core->config.on_worker ? 0 : pthread_create(&core->thread, NULL, core_main, core);
	if (failed)
		return error_set(error, STATUS_UNAVAILABLE, "cannot start the control core's thread: %s", strerror(failed));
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
	calls_connect(core->calls, mailboxes);
	memcpy(core->mailboxes, mailboxes, sizeof core->mailboxes);
}

void
core_connect_host(struct core *core, const struct calls_host *host)
{
	calls_connect_host(core->calls, host);
}

void
core_stop(struct core *core)
{
	resolver_stop(core->resolver);
	core->resolver = NULL;
	if (!core->started)
		return;
	atomic_store_explicit(&core->stop, true, memory_order_relaxed);
	mailbox_kick(peer_io_bell(core->io));
	if (!core->config.on_worker)
		pthread_join(core->thread, NULL);
	core->started = false;
}

void
core_destroy(struct core *core)
{
	if (!core)
		return;
	core_settings_deinit(core);
	core_view_deinit(core);
	core_ring_deinit(core);
	calls_destroy(core->calls);
	watch_deinit(&core->watch);
	copies_deinit(&core->copies);
	cluster_deinit(&core->cluster);
	mailbox_destroy(core->mailbox);
	explicit_bzero(&core->config, sizeof core->config);
	free(core);
}

const _Atomic uint64_t *
core_commit(const struct core *core, uint32_t worker)
{
	return core->config.cluster.copies ? &core->copies.commit[worker] : NULL;
}

const struct replica_reads *
core_replica(const struct core *core)
{
	return core->config.cluster.copies ? &core->copies.readable : NULL;
}

const _Atomic uint64_t *
core_lease_ns(const struct core *core)
{
	return core->config.cluster.copies ? &core->lease_ns : NULL;
}

enum core_phase
core_phase(const struct core *core)
{
	return (enum core_phase)atomic_load_explicit(&core->phase, memory_order_relaxed);
}
