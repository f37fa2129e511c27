/* Drives lib/replication in the core's round: messages and time go in; messages, mails and claims come out. */
#include "node/state.h"

bool
replication_on_action(struct node_logic *logic, const struct cluster_action *action)
{
	if (action->kind == CLUSTER_MESSAGE && repl_is_message(action->message)) {
		replication_on_message(&logic->replication, logic->now, action->id, action->boot, action->message);
		return true;
	}
	if (action->kind == CLUSTER_LOST)
		replication_on_lost(&logic->replication, logic->now, action->tag);
	else if (action->kind == CLUSTER_NEWS && action->news == CLUSTER_RESTARTED)
		replication_on_restart(&logic->replication, logic->now, action->id);
	return false;
}

_Static_assert((int)REPL_CLAIM_RESYNCED == CLUSTER_RESYNCED && (int)REPL_CLAIM_SILENT == CLUSTER_SILENT &&
    (int)REPL_CLAIM_NO_DATA == CLUSTER_NO_DATA && (int)REPL_CLAIM_UNFREEZE == CLUSTER_UNFREEZE,
    "lib/replication and lib/cluster number claims alike");

/* Reports the state of this leader's replicas, again in each epoch, and that the node stops. */
static ON_CORE void
report_claims(struct node_logic *logic, struct node_action *action)
{
	struct cluster *cluster = logic->config.cluster;
	struct replication_claim claims[REPL_CLAIMS_MAX];
	struct cluster_report reports[REPL_CLAIMS_MAX + 1];
	uint32_t count;

	if (!logic->replication.reports_due && logic->reported_epoch == logic->replication.epoch)
		return;
	count = replication_claims(&logic->replication, claims, REPL_CLAIMS_MAX);
	for (uint32_t i = 0; i < count; i++) {
		reports[i] = (struct cluster_report){ .id = claims[i].id, .boot = claims[i].boot,
			.claim = claims[i].kind, .epoch = claims[i].epoch, .slots = claims[i].slots };
		if (claims[i].kind == REPL_CLAIM_SILENT)
			*action = (struct node_action){ .kind = NODE_SILENT, .member = claims[i].id };
	}
	if (logic->replication.halts && atomic_load_explicit(&logic->halt, memory_order_relaxed) != HALT_DONE)
		reports[count++] = (struct cluster_report){ .id = cluster->self->id, .claim = CLUSTER_SILENT,
			.epoch = cluster_topology(cluster)->epoch };
	cluster_report(cluster, logic->now, reports, count);
	logic->replication.reports_due = false;
	logic->reported_epoch = logic->replication.epoch;
}

/*
 * A leader need not wait for a former leader or replica whose lease is known to have expired. The voters' reports may
 * belong to a newer table than replication has, and then they are true of the older tables too.
 */
static ON_CORE void
note_expired_leases(struct node_logic *logic)
{
	uint16_t at = 0;
	uint32_t leaver = 0;
	uint64_t id;

	while ((id = replication_next_former_leader(&logic->replication, &at)) != 0)
		if (cluster_lease_has_expired(logic->config.cluster, logic->now, id))
			replication_on_lease_expired(&logic->replication, id);
	while ((id = replication_next_leaver(&logic->replication, &leaver)) != 0)
		if (cluster_lease_has_expired(logic->config.cluster, logic->now, id)) {
			replication_on_lease_expired(&logic->replication, id);
			leaver = 0; /* the list has changed */
		}
}

/* A replica whose link is busy is not silent. */
static ON_CORE void
note_busy_links(struct node_logic *logic)
{
	for (uint16_t i = 0; i < logic->replication.peer_count; i++) {
		struct repl_peer *peer = &logic->replication.peers[i];

		if (peer->id != 0 && (peer->synced || peer->needs_resync))
			peer->bulk_ns = cluster_bulk_ns(logic->config.cluster, peer->id);
	}
}

/* All jobs for one worker take the same way, because it must run them in order. */
static ON_CORE void
queue_jobs(struct node_logic *logic)
{
	struct mail *mail;

	while ((mail = replication_next_mail(&logic->replication)) != NULL) {
		if (logic->config.hosted && mail->to == 0)
			mail_line_add(&logic->host_jobs, mail);
		else
			outgoing_add(logic, mail);
		logic->busy = true;
	}
}

/*
 * The host applies changes in the round that received them, so their acknowledgement leaves in that round too. A job
 * that continues after it has returned, such as the clearing of slots, waits for the next round.
 */
bool
replication_run_jobs(struct node_logic *logic, struct node_action *action)
{
	if (logic->host_jobs_run == 0)
		queue_jobs(logic);
	if (!logic->host_jobs.first || logic->host_jobs_run >= NODE_MAILS_BURST) {
		logic->host_jobs_run = 0;
		return false;
	}
	*action = (struct node_action){ .kind = NODE_RUN_MAIL, .mails = logic->mails };
	while (action->count < BURST_MAX && logic->host_jobs.first)
		logic->mails[action->count++] = mail_line_take(&logic->host_jobs);
	logic->host_jobs_run += action->count;
	logic->busy = true;
	return true;
}

void
replication_step(struct node_logic *logic, struct node_action *action)
{
	struct replication *repl = &logic->replication;
	struct replication_post post;

	if (!repl->ring)
		return;
	note_expired_leases(logic);
	note_busy_links(logic);
	replication_tick(repl, logic->now);
	while (replication_post(repl, logic->now, &post)) {
		enum cluster_post posted =
		    cluster_post(logic->config.cluster, logic->now, post.member, post.head, post.body, post.tag);

		replication_posted(repl, logic->now, posted == CLUSTER_POST_OK);
		logic->busy = true;
	}
	queue_jobs(logic);
	report_claims(logic, action);
}
