#include "tests/sim/checkers/replicas.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "ring/in_sync.h"

enum { SLOTS = 24, NODES_MAX = 32, SLOT_STEP = SLOT_COUNT / SLOTS };
#define WORK_NS (5 * NS_PER_MS)
#define SILENT_NS (250 * NS_PER_MS)

/* The state of one slot on one node. */
struct replica_slot {
	uint64_t number;    /* its last write: (epoch in which the slot started empty) << 32, plus the writes since */
	uint64_t committed; /* on the leader: the last write that all replicas have */
	bool complete;      /* the node believes that it has all data */
	bool own;           /* the node has finished its takeover and serves the slot */
	bool led;           /* the node is the leader in its current table */
	uint64_t ready_ns;  /* when all older leases have expired */
	uint16_t former;    /* the previous leader, or SIM_NOBODY if unknown */
};

struct node_state {
	uint64_t boot, epoch, worked_ns;
	uint32_t in_sync_removals;     /* how often this process instance was removed from in-sync sets */
	struct replica_slot slots[SLOTS];
	/* state about each other node, reset in every epoch */
	uint64_t missed_ns[NODES_MAX]; /* since when it has been missing writes, or 0 */
	uint64_t resync_ns[NODES_MAX]; /* when its resync will finish */
	uint8_t claims[NODES_MAX];     /* enum cluster_claim */
	bool resynced[NODES_MAX];      /* it was reported as resynced */
	bool unfreezes;                /* this node has a write of level `one` for a frozen slot */
	bool needs_resync[NODES_MAX];  /* it owns slots that this node leads, and is not in sync */
};

/* A leader's report that a replica is resynced. */
struct resync { uint64_t epoch, boot; uint16_t leader, replica; };

struct replicas {
	struct node_state holders[NODES_MAX];
	uint64_t acknowledged[SLOTS]; /* the last write acknowledged to a client */
	uint64_t acknowledged_ns[SLOTS]; /* the time of that acknowledgement */
	uint64_t emptied[SLOTS];      /* the last epoch in which the slot lost its data */
	uint32_t losses;              /* how often a slot lost its data, not counting the first table */
	struct resync *resyncs;
	size_t resync_count, resync_size;
	struct ring_table table;
	void *scratch;
	struct prng prng;
};

void
replicas_open(struct sim *sim)
{
	struct replicas *r = calloc(1, sizeof *r);

	CHECK(r && sim->node_count <= NODES_MAX);
	r->scratch = aligned_alloc(64, (ring_scratch_size() + 63) / 64 * 64);
	CHECK(r->scratch);
	r->prng.state = sim->seed ^ 0xc091e5;
	sim->replicas = r;
}

void
replicas_close(struct sim *sim)
{
	if (!sim->replicas)
		return;
	free(sim->replicas->resyncs);
	free(sim->replicas->scratch);
	free(sim->replicas);
	sim->replicas = NULL;
}

static uint16_t
slot_at(unsigned i)
{
	return (uint16_t)(i * SLOT_STEP + 7);
}

/* --- tables ---------------------------------------------------------------------------------- */

/* Returns the owner at a rank, or SIM_NOBODY if there is none or the table lists a process instance that has ended. */
static uint16_t
node_at(const struct sim *sim, const struct sim_epoch *table, uint16_t slot, unsigned rank)
{
	uint16_t position = rank < ring_places(table->table, slot) ? table->table->owners[rank][slot] : RING_NOBODY;
	uint16_t node = position == RING_NOBODY ? SIM_NOBODY : sim_find(sim, table->ring->members[position].id);

	return node != SIM_NOBODY && sim->nodes[node].up && sim->nodes[node].config.boot == table->boots[position] ?
	    node : SIM_NOBODY;
}

static unsigned
rank_of(const struct sim *sim, const struct sim_epoch *table, uint16_t slot, uint16_t node)
{
	for (unsigned rank = 0; rank < ring_places(table->table, slot); rank++)
		if (node_at(sim, table, slot, rank) == node)
			return rank;
	return RING_OWNERS_MAX;
}

/* Returns the position of a process instance in a table, or RING_NOBODY. */
static uint16_t
instance_position(const struct sim_epoch *table, uint64_t id, uint64_t boot)
{
	uint16_t position = ring_find_id(table->ring, id);

	return position != RING_NOBODY && table->boots[position] == boot ? position : RING_NOBODY;
}

/* Returns whether the owner is in sync or an eligible replica. */
static bool
has_data(const struct sim_epoch *table, uint16_t slot, unsigned rank)
{
	return ring_is_synced(table->table, slot, rank) || ring_is_eligible(table->table, slot, rank);
}

static bool
had_data(const struct sim_epoch *table, uint16_t slot, uint16_t position)
{
	for (unsigned n = 0; position != RING_NOBODY && n < ring_places(table->table, slot); n++)
		if (table->table->owners[n][slot] == position)
			return has_data(table, slot, n);
	return false;
}

static bool
was_reported(const struct sim *sim, const struct sim_epoch *table, uint16_t slot, uint64_t id, uint64_t boot)
{
	const struct replicas *r = sim->replicas;
	uint16_t leader = sim_find(sim, table->ring->members[table->table->owners[0][slot]].id),
		 replica = sim_find(sim, id);

	for (size_t i = r->resync_count; i-- > 0;)
		if (r->resyncs[i].epoch == table->epoch && r->resyncs[i].leader == leader &&
		    r->resyncs[i].replica == replica && r->resyncs[i].boot == boot)
			return true;
	return false;
}

/* An in-sync owner in the new table must have had the data in the previous table, or been reported as resynced. */
static void
check_in_sync_owner(struct sim *sim, const struct sim_epoch *entry, const struct sim_epoch *base, uint16_t slot,
    unsigned rank)
{
	uint16_t position = entry->table->owners[rank][slot],
		 former = base ? instance_position(base, entry->ring->members[position].id, entry->boots[position])
			       : RING_NOBODY;
	uint64_t id = entry->ring->members[position].id;

	if (former != RING_NOBODY && (had_data(base, slot, former) || base->table->synced[slot] == 0 ||
	    was_reported(sim, base, slot, id, entry->boots[position])))
		return;
	sim_fail(sim, "epoch %" PRIu64 " lists n%u as in sync in slot %u without a resync report", entry->epoch,
	    sim_find(sim, id) + 1u, slot);
}

/*
 * A slot may be declared empty only if each running node with its data is leaving, or was `gone` when the table was
 * proposed.
 */
static void
check_data_loss(struct sim *sim, const struct sim_epoch *entry, const struct sim_epoch *base, uint16_t slot,
    uint64_t gone)
{
	for (unsigned rank = 0; rank < ring_places(base->table, slot); rank++) {
		uint16_t node = node_at(sim, base, slot, rank), position = base->table->owners[rank][slot];

		if (node == SIM_NOBODY || !has_data(base, slot, rank) || sim->nodes[node].leaving || gone >> node & 1)
			continue;
		if (instance_position(entry, base->ring->members[position].id, base->boots[position]) == RING_NOBODY)
			continue; /* the table already lists another process instance of this node */
		sim_fail(sim, "epoch %" PRIu64 " empties slot %u, although n%u has its data", entry->epoch, slot,
		    node + 1u);
	}
}

/* Returns whether an in-sync owner of the slot in the previous table is still running and listed in the new one. */
static bool
has_survivor(const struct sim *sim, const struct sim_epoch *entry, const struct sim_epoch *base, uint16_t slot,
    uint64_t gone)
{
	for (unsigned rank = 0; rank < ring_places(base->table, slot); rank++) {
		uint16_t position = base->table->owners[rank][slot], node = node_at(sim, base, slot, rank);

		if (ring_is_synced(base->table, slot, rank) && node != SIM_NOBODY && !(gone >> node & 1) &&
		    !sim->nodes[node].leaving &&
		    instance_position(entry, base->ring->members[position].id, base->boots[position]) != RING_NOBODY)
			return true;
	}
	return false;
}

/*
 * Builds the table as nodes use it. With replication, each slot's leader comes first. Without it, only the first owner
 * counts.
 */
static void
table_make(struct sim *sim, struct sim_epoch *entry, const struct authority_table *table)
{
	entry->table = malloc(sizeof *entry->table);
	CHECK(entry->table);
	ring_build(entry->ring, sim->replicas->scratch, entry->table);
	if (table->copied)
		ring_lead(entry->table, table->marks);
	else
		memset(entry->table->synced, entry->table->owner_count > 0, sizeof entry->table->synced);
}

void
replicas_epoch(struct sim *sim, struct sim_epoch *entry, const struct authority_table *table,
    const struct sim_epoch *base, uint64_t gone)
{
	struct replicas *r = sim->replicas;
	bool follows = base && entry->epoch == base->epoch + 1;

	table_make(sim, entry, table);
	for (uint32_t slot = 0; slot < SLOT_COUNT && !sim->failure[0]; slot++) {
		if (table->copied || (follows && base->table->copied && has_survivor(sim, entry, base, slot, gone)))
			for (unsigned rank = 0; rank < ring_places(entry->table, slot); rank++)
				if (has_data(entry, slot, rank))
					check_in_sync_owner(sim, entry, base, slot, rank);
		if (follows && base->table->copied && entry->table->synced[slot] == 0)
			check_data_loss(sim, entry, base, slot, gone);
	}
	for (unsigned i = 0; i < SLOTS; i++)
		if (!table->copied || entry->table->synced[slot_at(i)] == 0)
			if (r->emptied[i] < entry->epoch) {
				r->losses += table->copied && r->emptied[i] != 0;
				r->emptied[i] = entry->epoch;
				r->acknowledged[i] = 0; /* old leaders may answer until there is a new one */
			}
}

/* --- a node's own view ------------------------------------------------------------------------ */

/* Updates a node's state of one slot for a new table. */
static void
slot_adopt(struct sim *sim, uint16_t node, const struct sim_epoch *before, const struct sim_epoch *table, unsigned i)
{
	struct replicas *r = sim->replicas;
	struct replica_slot *held = &r->holders[node].slots[i];
	unsigned rank = rank_of(sim, table, slot_at(i), node);
	bool follows = before != NULL;
	bool synced = rank < RING_OWNERS_MAX && ring_is_synced(table->table, slot_at(i), rank);
	bool counted = rank < RING_OWNERS_MAX && has_data(table, slot_at(i), rank);

	if (counted && !held->complete)
		*held = (struct replica_slot){ .number = r->emptied[i] << 32 };
	held->complete = counted;
	held->own = synced && rank == 0 && held->own && follows;
	if (!held->led || !follows) {
		held->ready_ns = sim_now(sim, node).mono_ns + cluster_lease_wait_ns(&sim->nodes[node].cluster);
		held->former = follows && before->table->copied && before->table->synced[slot_at(i)] ?
		    sim_find(sim, before->ring->members[before->table->owners[0][slot_at(i)]].id) : SIM_NOBODY;
	}
	held->led = synced && rank == 0;
}

/* Finds the owners that are not in sync in the slots that this node leads. */
static void
find_owners_to_resync(struct sim *sim, uint16_t node, const struct sim_epoch *table)
{
	struct node_state *holder = &sim->replicas->holders[node];
	uint16_t self = instance_position(table, sim_id(sim, node), holder->boot);
	bool needs_resync[RING_MEMBERS_MAX] = { false };

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned rank = 1; rank < ring_places(table->table, slot); rank++)
			if (table->table->owners[0][slot] == self && table->table->synced[slot] & 1 &&
			    (!ring_is_synced(table->table, slot, rank) || table->table->returning[slot] >> rank & 1))
				needs_resync[table->table->owners[rank][slot]] = true;
	memset(holder->needs_resync, 0, sizeof holder->needs_resync);
	for (uint16_t i = 0; i < table->ring->count; i++)
		holder->needs_resync[sim_find(sim, table->ring->members[i].id)] = needs_resync[i];
}

void
replicas_adopt(struct sim *sim, uint16_t node)
{
	struct node_state *holder = &sim->replicas->holders[node];
	const struct cluster *cluster = &sim->nodes[node].cluster;
	const struct sim_epoch *table = epoch_find(sim, cluster_topology(cluster)->epoch);
	const struct sim_epoch *before;
	bool lost = false;

	if (holder->boot != sim->nodes[node].config.boot)
		*holder = (struct node_state){ .boot = sim->nodes[node].config.boot };
	before = holder->epoch != 0 && cluster_follows(cluster, holder->epoch) ? epoch_find(sim, holder->epoch) : NULL;
	holder->epoch = table->epoch;
	memset(holder->missed_ns, 0, sizeof holder->missed_ns);
	memset(holder->resync_ns, 0, sizeof holder->resync_ns);
	memset(holder->claims, 0, sizeof holder->claims);
	memset(holder->resynced, 0, sizeof holder->resynced);
	holder->unfreezes = false;
	find_owners_to_resync(sim, node, table);
	for (unsigned i = 0; i < SLOTS; i++) {
		bool was_complete = holder->slots[i].complete;

		slot_adopt(sim, node, before, table, i);
		lost |= was_complete && !holder->slots[i].complete;
	}
	holder->in_sync_removals += lost;
}

/* Returns whether two nodes can exchange messages and are in the same epoch. */
static bool
reaches(const struct sim *sim, uint16_t a, uint16_t b)
{
	const struct sim_node *to = &sim->nodes[b];

	return to->up && !to->paused && !to->cluster.left && !sim_pair(sim, a, b)->cut && !sim_pair(sim, b, a)->cut &&
	       sim_pair(sim, a, b)->clogged_ns <= sim->now_ns && sim_pair(sim, b, a)->clogged_ns <= sim->now_ns &&
	       to->clog_until_ns <= sim->now_ns && sim->nodes[a].clog_until_ns <= sim->now_ns &&
	       sim->replicas->holders[b].boot == to->config.boot &&
	       sim->replicas->holders[b].epoch == sim->replicas->holders[a].epoch;
}

/* Records whether a replica has all the writes that it needs, and returns `has`. */
static bool
track_replica(struct sim *sim, uint16_t leader, uint16_t replica, bool has)
{
	struct node_state *holder = &sim->replicas->holders[leader];

	if (has)
		holder->missed_ns[replica] = 0;
	else if (holder->missed_ns[replica] == 0)
		holder->missed_ns[replica] = sim->now_ns;
	return has;
}

/* Sends the leader's data to all replicas that need it. Returns true if all of them have it. */
static bool
replicate_slot(struct sim *sim, const struct sim_epoch *table, uint16_t node, unsigned i)
{
	struct replicas *r = sim->replicas;
	bool all = true;

	for (unsigned rank = 1; rank < ring_places(table->table, slot_at(i)); rank++) {
		uint16_t replica = node_at(sim, table, slot_at(i), rank);
		uint16_t owner = sim_find(sim, table->ring->members[table->table->owners[rank][slot_at(i)]].id);

		if (!ring_is_synced(table->table, slot_at(i), rank) &&
		    (!r->holders[node].resynced[owner] || ring_is_eligible(table->table, slot_at(i), rank)))
			continue;
		if (replica == SIM_NOBODY) { /* the process instance in the table has ended */
			all = track_replica(sim, node, owner, false);
			continue;
		}
		if (track_replica(sim, node, replica, reaches(sim, node, replica)))
			r->holders[replica].slots[i].number = r->holders[node].slots[i].number;
		else
			all = false;
	}
	return all;
}

/* A new leader waits until older leases have expired, then gives all owners the newest write that any of them has. */
static void
take_over(struct sim *sim, const struct sim_epoch *table, uint16_t node, unsigned i)
{
	struct replicas *r = sim->replicas;
	struct replica_slot *held = &r->holders[node].slots[i];
	struct now now = sim_now(sim, node);
	bool all = now.mono_ns >= held->ready_ns ||
	    (held->former != SIM_NOBODY &&
	    cluster_lease_has_expired(&sim->nodes[node].cluster, now, sim_id(sim, held->former)));

	for (unsigned rank = 1; rank < ring_places(table->table, slot_at(i)); rank++) {
		uint16_t replica = node_at(sim, table, slot_at(i), rank);

		if (!ring_is_synced(table->table, slot_at(i), rank))
			continue;
		if (replica == SIM_NOBODY || !track_replica(sim, node, replica, reaches(sim, node, replica)))
			all = false;
		else if (r->holders[replica].slots[i].number > held->number)
			held->number = r->holders[replica].slots[i].number;
	}
	if (all && replicate_slot(sim, table, node, i)) {
		held->committed = held->number;
		held->own = true;
	}
}

/* Checks that the node has the last acknowledged write, and that no other node serves the slot. */
static void
check_read_safety(struct sim *sim, uint16_t node, unsigned i)
{
	struct replicas *r = sim->replicas;
	const struct replica_slot *held = &r->holders[node].slots[i];

	if (held->committed < r->acknowledged[i])
		sim_fail(sim, "n%u serves slot %u with write %" PRIx64 ", but write %" PRIx64 " was acknowledged",
		    node + 1u, slot_at(i), held->committed, r->acknowledged[i]);
	for (uint16_t other = 0; other < sim->node_count; other++)
		if (other != node && sim->nodes[other].up && r->holders[other].boot == sim->nodes[other].config.boot &&
		    r->holders[other].slots[i].own &&
		    sim_now(sim, other).mono_ns < cluster_lease_ns(&sim->nodes[other].cluster))
			sim_fail(sim, "n%u and n%u both serve slot %u", node + 1u, other + 1u, slot_at(i));
}

static void
slot_work(struct sim *sim, const struct sim_epoch *table, uint16_t node, unsigned i)
{
	struct replicas *r = sim->replicas;
	struct replica_slot *held = &r->holders[node].slots[i];
	bool leased = sim_now(sim, node).mono_ns < cluster_lease_ns(&sim->nodes[node].cluster);

	if (!held->complete || node_at(sim, table, slot_at(i), 0) != node)
		return;
	if (!held->own) {
		take_over(sim, table, node, i);
		return;
	}
	if (leased)
		check_read_safety(sim, node, i);
	/* A frozen slot refuses writes. In every fourth run the writes have level `one`, which unfreezes it. */
	if (ring_is_frozen(table->table, slot_at(i))) {
		r->holders[node].unfreezes |= sim->seed % 4 == 0;
		r->acknowledged_ns[i] = leased ? sim->now_ns : r->acknowledged_ns[i];
		return;
	}
	held->number++;
	if (!replicate_slot(sim, table, node, i))
		return;
	held->committed = held->number;
	if (!leased)
		return;
	r->acknowledged_ns[i] = sim->now_ns;
	if (held->committed > r->acknowledged[i])
		r->acknowledged[i] = held->committed;
}

uint64_t
replicas_waiting_ns(const struct sim *sim)
{
	uint64_t oldest = sim->now_ns;

	for (unsigned i = 0; i < SLOTS; i++)
		if (sim->replicas->acknowledged_ns[i] < oldest)
			oldest = sim->replicas->acknowledged_ns[i];
	return sim->now_ns - oldest;
}

uint32_t
replicas_in_sync_removals(const struct sim *sim, uint16_t node)
{
	return sim->replicas->holders[node].in_sync_removals;
}

bool
replicas_is_resynced(const struct sim *sim, uint16_t node)
{
	for (uint16_t i = 0; i < sim->node_count; i++)
		if (sim->nodes[i].up && sim->replicas->holders[i].resynced[node])
			return true;
	return false;
}

uint32_t
replicas_losses(const struct sim *sim)
{
	return sim->replicas->losses;
}

/* --- resyncs and reports ----------------------------------------------------------------------- */

/* Returns whether this node serves all slots that it leads. */
static bool
is_ready(const struct sim *sim, const struct sim_epoch *table, uint16_t node)
{
	for (unsigned i = 0; i < SLOTS; i++)
		if (node_at(sim, table, slot_at(i), 0) == node && ring_is_synced(table->table, slot_at(i), 0) &&
		    !sim->replicas->holders[node].slots[i].own)
			return false;
	return true;
}

static void
finish_resync(struct sim *sim, const struct sim_epoch *table, uint16_t node, uint16_t other)
{
	struct replicas *r = sim->replicas;
	struct resync resync = { table->epoch, sim->nodes[other].config.boot, node, other };

	for (unsigned i = 0; i < SLOTS; i++)
		if (r->holders[node].slots[i].own && rank_of(sim, table, slot_at(i), other) < RING_OWNERS_MAX &&
		    !ring_is_eligible(table->table, slot_at(i), rank_of(sim, table, slot_at(i), other))) {
			r->holders[other].slots[i].number = r->holders[node].slots[i].number;
			r->holders[other].slots[i].complete = true;
		}
	r->holders[node].resynced[other] = true;
	r->holders[node].claims[other] = CLUSTER_RESYNCED;
	if (r->resync_count == r->resync_size) {
		r->resync_size = r->resync_size ? 2 * r->resync_size : 64;
		r->resyncs = realloc(r->resyncs, r->resync_size * sizeof *r->resyncs);
		CHECK(r->resyncs);
	}
	r->resyncs[r->resync_count++] = resync;
}

static bool
peer_work(struct sim *sim, const struct sim_epoch *table, uint16_t node, uint16_t other)
{
	struct replicas *r = sim->replicas;
	struct node_state *holder = &r->holders[node];
	uint8_t before = holder->claims[other];

	if (holder->missed_ns[other] && sim->now_ns > holder->missed_ns[other] + SILENT_NS)
		holder->claims[other] = CLUSTER_SILENT;
	else if (holder->claims[other] || !holder->needs_resync[other] || !reaches(sim, node, other) ||
		 !is_ready(sim, table, node) ||
		 instance_position(table, sim_id(sim, other), sim->nodes[other].config.boot) == RING_NOBODY)
		holder->resync_ns[other] = 0;
	else if (holder->resync_ns[other] == 0)
		holder->resync_ns[other] =
		    sim->now_ns + prng_below(&r->prng, prng_below(&r->prng, 2) ? NS_PER_SEC : 50 * NS_PER_MS);
	else if (sim->now_ns >= holder->resync_ns[other])
		finish_resync(sim, table, node, other);
	return holder->claims[other] != before;
}

static void
report_claims(struct sim *sim, uint16_t node)
{
	const struct node_state *holder = &sim->replicas->holders[node];
	struct cluster_report reports[NODES_MAX];
	uint32_t count = 0;

	for (uint16_t i = 0; i < sim->node_count; i++)
		if (holder->claims[i])
			reports[count++] = (struct cluster_report){ sim_id(sim, i), sim->nodes[i].config.boot,
				holder->claims[i], holder->epoch, NULL };
	if (holder->unfreezes)
		reports[count++] = (struct cluster_report){ .id = sim_id(sim, node), .claim = CLUSTER_UNFREEZE,
			.epoch = holder->epoch };
	cluster_report(&sim->nodes[node].cluster, sim_now(sim, node), reports, count);
}

void
replicas_run(struct sim *sim, uint16_t node)
{
	struct node_state *holder = &sim->replicas->holders[node];
	const struct sim_epoch *table = epoch_find(sim, holder->epoch);
	bool changed = false;

	if (holder->boot != sim->nodes[node].config.boot || !table || !table->table->copied ||
	    sim->now_ns < holder->worked_ns + WORK_NS || sim->nodes[node].cluster.left)
		return;
	holder->worked_ns = sim->now_ns;
	for (unsigned i = 0; i < SLOTS && !sim->failure[0]; i++)
		slot_work(sim, table, node, i);
	for (uint16_t other = 0; other < sim->node_count; other++)
		changed |= other != node && peer_work(sim, table, node, other);
	if (changed || holder->unfreezes)
		report_claims(sim, node);
}

const char *
replicas_incomplete_reason(const struct sim *sim)
{
	static char text[120];

	for (uint16_t node = 0; node < sim->node_count; node++) {
		const struct node_state *holder = &sim->replicas->holders[node];
		const struct sim_epoch *table = epoch_find(sim, holder->epoch);

		if (!sim->nodes[node].up || sim->nodes[node].cluster.left || !table || !table->table->copied)
			continue;
		snprintf(text, sizeof text, "n%u is not listed in the current table", node + 1u);
		if (!sim->nodes[node].leaving &&
		    instance_position(table, sim_id(sim, node), holder->boot) == RING_NOBODY)
			return text;
		snprintf(text, sizeof text, "n%u has no lease", node + 1u);
		if (!sim->nodes[node].config.witness &&
		    instance_position(table, sim_id(sim, node), holder->boot) != RING_NOBODY &&
		    sim_now(sim, node).mono_ns >= cluster_lease_ns(&sim->nodes[node].cluster))
			return text;
		for (unsigned i = 0; i < SLOTS; i++)
			for (unsigned rank = 0; rank < ring_places(table->table, slot_at(i)); rank++) {
				if (!sim->nodes[node].config.dead_node_removal_enabled &&
				    node_at(sim, table, slot_at(i), 0) == SIM_NOBODY)
					continue; /* its leader is dead, and no other node has the data */
				snprintf(text, sizeof text, "n%u owns slot %u but is not in sync", node + 1u,
				    slot_at(i));
				if (node_at(sim, table, slot_at(i), rank) == node &&
				    !ring_is_synced(table->table, slot_at(i), rank))
					return text;
			}
	}
	return NULL;
}
