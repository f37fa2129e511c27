#include "slipringd/witness/witness.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <arpa/inet.h>
#include <sys/signalfd.h>

#include "base/endpoint.h"
#include "base/release.h"
#include "seal/aead.h"
#include "seal/seal.h"
#include "slipringd/config/compose_cluster.h"
#include "slipringd/core/floor.h"
#include "slipringd/core/event_log.h"
#include "slipringd/core/seeds.h"
#include "slipringd/log.h"
#include "slipringd/notify.h"
#include "slipringd/pid_file.h"
#include "slipringd/user_files.h"
#include "slipringd/witness/socket.h"

enum {
	BURST = 64,         /* packets to read before timers are checked again */
	WAIT_MAX_MS = 1000, /* the service manager's watchdog needs a message every few seconds */
};

/* The last logged state of this witness' vote. */
enum vote { VOTE_UNKNOWN = 0, VOTE_NONE, VOTE_GIVEN };

struct witness {
	struct witness_socket packets; /* first, because it is aligned to cache lines */
	struct cluster cluster;
	struct resolver *resolver; /* NULL: no seed was given by name */
	struct reload *reload;
	uint64_t joining_ns;       /* state of event_log_joining() */
	uint64_t alive_ns;         /* time of the last watchdog message */
	struct now now;
	struct cluster_memo memo;  /* on disk */
	struct core_config config;
	struct cluster_actions actions;
	int signals;               /* a signalfd */
	int moved[2];              /* a pipe from the resolver's thread: struct moved */
	enum vote vote;
	_Atomic uint32_t absent;   /* bit i: no live member is at seed i's address */
	bool leaving, over, refused;
};

/* Message: a seed's name resolves to a new address. */
struct moved {
	uint32_t seed;
	struct peer_address address;
};

static void
clock_read(struct witness *w)
{
	struct timespec t;

	clock_gettime(CLOCK_BOOTTIME, &t); /* as io_now(): a suspend counts */
	w->now.mono_ns = (uint64_t)t.tv_sec * NS_PER_SEC + (uint64_t)t.tv_nsec;
	clock_gettime(CLOCK_REALTIME, &t);
	w->now.wall_ms = (uint64_t)t.tv_sec * MS_PER_SEC + (uint64_t)t.tv_nsec / NS_PER_MS;
}

/* --- actions of a step --------------------------------------------------------------------------- */

/* Must run before the step's packets are sent, because they may carry a vote for this epoch. */
static void
persist_floor(struct witness *w)
{
	static struct log_limit limit = LOG_LIMIT(10000);
	const struct cluster_memo memo = cluster_memo(&w->cluster);
	struct error error;

	if (cluster_memo_equal(&memo, &w->memo))
		return;
	w->memo = memo;
	if (floor_write(w->config.floor_file, &memo, &error) != STATUS_OK)
		log_limited(&limit, LOG_LEVEL_ERROR, "epoch %llu is not on disk: %s", (unsigned long long)memo.floor,
		    error.text);
}

static void
log_vote(struct witness *w)
{
	enum vote vote = cluster_votes(&w->cluster) ? VOTE_GIVEN : VOTE_NONE;
	unsigned long long epoch = cluster_topology(&w->cluster)->epoch;

	if (vote == w->vote)
		return;
	w->vote = vote;
	if (vote == VOTE_GIVEN)
		log_info("witness: has a vote from epoch %llu on", epoch);
	else
		log_info("witness: has no vote in epoch %llu: the cluster does not replicate yet, or has enough voters "
			 "without it",
		    epoch);
	notify_send("STATUS=%s in cluster %s", vote == VOTE_GIVEN ? "votes" : "has no vote", w->config.cluster.name);
}

static void
on_cluster_event(struct witness *w, const struct cluster_action *action)
{
	struct core_event event = { .epoch = cluster_topology(&w->cluster)->epoch };

	event_log_convert(&event, &w->cluster, action);
	event_log_write(&w->config.cluster, &event);
	event_log_check_address(&w->config, &event);
	w->refused |= action->news == CLUSTER_REFUSED || action->news == CLUSTER_BELOW_FLOOR;
	w->over |= w->refused || action->news == CLUSTER_LEFT;
}

static void
on_topology(struct witness *w)
{
	const struct core_event event = { .epoch = cluster_topology(&w->cluster)->epoch };

	event_log_write(&w->config.cluster, &event);
	log_vote(w);
}

static void
step_cluster(struct witness *w, const struct cluster_event *event)
{
	cluster_step(&w->cluster, w->now, event, &w->actions);
	persist_floor(w);
	for (uint32_t i = 0; i < w->actions.count; i++) {
		const struct cluster_action *action = &w->actions.list[i];

		if (action->kind == CLUSTER_SEND)
			witness_send(&w->packets, action);
		else if (action->kind == CLUSTER_NEWS)
			on_cluster_event(w, action);
		else if (action->kind == CLUSTER_TOPOLOGY)
			on_topology(w);
	}
}

/* --- input -------------------------------------------------------------------------------------- */

static void
read_packets(struct witness *w, uint32_t listener)
{
	struct cluster_event event;

	for (int i = 0; i < BURST && !w->over && witness_receive(&w->packets, listener, &event); i++) {
		clock_read(w);
		step_cluster(w, &event);
		if (!w->actions.genuine)
			event_log_unreadable(&w->config.cluster, w->actions.verdict, &event.from, w->now.mono_ns);
	}
}

static void
read_moved(struct witness *w)
{
	struct moved moved;

	if (read(w->moved[0], &moved, sizeof moved) == sizeof moved)
		step_cluster(
		    w, &(struct cluster_event){ .kind = CLUSTER_SEED, .id = moved.seed, .from = moved.address });
}

/* Called by reload_run(). */
static void
on_new_keys(void *context, const struct core_settings *settings)
{
	struct witness *w = context;

	if (settings->key_count > 0)
		envelope_rekey(&w->cluster.envelope, settings->keys, settings->key_count);
}

static void
read_settings(struct witness *w)
{
	static struct config_changes changes;
	static struct problems problems;

	log_reopen();
	reload_run(w->reload, &changes, &problems);
}

/* SIGTERM and SIGINT stop the witness at once, even while it is leaving the cluster. */
static void
read_signal(struct witness *w)
{
	struct signalfd_siginfo signal;

	if (read(w->signals, &signal, sizeof signal) != sizeof signal)
		return;
	if (signal.ssi_signo == SIGHUP) {
		read_settings(w);
	} else if (signal.ssi_signo == SIGUSR1 && !w->leaving) {
		log_info("leaving cluster %s permanently", w->config.cluster.name);
		w->leaving = true;
		step_cluster(w, &(struct cluster_event){ .kind = CLUSTER_LEAVE });
	} else if (signal.ssi_signo != SIGUSR1) {
		log_info("stopping: %s", strsignal((int)signal.ssi_signo));
		w->over = true;
	}
}

/* --- the loop ----------------------------------------------------------------------------------- */

/* Once a second: feeds the watchdog, updates the resolver's absent seeds, and logs a stalled join. */
static void
report_liveness(struct witness *w)
{
	if (w->now.mono_ns < w->alive_ns + NS_PER_SEC)
		return;
	w->alive_ns = w->now.mono_ns;
	notify_send("WATCHDOG=1");
	atomic_store_explicit(&w->absent, w->resolver ? seeds_absent(&w->cluster) : 0, memory_order_relaxed);
	if (w->cluster.standing == PEER_JOINING)
		event_log_joining(&w->cluster, w->config.seed_hosts, &w->joining_ns);
}

/* Rounds up to whole milliseconds, because a step before the deadline does nothing. */
static int
wait_ms(const struct witness *w)
{
	uint64_t deadline = cluster_deadline(&w->cluster), ms;

	if (deadline <= w->now.mono_ns)
		return 0;
	ms = (deadline - w->now.mono_ns + NS_PER_MS - 1) / NS_PER_MS;
	return ms < WAIT_MAX_MS ? (int)ms : WAIT_MAX_MS;
}

static void
run_loop(struct witness *w)
{
	struct pollfd waits[2 + SOCK_BIND_MAX] = { { w->signals, POLLIN, 0 }, { w->moved[0], POLLIN, 0 } };
	const struct sock_listeners *listeners = &w->packets.listeners;

	for (uint32_t i = 0; i < listeners->count; i++)
		waits[2 + i] = (struct pollfd){ listeners->list[i].fd, POLLIN, 0 };
	while (!w->over && !cluster_has_yielded(&w->cluster)) {
		clock_read(w);
		if (poll(waits, 2 + listeners->count, wait_ms(w)) < 0 && errno != EINTR)
			w->over = true;
		clock_read(w);
		for (uint32_t i = 0; i < listeners->count; i++)
			if (waits[2 + i].revents)
				read_packets(w, i);
		if (waits[0].revents)
			read_signal(w);
		if (waits[1].revents)
			read_moved(w);
		clock_read(w);
		if (!w->over && w->now.mono_ns >= cluster_deadline(&w->cluster))
			step_cluster(w, &(struct cluster_event){ .kind = CLUSTER_TICK });
		report_liveness(w);
	}
}

/* --- start and stop ------------------------------------------------------------------------------ */

static uint32_t
absent_seeds(void *context)
{
	return atomic_load_explicit(&((struct witness *)context)->absent, memory_order_relaxed);
}

/* Runs on the resolver's thread. A write this small to a pipe is atomic. */
static void
on_seed_moved(void *context, uint32_t i, const struct resolver_name *name)
{
	const struct witness *w = context;
	const struct moved moved = { i, name->address };

	seeds_log_moved(&w->config, name);
	if (write(w->moved[1], &moved, sizeof moved) != sizeof moved)
		log_warn("cluster: the new address of %s was not applied: %s", name->host, strerror(errno));
}

static enum status
start_cluster(struct witness *w, struct error *error)
{
	struct cluster_config *config = &w->config.cluster;

	if (floor_read(w->config.floor_file, &w->memo, error) != STATUS_OK ||
	    floor_write(w->config.floor_file, &w->memo, error) != STATUS_OK)
		return error->status;
	config->memo = w->memo;
	config->boot = seal_number();
	clock_read(w);
	if (!cluster_init(&w->cluster, config, w->now, seal_number()))
		return error_set(error, STATUS_NO_MEMORY, "no memory for %u members", config->members_max);
	return STATUS_OK;
}

/* Signals are blocked and read from a signalfd, so they interrupt nothing. */
static int
open_signals(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGHUP);
	sigaddset(&set, SIGUSR1);
	sigprocmask(SIG_BLOCK, &set, NULL);
	return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

static ON_MAIN enum status
start_witness(struct witness *w, const struct config *config, struct error *error)
{
	struct resolver_config seeds = { .absent = absent_seeds, .on_moved = on_seed_moved, .context = w };

	if (!seal_start())
		return error_set(error, STATUS_UNAVAILABLE, "cannot initialize libsodium");
	aead_start();
	if (user_files_prepare(config, error) != STATUS_OK || compose_cluster(config, &w->config, error) != STATUS_OK ||
	    compose_floor(config, &w->config, error) != STATUS_OK)
		return error->status;
	w->signals = open_signals();
	if (w->signals < 0 || pipe2(w->moved, O_CLOEXEC) != 0)
		return error_set(error, STATUS_UNAVAILABLE, "no descriptors: %s", strerror(errno));
	if (witness_open(&w->packets, config, error) != STATUS_OK || start_cluster(w, error) != STATUS_OK)
		return error->status;
	return seeds_watch(&w->config, &seeds, &w->resolver, error);
}

enum status
witness_run(const struct config *config, struct reload *reload, enum witness_end *end, struct error *error)
{
	static struct witness w; /* too large for a stack */
	char address[PEER_TEXT_SIZE];

	log_info("slipringd %s (%s) starting as a witness%s%s", SLIPRING_VERSION, build_commit,
	    *config->file ? ", configuration " : "", config->file);
	if (start_witness(&w, config, error) != STATUS_OK)
		return error->status; /* the process exits, which frees everything */
	w.reload = reload;
	w.reload->rekey = on_new_keys;
	w.reload->context = &w;
	reload_init(w.reload, config, NULL, NULL);
	peer_text_print(&w.config.cluster.address, address);
	pid_file_write(config->pid_file);
	log_info("ready: witness of cluster %s, at %s", w.config.cluster.name, address);
	notify_send("READY=1\nSTATUS=joining cluster %s", w.config.cluster.name);
	run_loop(&w);
	*end = w.refused ? WITNESS_REFUSED : w.over ? WITNESS_STOPPED : WITNESS_YIELDED;
	if (*end != WITNESS_YIELDED)
		notify_send("STOPPING=1");
	if (w.leaving)
		log_info("cluster %s: %s", w.config.cluster.name,
		    w.cluster.left ? "left" : "stopped before the leave was confirmed");
	resolver_stop(w.resolver);
	cluster_deinit(&w.cluster);
	if (*end != WITNESS_YIELDED)
		return STATUS_OK;
	log_warn("another history of the cluster is kept. This witness starts again, and joins it");
	return floor_write(w.config.floor_file, &(struct cluster_memo){}, error);
}
