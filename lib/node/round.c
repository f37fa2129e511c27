/*
 * The steps of the control core's round. Packets come first and the number of mails is bounded, so that a flood of
 * operations delays no heartbeat. Everything that the steps have posted leaves at the round's end.
 */
#include "node/state.h"

/* Workers end their rounds without notice, so the core looks this often while a table waits for them. */
#define TABLE_POLL_NS NS_PER_MS

enum { TICKS_MAX = 8 }; /* of the cluster in a round; each sends at least a bundle */

enum step {
	STEP_PACKETS,
	STEP_COMMANDS,
	STEP_MAIL,
	STEP_FORWARD_TICK,
	STEP_FORWARD,
	STEP_FORWARD_MAIL,
	STEP_HALT,
	STEP_REPLICATE_JOBS,
	STEP_REPLICATE,
	STEP_REPLICATE_MAIL,
	STEP_DISKS, /* these two only with a log */
	STEP_CLUSTER_SYNC,
	STEP_CLUSTER,
	STEP_FLUSH,
	STEP_PUBLISH,
	STEP_END,
};

void
node_logic_begin(struct node_logic *logic, struct now now)
{
	logic->now = now;
	logic->step = STEP_PACKETS;
	logic->ticks = 0;
	logic->busy = false;
}

/* The cluster's time starts with its first step. Packets sent before the network is up would be lost. */
static bool
may_tick(const struct node_logic *logic)
{
	return logic->linked && !logic->over;
}

/* A worker does not wake the core for SENTINEL FAILOVER, because the requests for leases do that often enough. */
static ON_CORE bool
take_failover(struct node_logic *logic)
{
	const uint8_t state = atomic_load_explicit(&logic->failover, memory_order_relaxed);

	if (state == FAILOVER_RUNNING && logic->config.cluster->handover.heir == 0)
		atomic_store(&logic->failover, FAILOVER_NONE);
	if (state != FAILOVER_ASKED)
		return false;
	atomic_store(&logic->failover, FAILOVER_RUNNING);
	return node_logic_event(logic, &(struct cluster_event){ .kind = CLUSTER_HANDOVER });
}

/* Returns whether another tick follows in this round, because the step had no room for all packets. */
static ON_CORE bool
tick_cluster(struct node_logic *logic, struct node_action *action)
{
	if (!may_tick(logic))
		return false;
	if (!take_failover(logic)) {
		if (logic->now.mono_ns < cluster_deadline(logic->config.cluster))
			return false;
		node_logic_event(logic, &(struct cluster_event){ .kind = CLUSTER_TICK });
	}
	action->kind = NODE_STEPPED;
	return link_has_ready(&logic->config.cluster->link) && ++logic->ticks < TICKS_MAX;
}

bool
node_logic_next(struct node_logic *logic, struct node_action *action)
{
	bool again = false;

	*action = (struct node_action){ .kind = NODE_NOTHING };
	switch ((enum step)logic->step) {
	case STEP_PACKETS:
		action->kind = NODE_READ_PACKETS;
		break;
	case STEP_COMMANDS:
		action->kind = NODE_READ_COMMANDS;
		break;
	case STEP_MAIL:
		action->kind = NODE_READ_MAIL;
		break;
	case STEP_FORWARD_TICK:
		forwarding_tick(logic);
		break;
	case STEP_FORWARD:
		again = forwarding_send(logic, action);
		break;
	case STEP_FORWARD_MAIL:
	case STEP_REPLICATE_MAIL:
		again = outgoing_next(logic, action);
		break;
	case STEP_HALT:
		halt_step(logic, action);
		break;
	case STEP_REPLICATE_JOBS:
		again = replication_run_jobs(logic, action);
		break;
	case STEP_REPLICATE:
		replication_step(logic, action);
		tracking_step(logic);
		broadcasting_step(logic);
		break;
	case STEP_DISKS:
		disks_note_writes(logic);
		disks_send_reports(logic);
		votes_step(logic, action);
		break;
	case STEP_CLUSTER_SYNC:
		cluster_sync_step(logic, action);
		break;
	case STEP_CLUSTER:
		again = tick_cluster(logic, action);
		break;
	case STEP_FLUSH:
		action->kind = NODE_FLUSH_PACKETS;
		break;
	case STEP_PUBLISH:
		publish_step(logic, action);
		break;
	case STEP_END:
		return false;
	}
	logic->step += !again;
	if (logic->step == STEP_DISKS && !logic->config.persistence)
		logic->step = STEP_CLUSTER;
	return true;
}

uint64_t
node_logic_deadline(const struct node_logic *logic, struct now now)
{
	uint64_t deadline =
	    now_earlier(forward_deadline(&logic->forward), replication_deadline(&logic->replication, now));

	deadline = now_earlier(deadline, watch_deadline(&logic->watch, now));
	deadline = now_earlier(deadline, logic->broadcast.due_ns);
	if (logic->config.persistence)
		deadline = now_earlier(deadline, disks_deadline(logic));
	if (tables_wait(logic))
		deadline = now_earlier(deadline, now.mono_ns + TABLE_POLL_NS);
	if (may_tick(logic))
		deadline = now_earlier(deadline, cluster_deadline(logic->config.cluster));
	return deadline;
}
