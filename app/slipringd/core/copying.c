/*
 * Copies of slots (copies/copies.h) inside the control core's loop: messages of other nodes, mails of workers and tables go in, messages, mails and
 * commits come out.
 */
#include "slipringd/core/state.h"

#include "base/check.h"

bool
core_copying_init(struct core *core)
{
	const struct cluster_config *config = &core->config.cluster;

	return copies_init(&core->copies, &(struct copies_config){ .self = core->cluster.self->id, .worker_count = config->workers,
	    .peers_max = config->members_max, .store = core->config.store, .silent_ns = 5 * config->heartbeat_ns });
}

void
core_copying_ring(struct core *core, const struct serve_ring *before, const struct serve_ring *ring, const uint16_t *boots)
{
	struct copies_table table = { .ring = &ring->snapshot, .boots = boots, .named = cluster_is_named(&core->cluster),
		.follows = before && cluster_follows(&core->cluster, before->snapshot.topology.epoch),
		.lease_wait_ns = cluster_lease_wait_ns(&core->cluster) };
	struct shard_stats stats;

	store_stats(core->config.store, &stats);
	table.vacant = stats.items == 0;
	copies_ring(&core->copies, core->now, &table);
}

const struct slot_set *
core_copying_own(struct core *core)
{
	core->own_published = core->copies.own_changes;
	return &core->copies.own;
}

bool
core_copying_has_news(const struct core *core)
{
	return core->copies.ring && core->own_published != core->copies.own_changes;
}

void
core_copying_settled(struct core *core)
{
	copies_settled(&core->copies);
}

bool
core_copying_action(struct core *core, const struct cluster_action *action)
{
	if (action->kind == CLUSTER_MESSAGE && copy_is_message(action->message)) {
		copies_message(&core->copies, core->now, action->id, action->boot, action->message);
		return true;
	}
	if (action->kind == CLUSTER_LOST)
		copies_lost(&core->copies, core->now, action->tag);
	else if (action->kind == CLUSTER_NEWS && action->news == CLUSTER_RESTARTED)
		copies_gone(&core->copies, core->now, action->id);
	return false;
}

/* What this leader says of its replicas, in each epoch anew; and that it is about to stop. */
static ON_CORE void
report(struct core *core)
{
	struct copies_claim claims[COPIES_CLAIMS_MAX];
	struct cluster_report reports[COPIES_CLAIMS_MAX + 1];
	uint32_t count;

	if (!core->copies.reports_due && core->reported_epoch == core->copies.epoch)
		return;
	count = copies_claims(&core->copies, claims, COPIES_CLAIMS_MAX);
	for (uint32_t i = 0; i < count; i++) {
		reports[i] = (struct cluster_report){ claims[i].id, claims[i].boot, claims[i].filled ? CLUSTER_FILLED : CLUSTER_SILENT };
		if (!claims[i].filled)
			core_copying_silent(core, claims[i].id);
	}
	if (atomic_load_explicit(&core->halt, memory_order_relaxed) == HALT_UNDER_WAY)
		reports[count++] = (struct cluster_report){ core->cluster.self->id, core->config.cluster.boot, CLUSTER_SILENT };
	cluster_report(&core->cluster, core->now, reports, count);
	core->copies.reports_due = false;
	core->reported_epoch = core->copies.epoch;
}

/* A new leader need not wait for those who died long enough ago. */
static ON_CORE void
look_for_quiet(struct core *core)
{
	uint16_t at = 0;
	uint64_t id;

	while ((id = copies_awaited(&core->copies, &at)) != 0)
		if (cluster_is_quiet(&core->cluster, core->now, id))
			copies_quiet(&core->copies, id);
}

bool
core_copying_round(struct core *core)
{
	struct copies *copies = &core->copies;
	struct copies_post post;
	struct mail *mail;
	bool any = false;

	atomic_store_explicit(&core->lease_ns, cluster_lease_ns(&core->cluster), memory_order_relaxed);
	core_halt_round(core);
	if (!copies->ring)
		return false;
	look_for_quiet(core);
	copies_tick(copies, core->now);
	for (; copies_post(copies, core->now, &post); any = true)
		copies_posted(copies, core->now,
		    cluster_post(&core->cluster, core->now, post.member, post.head, post.body, post.tag) == CLUSTER_POST_OK);
	for (; (mail = copies_mail(copies)) != NULL; any = true)
		CHECK(mailbox_send(core->mailboxes[mail->to], mail));
	for (; copies->wake != 0; copies->wake &= copies->wake - 1, any = true)
		mailbox_kick(core->mailboxes[__builtin_ctz(copies->wake)]);
	report(core);
	return any;
}
