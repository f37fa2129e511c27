/*
 * PERSISTENCE_CLUSTER_SYNC, for WAITAOF: every member that is in sync in some slot syncs its log.
 *
 * A write that was acknowledged before the ticket was taken is in the logs of its slot's in-sync set, and a node that
 * joins that set later has it on disk. So the ticket is done when all these members of one epoch have synced.
 */
#include "node/state.h"

#define REPEAT_NS (100 * NS_PER_MS)

static struct persistence_tickets *
tickets_of(const struct node_logic *logic, enum persistence_task task)
{
	return &logic->config.persistence->tickets[task];
}

static void
post(struct node_logic *logic, uint16_t position, enum repl_kind kind, uint64_t run)
{
	struct cluster *cluster = logic->config.cluster;
	const struct ring_topology *ring = cluster_topology(cluster);
	uint8_t head[REPL_HEAD_LEN];

	repl_record_compose(&(struct repl_record){ .kind = (uint8_t)kind, .epoch = ring->epoch, .run = run }, head);
	cluster_post(cluster, logic->now, ring->members[position].id, view_of(head, sizeof head), view_of(NULL, 0), 0);
	logic->busy = true;
}

/* Positions are those of one table. */
static void
follow_epoch(struct node_logic *logic)
{
	struct cluster_sync *sync = &logic->cluster_sync;
	uint64_t epoch = cluster_topology(logic->config.cluster)->epoch;

	if (sync->epoch == epoch)
		return;
	sync->epoch = epoch;
	sync->ticket = 0;
	memset(sync->members, 0, cluster_topology(logic->config.cluster)->count * sizeof *sync->members);
	sync->has_requests = false;
}

/* --- a member that is asked ------------------------------------------------------------------- */

static void
take_request(struct node_logic *logic, uint16_t position, uint64_t run)
{
	struct cluster_sync *sync = &logic->cluster_sync;
	struct cluster_sync_member *member = &sync->members[position];

	if (run < member->run || (run == member->run && member->own_ticket != 0))
		return;
	member->run = run;
	member->own_ticket = ++tickets_of(logic, PERSISTENCE_SYNC)->asked;
	sync->has_requests = sync->wakes_log = true;
}

static void
answer_requests(struct node_logic *logic)
{
	const struct cluster *cluster = logic->config.cluster;
	const struct persistence_tickets *own = tickets_of(logic, PERSISTENCE_SYNC);
	struct cluster_sync *sync = &logic->cluster_sync;

	sync->has_requests = false;
	for (uint16_t i = 0; i < cluster_topology(cluster)->count; i++) {
		struct cluster_sync_member *member = &sync->members[i];
		bool is_done = member->own_ticket != 0 && own->done >= member->own_ticket;

		if (is_done && cluster_topology(cluster)->members[i].id == cluster->self->id)
			member->is_awaited &= member->run != sync->ticket;
		else if (is_done)
			post(logic, i, REPL_SYNCED, member->run);
		if (is_done || own->refused >= member->own_ticket)
			member->own_ticket = 0;
		sync->has_requests |= member->own_ticket != 0;
	}
}

void
cluster_sync_on_record(struct node_logic *logic, uint64_t id, uint64_t boot, const struct repl_record *record)
{
	uint16_t position = lease_position(logic->config.cluster, id, boot);

	follow_epoch(logic);
	if (position == RING_NOBODY || record->epoch != logic->cluster_sync.epoch ||
	    !cluster_is_named(logic->config.cluster))
		return;
	if (record->kind == REPL_SYNC)
		take_request(logic, position, record->run);
	else if (record->kind == REPL_SYNCED && record->run == logic->cluster_sync.ticket)
		logic->cluster_sync.members[position].is_awaited = false;
}

/* --- the member that asks --------------------------------------------------------------------- */

/* Returns false if some slot has no in-sync set with logs. */
static bool
begin(struct node_logic *logic, uint64_t ticket)
{
	const struct cluster *cluster = logic->config.cluster;
	const struct authority_table *table = &cluster->authority.committed;
	struct cluster_sync *sync = &logic->cluster_sync;

	if (!table->has_disks || cluster->sync->dormant.any || logic->config.persistence->failed)
		return false;
	sync_owners(&cluster->authority);
	for (uint16_t i = 0; i < table->ring.count; i++) {
		sync->members[i].is_awaited = sync_has(cluster->sync->in_sync, i);
		if (sync->members[i].is_awaited && table->disks[i] == 0)
			return false;
	}
	sync->ticket = ticket;
	sync->due_ns = 0;
	return true;
}

/* Returns whether all have answered. */
static bool
ask_members(struct node_logic *logic)
{
	const struct cluster *cluster = logic->config.cluster;
	struct cluster_sync *sync = &logic->cluster_sync;
	bool is_due = logic->now.mono_ns >= sync->due_ns, all = true;

	for (uint16_t i = 0; i < cluster_topology(cluster)->count; i++) {
		all &= !sync->members[i].is_awaited;
		if (!sync->members[i].is_awaited || !is_due)
			continue;
		if (cluster_topology(cluster)->members[i].id == cluster->self->id)
			take_request(logic, i, sync->ticket);
		else
			post(logic, i, REPL_SYNC, sync->ticket);
	}
	if (is_due)
		sync->due_ns = logic->now.mono_ns + REPEAT_NS;
	return all;
}

static void
answer_ticket(struct node_logic *logic, _Atomic uint64_t *counter, uint64_t ticket, struct node_action *action)
{
	*counter = ticket;
	logic->cluster_sync.ticket = 0;
	logic->busy = true;
	*action = (struct node_action){ .kind = NODE_PUBLISHED,
		.wake = (1u << logic->replication.config.worker_count) - 1 };
}

void
cluster_sync_step(struct node_logic *logic, struct node_action *action)
{
	struct persistence_tickets *tickets = tickets_of(logic, PERSISTENCE_CLUSTER_SYNC);
	struct cluster_sync *sync = &logic->cluster_sync;
	const uint64_t asked = tickets->asked;
	bool is_wanted = asked > tickets->done && asked > tickets->refused;

	follow_epoch(logic);
	if (sync->has_requests)
		answer_requests(logic);
	if (is_wanted && sync->ticket == 0 && cluster_is_named(logic->config.cluster) && !begin(logic, asked)) {
		answer_ticket(logic, &tickets->refused, asked, action);
	} else if (sync->ticket != 0 && ask_members(logic)) {
		answer_ticket(logic, &tickets->done, sync->ticket, action);
	} else if (sync->wakes_log) {
		sync->wakes_log = false;
		action->kind = NODE_WAKE_LOG;
	}
}

uint64_t
cluster_sync_deadline(const struct node_logic *logic)
{
	return logic->cluster_sync.ticket != 0 ? logic->cluster_sync.due_ns : UINT64_MAX;
}
