/* Setup and teardown, and the dispatch of events to the other parts. */
#include "node/logic.h"

#include <stdlib.h>
#include <string.h>

#include "node/state.h"

/* A replica that acknowledges nothing for this many heartbeats is reported. */
enum { SILENT_HEARTBEATS = 5 };

bool
node_logic_init(struct node_logic *logic, const struct node_logic_config *config)
{
	const struct cluster_config *own = &config->cluster->config;
	uint64_t self = config->cluster->self->id;
	const struct replication_config replication = { .self = self, .worker_count = own->workers,
		.peers_max = own->members_max, .store = config->store,
		.silent_ns = SILENT_HEARTBEATS * own->heartbeat_ns, .memory = config->changes_bytes,
		.backlog = config->backlog_bytes, .persistence = config->persistence, .logged = config->logged,
		.replica_reads = config->replica_reads, .mutation = own->mutation };
	const struct forward_config forward = { .self = self, .boot = own->boot, .worker_count = own->workers,
		.texts_max = store_overhead_max(config->store) / 4, .mutation = own->mutation };

	memset(logic, 0, sizeof *logic);
	logic->config = *config;
	atomic_init(&logic->published.condition, NODE_NOT_JOINED);
	if (!tables_init(logic) || !disks_init(logic) || !replication_init(&logic->replication, &replication))
		goto no_replication;
	if (watch_init(&logic->watch, self, own->boot, config->relays) &&
	    broadcast_init(&logic->broadcast, config->relays ? config->relays->broker : NULL, own->boot,
	    own->mutation) &&
	    forward_init(&logic->forward, &forward))
		return true;
	broadcast_deinit(&logic->broadcast);
	watch_deinit(&logic->watch);
	replication_deinit(&logic->replication);
no_replication:
	free(logic->reports.bytes);
	tables_deinit(logic);
	return false;
}

void
node_logic_deinit(struct node_logic *logic)
{
	forward_deinit(&logic->forward);
	broadcast_deinit(&logic->broadcast);
	watch_deinit(&logic->watch);
	replication_deinit(&logic->replication);
	free(logic->reports.bytes);
	tables_deinit(logic);
}

void
node_logic_connect(const struct node_logic *logic, uint32_t worker, struct serve_config *config)
{
	bool replicates = logic->config.cluster->config.copies;

	config->ring = (const struct serve_ring *_Atomic *)&logic->published.table;
	config->condition = &logic->published.condition;
	config->failover = (_Atomic uint8_t *)&logic->failover;
	config->commit = replicates ? &logic->published.commit[worker] : NULL;
	config->lease_ns = replicates ? &logic->published.lease_ns : NULL;
	config->persistence = logic->config.persistence;
	config->replica = replicates ? &logic->replication.readable : NULL;
	config->replica_reads = replicates && logic->config.replica_reads;
}

bool
node_logic_is_alone(const struct node_logic *logic)
{
	const struct cluster *cluster = logic->config.cluster;

	for (uint16_t i = 0; i < cluster->members.count; i++) {
		const struct member *member = members_at(&cluster->members, i);

		if (member != cluster->self && member_live(member) && !member_is_witness(member))
			return false;
	}
	return true;
}

static ON_CORE void
dispatch_action(struct node_logic *logic, const struct cluster_action *action)
{
	if (action->kind == CLUSTER_SEND)
		return;
	logic->table_dirty |= action->kind == CLUSTER_NEWS || action->kind == CLUSTER_TOPOLOGY;
	if (action->kind == CLUSTER_NEWS)
		logic->over |= action->news == CLUSTER_REFUSED || action->news == CLUSTER_LEFT ||
		    action->news == CLUSTER_BELOW_FLOOR ||
		    (action->news == CLUSTER_WEAKER && logic->config.cluster->refused);
	if (!tracking_on_action(logic, action) && !broadcasting_on_action(logic, action) &&
	    !disks_on_action(logic, action) && !replication_on_action(logic, action))
		forwarding_on_action(logic, action);
}

bool
node_logic_event(struct node_logic *logic, const struct cluster_event *event)
{
	struct cluster_actions *actions = logic->config.actions;

	logic->busy = true;
	logic->over |= event->kind == CLUSTER_LEAVE && node_logic_is_alone(logic); /* nobody could take its slots */
	if (logic->over)
		return false;
	cluster_step(logic->config.cluster, logic->now, event, actions);
	for (uint32_t i = 0; i < actions->count; i++)
		dispatch_action(logic, &actions->list[i]);
	return true;
}

void
node_logic_take(struct node_logic *logic, struct now now, struct mail *mail)
{
	if (mail->service == SERVICE_COPY)
		replication_on_mail(&logic->replication, mail);
	else
		forward_take(&logic->forward, now, mail);
}

void
node_logic_set_write_level(struct node_logic *logic, enum level level)
{
	logic->table_dirty |= logic->config.write_level != level;
	logic->config.write_level = level;
}

const struct node_survey *
node_logic_survey(struct node_logic *logic)
{
	const struct serve_ring *table = node_logic_table(logic);

	if (table)
		survey_update(&logic->survey, logic->config.cluster, &table->snapshot);
	return &logic->survey;
}
