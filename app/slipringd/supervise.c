#include "supervise.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <arpa/inet.h>

#include "busy.h"
#include "clock.h"
#include "slipringd/worker/receive_health.h"
#include "log.h"
#include "nic.h"
#include "notify.h"
#include "insight/record.h"
#include "store/calendar.h"
#include "store/queues.h"
#include "watchdog.h"

enum { STATUS_FORCED = 130, PATIENCE_MS = 1000, LOOK_MS = 250, TRIM_MS = 100 };
enum { REFILL_BUFFERS = 2 * BURST_MAX }; /* drivers refill a receive queue in batches, or not at all */

static struct timespec asked; /* when the latest signal came that counted; set before the handler is, and by it */
static atomic_bool hurry;

static void
stop_signals(sigset_t *set)
{
	sigemptyset(set);
	sigaddset(set, SIGTERM);
	sigaddset(set, SIGINT);
}

void
supervise_block_signals(void)
{
	sigset_t set;

	stop_signals(&set);
	sigaddset(&set, SIGHUP);
	sigprocmask(SIG_BLOCK, &set, NULL);
	signal(SIGPIPE, SIG_IGN); /* a reader of our log or socket may leave */
	signal(SIGXFSZ, SIG_IGN); /* a file that reaches RLIMIT_FSIZE is a disk error like any other */
}

/* timeout(1) and shells signal a process and then its group: at once, that is one wish, not two. */
static void
press(int number)
{
	struct timespec now;

	(void)number;
	clock_gettime(CLOCK_MONOTONIC, &now);
	if ((now.tv_sec - asked.tv_sec) * 1000 + (now.tv_nsec - asked.tv_nsec) / 1000000 < PATIENCE_MS)
		return;
	if (atomic_exchange(&hurry, true))
		_exit(STATUS_FORCED);
	asked = now;
}

/* From here on a signal is impatience. */
static void
arm_press(const sigset_t *set)
{
	struct sigaction action = { .sa_handler = press, .sa_flags = SA_RESTART };

	clock_gettime(CLOCK_MONOTONIC, &asked);
	sigaction(SIGTERM, &action, NULL);
	sigaction(SIGINT, &action, NULL);
	pthread_sigmask(SIG_UNBLOCK, set, NULL);
}

static struct receive_counts
listen_to(const struct node *node, uint32_t worker)
{
	const struct io_config *io = &node_config(node)->io;
	bool kernels = io_uses_interfaces(&io->profile);
	struct receive_counts figures = { 0 };
	struct port_info info;

	if (!io_has_card(io))
		return figures;
	while (strcmp(io->interfaces[figures.interface], io->interfaces[worker]) != 0)
		figures.interface++;
	node_port_info(node, worker, &info);
	figures.missed = info.rx_missed + info.rx_nombuf;
	figures.shares_port = info.queue > 0;
	figures.out_of_buffers = info.buffers_free < REFILL_BUFFERS;
	figures.arrived = kernels ? nic_received(info.interface) : 0;
	figures.received = counter_read(node_counters(node, worker), COUNTER_RX_FRAMES);
	return figures;
}

static uint32_t
find_stalled(struct watchdog *watchdog, const struct node *node)
{
	static struct log_limit limit = LOG_LIMIT(10000);
	uint64_t polls[WORKER_MAX];

	for (uint32_t i = 0; i < watchdog->worker_count; i++)
		polls[i] = counter_read(node_counters(node, i), COUNTER_POLLS);
	uint32_t stalled = watchdog_step(watchdog, polls);
	if (stalled) {
		log_limited(&limit, LOG_LEVEL_ERROR, "worker %d has not polled for %d ms", __builtin_ctz(stalled),
		    WATCHDOG_STEP_MS);
		notify_send("STATUS=worker %d has stalled", __builtin_ctz(stalled));
	}
	return stalled;
}

static uint32_t
find_deaf(struct receive_health *receive_health, const struct node *node)
{
	static struct log_limit limit = LOG_LIMIT(10000);
	static uint64_t switches;
	struct receive_counts figures[WORKER_MAX];
	struct links_report links;
	struct port_info info;

	node_links(node, &links);
	if (links.switches != switches) /* another interface counts the frames now */
		receive_health_init(receive_health, receive_health->worker_count);
	switches = links.switches;
	for (uint32_t i = 0; i < receive_health->worker_count; i++)
		figures[i] = listen_to(node, i);
	uint32_t deaf = receive_health_step(receive_health, figures);
	if (deaf) {
		const struct io_config *io = &node_config(node)->io;
		bool xdp = strcmp(io->profile.driver, "net_af_xdp") == 0;

		node_port_info(node, (uint32_t)__builtin_ctz(deaf), &info);
		log_limited(&limit, LOG_LEVEL_ERROR, "worker %d has a stalled receive queue on port %s: %s",
		    __builtin_ctz(deaf), info.interface,
		    xdp ? "is its XDP program still attached (ip link show)?" :
		    "the driver drops the frames; see rx_missed and rx_nombuf in /workers");
		notify_send("STATUS=worker %d has a stalled receive queue", __builtin_ctz(deaf));
	}
	return deaf;
}

static void
find_busy(struct busy *busy, const struct node *node, struct condition *condition)
{
	uint32_t shares[WORKER_MAX];
	uint64_t cycles[WORKER_MAX];

	for (uint32_t i = 0; i < busy->worker_count; i++)
		cycles[i] = counter_read(node_counters(node, i), COUNTER_BUSY_CYCLES);
	busy_step(busy, io_cycles(), cycles, shares);
	for (uint32_t i = 0; i < busy->worker_count; i++)
		atomic_store_explicit(&condition->busy[i], shares[i], memory_order_relaxed);
}

/* RFC 4862 5.4.5: an operator has to know. */
static void
tell_duplicates(const struct node *node, uint32_t *told)
{
	uint32_t found = node_duplicates(node), fresh = found & ~*told;
	char address[INET6_ADDRSTRLEN];

	for (; fresh; fresh &= fresh - 1) {
		inet_ntop(AF_INET6, node_config(node)->ipv6[__builtin_ctz(fresh)], address, sizeof address);
		log_error("address %s belongs to another host of this network; this node does not use it", address);
	}
	*told = found;
}

/* Only the first one is logged. Returns whether there was one. */
static bool
report_evicted_queue(const struct node *node)
{
	char quoted[4 * QUEUE_NAME_MAX + 2];
	struct writer out = writer_of(quoted, sizeof quoted);
	struct view name = { 0 };

	for (uint32_t i = 0; name.len == 0 && i < store_shard_count(node_store(node)); i++)
		name = shard_first_evicted_queue(store_shard(node_store(node), i));
	if (name.len == 0)
		return false;
	record_quote(&out, name);
	log_warn("the full cache has evicted a queue that clients wait on, with all its entries. Set eviction to "
	    "auto, volatile or none, give queues no expiry, or raise memory. The key was %.*s",
	    (int)(out.at - (uint8_t *)quoted), quoted);
	return true;
}

/* A worker notes such a hash again and again, until it is deleted. */
static void
report_damaged_hashes(const struct node *node)
{
	static struct log_limit limit = LOG_LIMIT(600000);
	uint8_t name[CALENDAR_NAME_MAX], quoted[4 * CALENDAR_NAME_MAX + 2], database;

	for (uint32_t i = 0; i < store_shard_count(node_store(node)); i++) {
		const uint32_t len = calendar_take_damage(store_shard(node_store(node), i), name, &database);
		struct writer out = writer_of(quoted, sizeof quoted);

		if (len == 0)
			continue;
		record_quote(&out, view_of(name, len));
		log_limited(&limit, LOG_LEVEL_ERROR, "the expired fields of a damaged hash cannot be removed; delete "
		    "the key %.*s of database %u", (int)(out.at - quoted), (const char *)quoted, database);
	}
}

/*
 * Reports the first card that has failed for good. The service manager gets no STOPPING=1, so its watchdog still ends
 * a process that hangs in the driver of the dead card.
 */
static ON_MAIN bool
find_failed_card(const struct supervision *supervision)
{
	const struct io_config *io = &node_config(supervision->node)->io;
	uint32_t failed = 0;

	io_run_timers();
	for (uint32_t i = 0; i < io->worker_count; i++) {
		const char *interface, *reason = node_port_failure(supervision->node, i, &interface);

		if (reason && !failed) {
			log_error("interface %s: %s; the node exits, and a restart sets the card up again",
			    interface, reason);
			notify_send("STATUS=interface %s: %s", interface, reason);
		}
		failed |= (uint32_t)(reason != NULL) << i;
	}
	if (failed)
		atomic_store_explicit(&supervision->condition->deaf, failed, memory_order_relaxed);
	return failed != 0;
}

static void
watch(struct watchdog *watchdog, struct receive_health *receive_health, const struct supervision *supervision)
{
	uint32_t stalled = find_stalled(watchdog, supervision->node), deaf = find_deaf(receive_health, supervision->node);

	atomic_store_explicit(&supervision->condition->stalled, stalled, memory_order_relaxed);
	atomic_store_explicit(&supervision->condition->deaf, deaf, memory_order_relaxed);
	if (!stalled && !deaf)
		notify_send("WATCHDOG=1");
}

/* After a flush, giving back all memory of a large node would take longer than the service manager's watchdog waits. */
static void
trim_shards(struct store *store)
{
	static uint32_t next;
	const uint64_t until_ms = clock_ms() + TRIM_MS;

	for (uint32_t i = 0; i < store_shard_count(store) && clock_ms() < until_ms; i++)
		shard_trim(store_shard(store, next++ % store_shard_count(store)));
}

/* The next signal; negative when none has come until then. */
static int
wait_for_signal(const sigset_t *set, uint64_t until_ms)
{
	uint64_t now_ms = clock_ms(), left_ms = until_ms > now_ms ? until_ms - now_ms : 0;
	const struct timespec left = { (time_t)(left_ms / MS_PER_SEC), (long)(left_ms % MS_PER_SEC * NS_PER_MS) };

	return sigtimedwait(set, NULL, &left);
}

int
supervise_run(const struct supervision *supervision)
{
	struct node *node = supervision->node;
	struct watchdog watchdog;
	struct receive_health receive_health;
	struct busy busy;
	uint64_t step_ms = clock_ms() + WATCHDOG_STEP_MS; /* when the next one is due, however many signals come */
	uint32_t duplicates = 0;
	sigset_t set;
	bool with_cluster, has_lost_queue = false;
	int number;

	stop_signals(&set);
	sigaddset(&set, SIGHUP);
	watchdog_init(&watchdog, node_config(node)->io.worker_count);
	receive_health_init(&receive_health, node_config(node)->io.worker_count);
	busy_init(&busy, node_config(node)->io.worker_count, io_cycles());
	node_note_usage(node);
	do {
		if (find_failed_card(supervision))
			return SUPERVISE_CARD_FAILED;
		number = wait_for_signal(&set, step_ms < clock_ms() + LOOK_MS ? step_ms : clock_ms() + LOOK_MS);
		if (number == SIGHUP)
			supervision->reload(supervision->context);
		if (number < 0 && errno == EINTR) /* the process was stopped, and its workers with it */
			step_ms = clock_ms() + WATCHDOG_STEP_MS;
		if (supervision->look)
			supervision->look(supervision->context);
		if (node_config(node)->transparent_huge == ARENA_HUGE_NOTHING) /* memory is scarce: trim more often */
			trim_shards(node_store(node));
		if (clock_ms() >= step_ms) {
			watch(&watchdog, &receive_health, supervision);
			find_busy(&busy, node, supervision->condition);
			tell_duplicates(node, &duplicates);
			has_lost_queue = has_lost_queue || report_evicted_queue(node);
			report_damaged_hashes(node);
			trim_shards(node_store(node));
			node_note_usage(node);
			if (supervision->step)
				supervision->step(supervision->context);
			step_ms = clock_ms() + WATCHDOG_STEP_MS;
		}
		if (node_core(node) && core_phase(node_core(node)) == CORE_REFUSED)
			return SUPERVISE_REFUSED;
		if (node_core(node) && core_has_yielded(node_core(node)) && (number < 0 || number == SIGHUP))
			return SUPERVISE_YIELDED;
		with_cluster = node_core(node) && core_is_stopped(node_core(node));
	} while ((number < 0 || number == SIGHUP) && !with_cluster);
	sigdelset(&set, SIGHUP);
	arm_press(&set);
	atomic_store_explicit(&supervision->condition->stopping, true, memory_order_relaxed);
	log_info("stopping: %s", with_cluster ? "the operator has stopped the cluster" : strsignal(number));
	notify_send("STOPPING=1");
	return with_cluster ? SIGTERM : number;
}

const atomic_bool *
supervise_hurry(void)
{
	return &hurry;
}
