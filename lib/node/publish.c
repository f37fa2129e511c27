/*
 * The core publishes the table, the commit points and the lease to the workers, in this order.
 *
 * A worker loads them in the opposite order (serve/commit_wait.c). So when it sees a commit point or a lease, it also
 * sees the table under which that was reached, or a newer one. Otherwise:
 *   - It would acknowledge a write in a slot that another node leads by now. The commit point passes such writes,
 *     though no replica has them.
 *   - It would answer for a slot of an old table under a lease that was granted for a new one, while the slot's new
 *     leader answers as well.
 * A table may have to wait for a worker that stalls. The lease waits with it, and expires if that takes too long.
 */
#include "base/mutation.h"
#include "node/state.h"
#include "store/reclaim.h"

static ON_CORE void
publish_table(struct node_logic *logic, struct node_action *action)
{
	struct node_table *former = logic->current, *table = tables_prepare(logic);
	const struct ring_snapshot *snapshot;

	if (!table)
		return;
	snapshot = &table->ring->snapshot;
	broadcasting_on_table(logic, &snapshot->topology); /* workers publish as soon as they have a table */
	atomic_store_explicit(&logic->published.table, table->ring, memory_order_release);
	table->used = true;
	logic->current = table;
	logic->forward.taking_over = table->ring->unfinished;
	forward_ring(&logic->forward, logic->now, snapshot);
	watch_ring(&logic->watch, &snapshot->topology);
	if (former)
		former->stamp = reclaim_stamp();
	action->new_table = true;
	action->new_epoch = !former || former->ring->snapshot.topology.epoch != snapshot->topology.epoch;
}

/* lib/replication gets each table in the step that publishes it, so its commit points never belong to a newer one. */
static ON_CORE void
publish_commits(struct node_logic *logic, struct node_action *action)
{
	action->wake = logic->replication.wake;
	logic->replication.wake = 0;
	for (uint32_t left = action->wake; left != 0; left &= left - 1) {
		uint32_t worker = (uint32_t)__builtin_ctz(left);
		_Atomic uint64_t *commit = &logic->published.commit[worker];
		uint64_t before = atomic_load_explicit(commit, memory_order_relaxed);

		atomic_store_explicit(commit, logic->replication.commit[worker], memory_order_release);
		/* All workers wait for a flush. */
		if (store_last_flush(logic->replication.config.store, worker) > before)
			action->wake = (1u << logic->replication.config.worker_count) - 1;
	}
}

static ON_CORE void
publish_lease(struct node_logic *logic, struct node_action *action)
{
	const struct cluster *cluster = logic->config.cluster;
	uint64_t before_ns = atomic_load_explicit(&logic->published.lease_ns, memory_order_relaxed);
	uint64_t lease_ns = cluster_lease_ns(cluster);

	if (lease_ns == before_ns || (!node_logic_is_current(logic) && !MUTATED(&cluster->config, LEASE_BEFORE_TABLE)))
		return;
	atomic_store_explicit(&logic->published.lease_ns, lease_ns, memory_order_release);
	if (before_ns <= logic->now.mono_ns) /* answers may have waited for it */
		action->wake = (1u << cluster->config.workers) - 1;
}

static ON_CORE enum node_condition
find_condition(const struct node_logic *logic)
{
	const struct cluster *cluster = logic->config.cluster;

	if (cluster->refused)
		return NODE_NOT_JOINED;
	if (logic->over || cluster->standing == PEER_LEFT)
		return NODE_LEFT;
	if (!logic->current)
		return NODE_NOT_JOINED;
	if (cluster->authority.is_disputed)
		return NODE_DISPUTED;
	if (cluster_hears_majority(cluster) ||
	    (cluster_marks(cluster) && cluster_lease_ns(cluster) > logic->now.mono_ns))
		return NODE_SERVING;
	return NODE_NO_MAJORITY;
}

static ON_CORE void
publish_condition(struct node_logic *logic, struct node_action *action)
{
	uint8_t condition = (uint8_t)find_condition(logic);

	/* Workers read this cache line in every burst, so it is written only for a change. */
	if (condition == atomic_load_explicit(&logic->published.condition, memory_order_relaxed))
		return;
	atomic_store_explicit(&logic->published.condition, condition, memory_order_relaxed);
	action->wake = (1u << logic->config.cluster->config.workers) - 1; /* serve/notify/detached.h */
}

void
publish_step(struct node_logic *logic, struct node_action *action)
{
	publish_table(logic, action);
	publish_commits(logic, action);
	publish_lease(logic, action);
	publish_condition(logic, action);
	if (action->new_table && logic->config.cluster->config.clients.has_sentinel) /* serve/notify/sentinel.h */
		action->wake = (1u << logic->config.cluster->config.workers) - 1;
	action->wake |= logic->broadcast.wake;
	logic->broadcast.wake = 0;
	if (!action->new_table && action->wake == 0)
		return;
	action->kind = NODE_PUBLISHED;
	logic->busy = true;
}
