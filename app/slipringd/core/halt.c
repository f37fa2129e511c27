/*
 * A node of a cluster is about to stop. First others take its slots, or lead them. Then it stays a member for as long as it has clients, and forwards what
 * they ask. At last it says goodbye.
 */
#include <time.h>

#include "slipringd/core/state.h"
#include "slipringd/log.h"
#include "slipringd/notify.h"

#define KEEPING_TOLD_NS (5 * NS_PER_SEC) /* while others get what only this node has */

/* --- the core ------------------------------------------------------------------------------ */

bool
core_halt_is_alone(const struct core *core)
{
	const struct members *members = &core->cluster.members;

	for (uint16_t i = 0; i < members->count; i++)
		if (members_at(members, i) != core->cluster.self && member_live(members_at(members, i)) && !member_is_witness(members_at(members, i)))
			return false;
	return true;
}

static ON_CORE uint8_t
begin(struct core *core)
{
	struct copies *copies = &core->copies;

	if (copies->ring && copies->copied && copies->named && copies->ring->topology.replication > 1) {
		copies->reports_due = copies->halts = true;
		return HALT_UNDER_WAY;
	}
	if (core_halt_is_alone(core))
		return HALT_ALONE;
	core_step(core, &(struct cluster_event){ .kind = CLUSTER_DRAIN });
	return HALT_DRAINS;
}

/* Workers know the table in which this node owns nothing, and others have all its keys. */
static bool
is_drained(const struct core *core)
{
	return cluster_is_free(&core->cluster) && !core_ring_waits(core);
}

void
core_halt_round(struct core *core)
{
	uint8_t halt = atomic_load_explicit(&core->halt, memory_order_relaxed);

	if (halt == HALT_WANTED)
		atomic_store(&core->halt, begin(core));
	else if (halt == HALT_UNDER_WAY && copies_is_idle(&core->copies))
		atomic_store(&core->halt, HALT_DONE);
	else if (halt == HALT_DRAINS && is_drained(core))
		atomic_store(&core->halt, HALT_DRAINED);
}

/* --- main ---------------------------------------------------------------------------------- */

static bool
has_handed_over(const struct core *core)
{
	return atomic_load(&core->halt) >= HALT_DONE;
}

static bool
has_left(const struct core *core)
{
	return core_phase(core) >= CORE_LEFT;
}

/* Other nodes get what only this one has. That may take longer than the service manager waits for an end, so it is told. */
static void
tell_keeping(uint64_t ns)
{
	log_info("other nodes are getting the keys that only this node has, for %u s now; a second signal ends it, and they are lost", (unsigned)(ns / NS_PER_SEC));
	notify_send("EXTEND_TIMEOUT_USEC=%llu\nSTATUS=giving its keys to other nodes", (unsigned long long)(3 * KEEPING_TOLD_NS / NS_PER_US));
}

/* Waits for so long, and longer while other nodes are filled with what this one has. */
static void
await(const struct core *core, bool (*is_over)(const struct core *core), uint64_t bound_ns, const atomic_bool *hurry)
{
	const struct timespec step = { 0, 5 * 1000 * 1000 };
	uint64_t end_ns = bound_ns, told_ns = 0;

	for (uint64_t ns = 0; ns < end_ns && !is_over(core) && !atomic_load(hurry); ns += (uint64_t)step.tv_nsec) {
		nanosleep(&step, NULL);
		if (!atomic_load_explicit(&core->keeps, memory_order_relaxed))
			continue;
		end_ns = ns + bound_ns;
		if (ns >= told_ns + KEEPING_TOLD_NS) {
			told_ns = ns;
			tell_keeping(ns);
		}
	}
}

void
core_hand_over(struct core *core, const atomic_bool *hurry)
{
	const char *name = core->config.cluster.name;
	uint8_t halt;

	if (!core->started || core_phase(core) != CORE_MEMBER)
		return;
	atomic_store(&core->halt, HALT_WANTED);
	mailbox_kick(peer_io_bell(core->io));
	await(core, has_handed_over, core->config.cluster.leave_ns + NS_PER_SEC, hurry);
	halt = atomic_load(&core->halt);
	if (halt == HALT_DONE)
		log_info("cluster %s: other nodes have taken over", name);
	else if (halt == HALT_DRAINED)
		log_info("cluster %s: other nodes own the keys of this one now", name);
	else if (halt == HALT_UNDER_WAY)
		log_warn("cluster %s: stopped before other nodes had taken over; what only this node had is lost", name);
}

void
core_leave(struct core *core, const atomic_bool *hurry)
{
	uint8_t halt = atomic_load(&core->halt);
	/* Who could not give its slots away in all that time need not ask again. */
	uint64_t bound_ns = NS_PER_SEC + (halt == HALT_DRAINS ? 0 : core->config.cluster.leave_ns);

	/* With copies it stays their owner, and comes back. */
	if (!core->started || halt == HALT_UNDER_WAY || halt == HALT_DONE ||
	    !core_command(core, &(struct core_command){ .kind = CLUSTER_LEAVE }))
		return;
	await(core, has_left, bound_ns, hurry);
	log_info("cluster %s: %s", core->config.cluster.name, core_phase(core) == CORE_LEFT ? "left" : "gone without goodbye");
}
