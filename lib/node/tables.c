/* The table that workers read: it is built from the cluster's topology, and reused after a grace period. */
#include <stdlib.h>
#include <string.h>

#include "base/mutation.h"
#include "node/state.h"
#include "ring/leaders.h"
#include "ring/tenure.h"
#include "store/reclaim.h"

bool
tables_init(struct node_logic *logic)
{
	bool good = true;

	logic->scratch = aligned_alloc(64, (ring_scratch_size() + 63) / 64 * 64);
	for (uint32_t i = 0; i < NODE_TABLES; i++) {
		logic->tables[i].ring = calloc(1, sizeof *logic->tables[i].ring);
		good &= logic->tables[i].ring != NULL;
	}
	return good && logic->scratch;
}

void
tables_deinit(struct node_logic *logic)
{
	atomic_store(&logic->published.table, NULL);
	logic->current = NULL;
	for (uint32_t i = 0; i < NODE_TABLES; i++) {
		free(logic->tables[i].ring);
		logic->tables[i].ring = NULL;
	}
	texts_sweep(logic);
	free(logic->scratch);
	logic->scratch = NULL;
}

/* Returns a table that no thread reads, or NULL. */
static struct node_table *
find_free(struct node_logic *logic)
{
	uint64_t completed = reclaim_completed();

	for (struct node_table *table = logic->tables; table < logic->tables + NODE_TABLES; table++) {
		if (table == logic->current || table->ring == logic->pinned)
			continue;
		if (!table->used || completed > table->stamp)
			return table;
	}
	return NULL;
}

/* Whether every worker has ended the rounds that began under earlier tables. */
static bool
is_settled(const struct node_logic *logic)
{
	uint64_t completed = reclaim_completed();

	for (const struct node_table *table = logic->tables; table < logic->tables + NODE_TABLES; table++)
		if (table != logic->current && table->used && completed <= table->stamp)
			return false;
	return true;
}

static bool
is_same_topology(const struct serve_ring *ring, const struct ring_topology *topology)
{
	return ring && ring->snapshot.topology.epoch == topology->epoch &&
	    ring->snapshot.topology.digest == topology->digest;
}

static void
ring_make(struct node_logic *logic, const struct serve_ring *before, struct serve_ring *ring)
{
	const struct cluster *cluster = logic->config.cluster;
	const struct ring_topology *topology = cluster_topology(cluster);

	if (is_same_topology(before, topology)) {
		memcpy(&ring->snapshot, &before->snapshot, sizeof ring->snapshot);
	} else {
		ring->snapshot.topology = *topology;
		cluster_boots(cluster, &ring->snapshot);
		ring_build(topology, logic->scratch, &ring->snapshot.table);
		if (cluster_marks(cluster))
			ring_lead(&ring->snapshot.table, cluster_marks(cluster));
	}
	ring->epoch = (uint32_t)topology->epoch;
	ring->snapshot.feature_level = cluster_known_feature_level(cluster);
	ring->snapshot.stored_level = cluster_stored_level(cluster);
	serve_ring_own(ring, cluster->self->id);
	ring->leased = cluster_needs_lease(cluster);
	topology_describe(logic, ring);
}

/* Compares more than the epoch, because a member may restart with other ports or another name within one. */
static bool
is_same(const struct serve_ring *a, const struct serve_ring *b)
{
	return a && a->epoch == b->epoch && a->leased == b->leased && a->snapshot.exact == b->snapshot.exact &&
	    a->snapshot.feature_level == b->snapshot.feature_level &&
	    a->snapshot.stored_level == b->snapshot.stored_level &&
	    a->topology_len == b->topology_len && a->write_level == b->write_level && topology_has_same_nodes(a, b) &&
	    memcmp(a->topology, b->topology, b->topology_len) == 0 && memcmp(&a->own, &b->own, sizeof a->own) == 0 &&
	    memcmp(&a->lineage, &b->lineage, sizeof a->lineage) == 0;
}

/* Whether this node has missed no epoch since the table `before`. */
static bool
follows(const struct node_logic *logic, const struct serve_ring *before)
{
	return before && cluster_follows(logic->config.cluster, before->snapshot.topology.epoch);
}

static bool
keeps_tenure(const struct node_logic *logic, const struct serve_ring *before)
{
	return before && cluster_keeps_tenure(logic->config.cluster, before->snapshot.topology.epoch);
}

/* In an epoch that this node has missed, a slot may have gone to another leader and come back. */
static uint64_t
find_leaders_epoch(const struct node_logic *logic, const struct serve_ring *before, const struct ring_snapshot *ring)
{
	bool same = follows(logic, before) && ring_leaders_equal(&before->snapshot, ring);

	return same ? before->snapshot.leaders_epoch : ring->topology.epoch;
}

static uint64_t
find_revived_epoch(const struct node_logic *logic, const struct serve_ring *before, const struct ring_snapshot *ring)
{
	if (!before || MUTATED(&logic->config.cluster->config, REPEATED_AFTER_REVIVAL))
		return 0;
	if (ring->has_disks && ring->table.copied && (!follows(logic, before) || ring_revives(&before->snapshot, ring)))
		return ring->topology.epoch;
	return before->snapshot.revived_epoch;
}

/*
 * Without replication, the items of slots that this node loses or gains are dropped: a slot may return with keys that
 * were overwritten elsewhere meanwhile. No worker writes in a gained slot yet, because all have seen it as foreign.
 * When replication ends, the same applies to slots gained before their resync had finished, because the source has
 * died. `complete` has the slots of which this node had all items under the former table.
 */
static ON_CORE void
fence_moved_slots(struct node_logic *logic, const struct serve_ring *before, const struct serve_ring *ring,
    const struct slot_set *complete)
{
	struct slot_set broken = logic->replication.complete; /* all of its slots */

	if (ring->snapshot.table.copied)
		return; /* lib/replication knows what this node has */
	if (!before || !before->snapshot.table.copied)
		ring_tenure(before ? &before->snapshot : NULL, &ring->snapshot, keeps_tenure(logic, before),
		    logic->config.cluster->self->id, &broken);
	else if (MUTATED(&logic->config.cluster->config, UNSYNCED_SLOT_KEPT))
		return;
	else
		slot_set_remove_all(&broken, complete);
	store_fence(logic->config.store, &broken);
	counter_add(logic->config.counters, COUNTER_CLUSTER_SLOTS_FENCED, slot_set_count(&broken));
}

static ON_CORE void
begin_epoch(struct node_logic *logic, const struct serve_ring *before, const struct serve_ring *ring,
    const uint16_t *boots)
{
	const struct cluster *cluster = logic->config.cluster;
	struct replication_table table = { .ring = &ring->snapshot, .boots = boots, .named = cluster_is_named(cluster),
		.follows = follows(logic, before), .lease_wait_ns = cluster_takeover_wait_ns(cluster),
		.leased = ring->leased, .keeps_tenure = keeps_tenure(logic, before) };
	struct shard_stats stats;

	store_stats(logic->config.store, &stats);
	table.vacant = stats.items == 0;
	cluster_take_emptied(logic->config.cluster, &table.emptied);
	replication_on_table(&logic->replication, logic->now, &table);
}

/* Passes the table to lib/replication, which decides the slots that workers execute under it. */
static ON_CORE void
assign_own_slots(struct node_logic *logic, const struct serve_ring *before, struct serve_ring *ring, bool moved)
{
	uint16_t boots[RING_MEMBERS_MAX];

	ring->snapshot.exact = cluster_outcomes(logic->config.cluster, boots);
	if (moved)
		begin_epoch(logic, before, ring, boots);
	else
		replication_on_table_moved(&logic->replication, &ring->snapshot);
	cluster_running_boots(logic->config.cluster, boots);
	replication_on_processes(&logic->replication, boots);
	logic->own_published = logic->replication.own_changes;
	/* Until here, `own` has the slots that the table gives to this node, or to a former process of it. */
	ring->unfinished = memcmp(&ring->own, &logic->replication.own, sizeof ring->own) != 0;
	ring->own = logic->replication.own;
	ring->lineage = logic->replication.lineage;
	serve_ring_level(before, ring, logic->config.write_level);
}

/*
 * Whether the newest table must wait, because it ends replication. Under such a table writes wait for nothing, while a
 * replica that has not learned of it still answers reads (replication/readers.h).
 */
static ON_CORE bool
must_outlast_readers(struct node_logic *logic)
{
	const struct cluster *cluster = logic->config.cluster;

	if (cluster_marks(cluster) || !replication_may_have_readers(&logic->replication) ||
	    MUTATED(&cluster->config, READERS_OUTLAST_REPLICATION))
		return false;
	if (logic->outlasting_epoch != cluster_topology(cluster)->epoch)
		logic->outlasting_ns = logic->now.mono_ns + cluster_lease_wait_ns(cluster);
	logic->outlasting_epoch = cluster_topology(cluster)->epoch;
	return logic->now.mono_ns < logic->outlasting_ns;
}

bool
tables_wait(const struct node_logic *logic)
{
	return logic->table_dirty && cluster_topology(logic->config.cluster)->epoch != 0 &&
	    logic->config.cluster->has_floor;
}

struct node_table *
tables_prepare(struct node_logic *logic)
{
	const struct serve_ring *before = node_logic_table(logic);
	bool moved = !is_same_topology(before, cluster_topology(logic->config.cluster));
	struct node_table *table;
	struct slot_set complete;

	texts_sweep(logic);
	/* A large step that was committed under an earlier table is not wholly staged before its installation ends. */
	if (before && is_settled(logic) && !store_is_installing(logic->config.store)) {
		replication_on_settled(&logic->replication);
		logic->replication.own_seen = logic->own_published;
	}
	logic->table_dirty |= before && logic->own_published != logic->replication.own_changes;
	logic->table_dirty |= logic->clients_learned != logic->config.cluster->clients_learned;
	if (!tables_wait(logic) || (moved && must_outlast_readers(logic)))
		return NULL;
	table = find_free(logic);
	if (!table || (moved && !is_settled(logic)))
		return NULL; /* readers still hold them; the next round asks again */
	logic->table_dirty = false;
	logic->clients_learned = logic->config.cluster->clients_learned;
	ring_make(logic, before, table->ring);
	if (moved) {
		table->ring->snapshot.leaders_epoch = find_leaders_epoch(logic, before, &table->ring->snapshot);
		table->ring->snapshot.revived_epoch = find_revived_epoch(logic, before, &table->ring->snapshot);
	}
	complete = logic->replication.complete;
	assign_own_slots(logic, before, table->ring, moved);
	if (is_same(before, table->ring)) {
		replication_on_table_moved(&logic->replication, &before->snapshot);
		return NULL;
	}
	table->ring->serial = before ? before->serial + 1 : 1;
	texts_give(logic, before, table->ring);
	if (moved)
		fence_moved_slots(logic, before, table->ring, &complete);
	return table;
}
