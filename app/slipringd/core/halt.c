/*
 * The graceful stop of a cluster node. The main thread waits until other nodes lead or own its slots (node/halt.c). The
 * node then stays a member while it has clients, and forwards their requests. Finally it leaves the cluster.
 */
#include <time.h>

#include "serve/notify/sentinel.h"
#include "slipringd/core/state.h"
#include "slipringd/log.h"
#include "slipringd/notify.h"

#define POLL_NS (5 * NS_PER_MS)
#define REPORT_FIRST_NS NS_PER_SEC
#define REPORT_NS (5 * NS_PER_SEC)
#define EXTENSION_NS (60 * NS_PER_SEC) /* covers the next report, or else the rest of the stop */

static void
sleep_briefly(void)
{
	nanosleep(&(struct timespec){ 0, POLL_NS }, NULL);
}

/* A resync may take longer than the service manager's stop timeout, so that is extended. */
static void
report_waiting(uint8_t halt, uint64_t waited_ns)
{
	if (halt == HALT_RESYNCS || halt == HALT_DRAINS)
		log_info("stopping: waiting for other nodes to get keys that depend on this one, for %u s now; "
		    "a second signal ends the wait, and these keys may be lost", (unsigned)(waited_ns / NS_PER_SEC));
	notify_send("EXTEND_TIMEOUT_USEC=%llu\nSTATUS=giving its keys to other nodes",
	    (unsigned long long)(EXTENSION_NS / NS_PER_US));
}

/* The core decides when the wait is over. The timeout here only covers a core that has stopped running rounds. */
static uint8_t
await_handover(const struct core *core, const atomic_bool *hurry)
{
	uint64_t timeout_ns = core->config.cluster.leave_ns + NS_PER_SEC;
	uint64_t end_ns = timeout_ns, report_ns = REPORT_FIRST_NS;
	uint32_t ticks = atomic_load(&core->ticks);
	uint8_t halt = HALT_WANTED;

	for (uint64_t ns = 0; ns < end_ns && halt < HALT_DONE && !atomic_load(hurry); ns += POLL_NS) {
		uint32_t ticks_before = ticks;

		sleep_briefly();
		halt = atomic_load(&core->logic.halt);
		ticks = atomic_load(&core->ticks);
		if (ticks != ticks_before)
			end_ns = ns + timeout_ns;
		if (ns >= report_ns) {
			report_ns += REPORT_NS;
			report_waiting(halt, ns);
		}
	}
	return halt;
}

/*
 * A former leader ends its connections, and their clients connect again before they hear of the new one. If they were
 * refused, Jedis would report errors, and StackExchange.Redis would keep its commands for this node for 5 s.
 */
static void
await_sentinel_clients(const atomic_bool *hurry)
{
	for (uint64_t ns = 0; ns < 2 * SENTINEL_ANNOUNCE_MS * NS_PER_MS && !atomic_load(hurry); ns += POLL_NS)
		sleep_briefly();
}

void
core_hand_over(struct core *core, const atomic_bool *hurry)
{
	const char *name = core->config.cluster.name;
	enum core_phase phase = core_phase(core);
	uint8_t halt;

	if (!core->started || phase == CORE_JOINING || phase >= CORE_LEFT)
		return;
	atomic_store(&core->logic.halt, HALT_WANTED);
	mailbox_kick(peer_io_bell(core->io));
	halt = await_handover(core, hurry);
	if (halt == HALT_DONE)
		log_info("cluster %s: other nodes have taken over", name);
	else if (halt == HALT_DRAINED)
		log_info("cluster %s: other nodes own the keys of this one now", name);
	else if (halt == HALT_ON_DISK)
		log_info("cluster %s: the keys of this node stay on its disk until it starts again", name);
	else if (halt != HALT_ALONE)
		log_warn("cluster %s: stopped before other nodes had taken over; keys that only this node had are lost",
		    name);
	if (halt == HALT_DONE && core->config.cluster.clients.has_sentinel)
		await_sentinel_clients(hurry);
}

/* With replication, a stopped node remains an owner of its slots and resumes them when it returns. */
static bool
remains_owner(uint8_t halt)
{
	return halt == HALT_RESYNCS || halt == HALT_UNDER_WAY || halt == HALT_DONE || halt == HALT_EXPIRED ||
	    halt == HALT_WITH_CLUSTER || halt == HALT_ON_DISK;
}

void
core_leave(struct core *core, const atomic_bool *hurry)
{
	uint8_t halt = atomic_load(&core->logic.halt);
	/* If draining has already timed out, do not wait for it a second time. */
	bool drain_failed = halt == HALT_DRAINS || halt == HALT_DRAIN_EXPIRED;
	uint64_t timeout_ns = NS_PER_SEC + (drain_failed ? 0 : core->config.cluster.leave_ns);

	if (!core->started || remains_owner(halt) ||
	    !core_command(core, &(struct core_command){ .kind = CLUSTER_LEAVE }))
		return;
	for (uint64_t ns = 0; ns < timeout_ns && core_phase(core) < CORE_LEFT && !atomic_load(hurry); ns += POLL_NS)
		sleep_briefly();
	log_info("cluster %s: %s", core->config.cluster.name,
	    core_phase(core) == CORE_LEFT ? "left" : "stopped before the leave was confirmed");
}
