/*
 * A node is about to stop. Other nodes take over the lead of its slots, or get the slots, before its process ends.
 * departure.h decides how long to wait; this file supplies the facts and carries the decision out.
 */
#include "node/state.h"

#define SPREAD_NS (2 * NS_PER_SEC) /* at most, for all running nodes to get the table that stops them */

/* Whether this node's next process can offer the keys of this one. */
static bool
counts_on_disk(const struct node_logic *logic)
{
	return logic->config.persistence && logic->config.cluster->authority.committed.has_disks;
}

static ON_CORE enum node_halt
begin_halt(struct node_logic *logic, struct node_action *action)
{
	const struct cluster *cluster = logic->config.cluster;
	struct replication *repl = &logic->replication;

	departure_begin(&logic->departure, &cluster->config, logic->now.mono_ns);
	replication_forget_refusals(repl); /* a replica may have room by now, and its resync may take long */
	if (repl->ring && repl->replicated && (counts_on_disk(logic) ? cluster->standing <= PEER_ALIVE :
	    repl->ring->topology.replication > 1 && cluster->standing == PEER_ALIVE))
		return HALT_RESYNCS;
	if (node_logic_is_alone(logic))
		return HALT_ALONE;
	if (node_logic_event(logic, &(struct cluster_event){ .kind = CLUSTER_DRAIN }))
		action->kind = NODE_STEPPED;
	return HALT_DRAINS;
}

static ON_CORE enum departure_phase
step_departure(struct node_logic *logic, bool drains)
{
	struct departure_facts facts = { .pages = logic->replication.counters.resync_pages_out };
	enum departure_phase phase;

	facts.stake = node_logic_survey(logic)->stake;
	/* While a node is in an in-sync set, a later table may keep it as the only member. So it must not end yet. */
	facts.released = !tables_wait(logic) && (drains ? cluster_is_free(logic->config.cluster) :
	    facts.stake.held == 0 && replication_is_idle(&logic->replication));
	phase = departure_step(&logic->departure, &facts, logic->now.mono_ns);
	if (phase == DEPARTURE_RESYNC)
		logic->replication.paused = false; /* a paused resync would never deliver the keys */
	return phase;
}

static ON_CORE enum node_halt
continue_drain(struct node_logic *logic)
{
	enum departure_phase phase = step_departure(logic, true);

	return phase == DEPARTURE_DONE ? HALT_DRAINED : phase == DEPARTURE_EXPIRED ? HALT_DRAIN_EXPIRED : HALT_DRAINS;
}

/* Whether no other node can take over any of the slots that this node has, and none is being resynced from it. */
static bool
is_alone_in_sync(const struct node_logic *logic)
{
	const struct stake *stake = &logic->survey.stake;

	return stake->held > 0 && stake->held == stake->sole && stake->resyncing == 0;
}

static ON_CORE enum node_halt
continue_handover(struct node_logic *logic)
{
	static const enum node_halt halts[] = {
		[DEPARTURE_RESYNC] = HALT_RESYNCS, [DEPARTURE_HANDOVER] = HALT_UNDER_WAY,
		[DEPARTURE_DONE] = HALT_DONE, [DEPARTURE_EXPIRED] = HALT_EXPIRED,
	};
	enum departure_phase phase = step_departure(logic, false);
	bool withdraws = phase != DEPARTURE_RESYNC;

	logic->replication.reports_due |= logic->replication.halts != withdraws;
	logic->replication.halts = withdraws;
	if (withdraws && phase != DEPARTURE_DONE && counts_on_disk(logic) &&
	    (phase == DEPARTURE_EXPIRED || is_alone_in_sync(logic)))
		return HALT_ON_DISK;
	return halts[phase];
}

static enum node_halt
stop_with_cluster(struct node_logic *logic)
{
	const struct cluster *cluster = logic->config.cluster;

	logic->replication.halts = true;
	for (uint16_t i = 0; i < cluster->members.count && logic->now.mono_ns < logic->stopped_ns + SPREAD_NS; i++) {
		const struct member *member = members_at(&cluster->members, i);

		if (member != cluster->self && member->record.state < PEER_SUSPECTED &&
		    member->epoch < cluster_topology(cluster)->epoch)
			return HALT_WITH_CLUSTER;
	}
	return HALT_ON_DISK;
}

void
halt_step(struct node_logic *logic, struct node_action *action)
{
	uint8_t halt = atomic_load_explicit(&logic->halt, memory_order_relaxed);

	if (logic->stopped_ns == 0 && cluster_is_stopped(logic->config.cluster))
		logic->stopped_ns = logic->now.mono_ns;
	if (halt == HALT_NONE || halt >= HALT_DONE)
		return;
	if (logic->config.cluster->authority.is_disputed && counts_on_disk(logic)) { /* no table would follow */
		atomic_store(&logic->halt, HALT_ON_DISK);
		return;
	}
	if (logic->stopped_ns != 0) {
		atomic_store(&logic->halt, stop_with_cluster(logic));
		return;
	}
	/* A farewell may be lost, so each table repeats it. It takes a round, as each event replaces the actions. */
	if (logic->farewell_epoch != cluster_topology(logic->config.cluster)->epoch + 1) {
		logic->farewell_epoch = cluster_topology(logic->config.cluster)->epoch + 1;
		if (node_logic_event(logic, &(struct cluster_event){ .kind = CLUSTER_FAREWELL }))
			action->kind = NODE_STEPPED;
		return;
	}
	if (halt == HALT_WANTED)
		halt = begin_halt(logic, action);
	if (halt == HALT_DRAINS)
		halt = continue_drain(logic);
	else if (halt != HALT_ALONE)
		halt = continue_handover(logic);
	atomic_store(&logic->halt, halt);
}
