#include "tests/sim/copier.h"

#include <inttypes.h>

#include "base/check.h"

void
copier_start(struct copier *copier, struct sim *sim, uint16_t node, struct workers *workers)
{
	const struct cluster_config *config = &sim->nodes[node].config;

	*copier = (struct copier){ .own_changes = 0 };
	CHECK(copies_init(&copier->copies, &(struct copies_config){ .self = sim_id(sim, node), .worker_count = workers->count,
	    .peers_max = config->members_max, .store = workers->store, .silent_ns = 5 * config->heartbeat_ns, .memory = 16 << 20, .backlog = 1 << 16, .mutation = config->mutation }));
}

void
copier_stop(struct copier *copier)
{
	copies_deinit(&copier->copies);
}

static struct now
now_of(const struct sim *sim, uint16_t node)
{
	return sim_now(sim, node);
}

static bool
has_items(const struct copier *copier)
{
	struct shard_stats stats;

	store_stats((struct store *)(uintptr_t)copier->copies.config.store, &stats);
	return stats.items > 0;
}

void
copier_ring(struct copier *copier, struct sim *sim, uint16_t node, const struct serve_ring *before, struct serve_ring *ring)
{
	const struct cluster *cluster = &sim->nodes[node].cluster;
	uint16_t boots[RING_MEMBERS_MAX];
	struct copies_table table = { .ring = &ring->snapshot, .boots = boots, .named = cluster_is_named(cluster), .vacant = !has_items(copier),
		.follows = before && cluster_follows(cluster, before->snapshot.topology.epoch), .lease_wait_ns = cluster_lease_wait_ns(cluster) };

	if (cluster_marks(cluster))
		ring_lead(&ring->snapshot.table, cluster_marks(cluster));
	serve_ring_own(ring, sim_id(sim, node));
	copier->own_changes = copier->copies.own_changes;
	ring->snapshot.exact = cluster_outcomes(cluster, boots);
	if (copier->copies.ring && copier->copies.epoch == ring->snapshot.topology.epoch) {
		copies_ring_moved(&copier->copies, &ring->snapshot);
	} else {
		copies_ring(&copier->copies, now_of(sim, node), &table);
		copier->own_changes = copier->copies.own_changes;
		copier->settles_ns = now_of(sim, node).mono_ns + 1;
	}
	ring->own = copier->copies.own;
	ring->lineage = copier->copies.lineage;
	ring->unfinished = copier->copies.any_pending;
}

bool
copier_has_news(const struct copier *copier)
{
	return copier->copies.ring && copier->own_changes != copier->copies.own_changes;
}

bool
copier_action(struct copier *copier, struct sim *sim, uint16_t node, const struct cluster_action *action)
{
	struct now now = now_of(sim, node);

	if (action->kind == CLUSTER_MESSAGE && copy_is_message(action->message)) {
		copies_message(&copier->copies, now, action->id, action->boot, action->message);
		return true;
	}
	if (action->kind == CLUSTER_LOST)
		copies_lost(&copier->copies, now, action->tag);
	else if (action->kind == CLUSTER_NEWS && action->news == CLUSTER_RESTARTED)
		copies_gone(&copier->copies, now, action->id);
	return false;
}

/* What this leader says of its replicas, in each epoch anew. */
static void
report(struct copier *copier, struct sim *sim, uint16_t node)
{
	struct cluster *cluster = &sim->nodes[node].cluster;
	struct copies_claim claims[COPIES_CLAIMS_MAX];
	struct cluster_report reports[COPIES_CLAIMS_MAX];
	uint32_t count;

	if (!copier->copies.reports_due && copier->reported_epoch == copier->copies.epoch)
		return;
	count = copies_claims(&copier->copies, claims, COPIES_CLAIMS_MAX);
	for (uint32_t i = 0; i < count; i++)
		reports[i] = (struct cluster_report){ claims[i].id, claims[i].boot, claims[i].filled ? CLUSTER_FILLED : CLUSTER_SILENT };
	cluster_report(cluster, now_of(sim, node), reports, count);
	copier->copies.reports_due = false;
	copier->reported_epoch = copier->copies.epoch;
}

static void
look_for_quiet(struct copies *copies, const struct cluster *cluster, struct now now)
{
	uint16_t at = 0;
	uint64_t id;

	while ((id = copies_awaited(copies, &at)) != 0)
		if (cluster_is_quiet(cluster, now, id))
			copies_quiet(copies, id);
}

void
copier_repair(struct copier *copier, struct forward *forward, struct now now)
{
	struct forward_wanted wanted;
	uint64_t tag;

	while (forward_want(forward, now, &wanted))
		if (!copies_want(&copier->copies, now, wanted.key, wanted.tag))
			forward_had(forward, wanted.tag);
	while (copies_had(&copier->copies, &tag))
		forward_had(forward, tag);
}

void
copier_round(struct copier *copier, struct sim *sim, uint16_t node, struct workers *workers)
{
	struct copies *copies = &copier->copies;
	struct now now = now_of(sim, node);
	struct copies_post post;
	struct mail *mail;

	atomic_store(&copier->lease_ns, cluster_lease_ns(&sim->nodes[node].cluster));
	if (copier->settles_ns && now.mono_ns >= copier->settles_ns) {
		copier->settles_ns = 0;
		copies_settled(copies); /* rounds are whole: no worker is in one now */
	}
	look_for_quiet(copies, &sim->nodes[node].cluster, now);
	copies_tick(copies, now);
	while (copies_post(copies, now, &post))
		copies_posted(copies, now, cluster_post(&sim->nodes[node].cluster, now, post.member, post.head, post.body, post.tag) == CLUSTER_POST_OK);
	while ((mail = copies_mail(copies)) != NULL)
		workers_send(workers, mail, mail->to);
	for (; copies->wake != 0; copies->wake &= copies->wake - 1)
		workers_wake(workers, (uint32_t)__builtin_ctz(copies->wake));
	report(copier, sim, node);
	if (copies->counters.differences > 0 && !copier->damaged)
		sim_fail(sim, "n%u found %" PRIu64 " keys of which a replica has something else", node + 1u, copies->counters.differences);
}

uint64_t
copier_deadline(const struct copier *copier, const struct sim *sim, uint16_t node)
{
	uint64_t deadline = copies_deadline(&copier->copies, now_of(sim, node));

	return copier->settles_ns && copier->settles_ns < deadline ? copier->settles_ns : deadline;
}
