/* Sends the voters this node's report of its disk and the operator's orders, and takes those of other nodes. */
#include <stdlib.h>

#include "cluster/authority_state.h"
#include "node/state.h"

#define REPORT_POLL_NS (10 * NS_PER_MS)
#define REPORT_REPEAT_NS (200 * NS_PER_MS) /* doubles */
#define REPORT_REPEAT_MAX_NS (3200 * NS_PER_MS)
#define ORDER_NS (30 * NS_PER_SEC)         /* an order that has had no effect for this long is dropped */

bool
disks_init(struct node_logic *logic)
{
	const struct node_logic_config *config = &logic->config;

	if (!config->persistence)
		return true;
	config->persistence->journal->boot = config->cluster->config.boot;
	logic->table_dirty = cluster_topology(config->cluster)->epoch != 0; /* it has come from the disk */
	config->cluster->dispute.is_unwritten = config->cluster->config.starts == 0;
	logic->reports.bytes = malloc(SLOT_STATES_LEN_MAX);
	return logic->reports.bytes != NULL;
}

/* --- reports ---------------------------------------------------------------------------------- */

void
node_logic_order(struct node_logic *logic, enum repl_report_flag order)
{
	struct authority_doubt *doubt = &logic->config.cluster->authority.doubt;

	/* No table names this process yet, so it cannot report. It proposes the recovery itself. */
	doubt->accepts_loss |= order == REPL_ACCEPT_LOSS && doubt->since_ns != 0;
	logic->reports.orders |= (uint8_t)order;
	logic->reports.orders_end_ns = logic->now.mono_ns + ORDER_NS;
	logic->busy = true;
}

static uint8_t
find_flags(struct node_logic *logic)
{
	const struct cluster *cluster = logic->config.cluster;
	struct node_reports *reports = &logic->reports;

	if (cluster_is_stopped(cluster) || logic->now.mono_ns >= reports->orders_end_ns)
		reports->orders = 0;
	if (cluster->authority.committed.stopped)
		reports->orders &= (uint8_t)~REPL_STOP_CLUSTER;
	if (!cluster->sync->dormant.any && !cluster->authority.doubt.accepts_loss)
		reports->orders &= (uint8_t)~REPL_ACCEPT_LOSS;
	if (!node_logic_is_current(logic) || !cluster_is_named(cluster) || cluster->authority.committed.stopped)
		return 0;
	return reports->orders | (replication_has_report(&logic->replication) ? REPL_HAS_STATES : 0);
}

/* A voter that lacks the table would drop the report. Returns false if it must be tried again. */
static ON_CORE bool
send_report(struct node_logic *logic, uint64_t id, const struct repl_record *report)
{
	struct cluster *cluster = logic->config.cluster;
	const struct member *voter = members_find(&cluster->members, id);
	uint8_t head[REPL_HEAD_LEN];

	if (voter == cluster->self) {
		cluster_take_report(cluster, logic->now, id, cluster->config.boot, report);
		return true;
	}
	if (!voter || !member_live(voter) || member_is_witness(voter))
		return true;
	repl_record_compose(report, head);
	return voter->epoch == report->epoch &&
	    cluster_post(cluster, logic->now, id, view_of(head, sizeof head), report->body, 0) == CLUSTER_POST_OK;
}

void
disks_send_reports(struct node_logic *logic)
{
	const struct authority_table *table = &logic->config.cluster->authority.committed;
	struct node_reports *reports = &logic->reports;
	struct repl_record report = { .kind = REPL_REPORT, .flags = find_flags(logic), .epoch = table->ring.epoch };
	struct writer out = writer_of(reports->bytes, SLOT_STATES_LEN_MAX);
	uint32_t bit = 1, unsent = 0;

	if (report.flags != reports->flags || report.epoch != reports->epoch) {
		reports->flags = report.flags;
		reports->epoch = report.epoch;
		reports->due_ns = reports->unsent = 0;
		reports->pause_ns = REPORT_REPEAT_NS;
		if (report.flags & REPL_HAS_STATES)
			replication_compose_report(&logic->replication, &out);
		reports->len = (uint32_t)(out.at - reports->bytes);
	}
	if (report.flags == 0 || logic->now.mono_ns < reports->due_ns)
		return;
	report.body = view_of(reports->bytes, reports->len);
	for (uint16_t i = 0; i < table->ring.count; i++) {
		if (!authority_votes(table, i))
			continue;
		if ((reports->unsent == 0 || (reports->unsent & bit)) &&
		    !send_report(logic, table->ring.members[i].id, &report))
			unsent |= bit;
		bit <<= 1;
	}
	reports->unsent = unsent;
	reports->due_ns = logic->now.mono_ns + (unsent ? REPORT_POLL_NS : reports->pause_ns);
	if (!unsent)
		reports->pause_ns = now_earlier(2 * reports->pause_ns, REPORT_REPEAT_MAX_NS);
	logic->busy = true;
}

void
disks_note_writes(struct node_logic *logic)
{
	struct cluster *cluster = logic->config.cluster;

	for (uint32_t w = 0; cluster->dispute.is_unwritten && w < cluster->config.workers; w++)
		cluster->dispute.is_unwritten = store_submitted(logic->config.store, w) == 0;
}

/* --- events ----------------------------------------------------------------------------------- */

bool
disks_on_action(struct node_logic *logic, const struct cluster_action *action)
{
	struct reader in = reader_of(action->message.data, action->message.len);
	struct repl_record record;

	if (action->kind != CLUSTER_MESSAGE || repl_message_kind(action->message) < REPL_REPORT ||
	    repl_message_kind(action->message) > REPL_SYNCED)
		return false;
	if (!repl_record_next(&in, &record))
		return true;
	if (record.kind == REPL_REPORT)
		cluster_take_report(logic->config.cluster, logic->now, action->id, action->boot, &record);
	else if (logic->config.persistence)
		cluster_sync_on_record(logic, action->id, action->boot, &record);
	return true;
}

uint64_t
disks_deadline(const struct node_logic *logic)
{
	return now_earlier(logic->reports.flags ? logic->reports.due_ns : UINT64_MAX, cluster_sync_deadline(logic));
}
