#include "slipringd/api/roles.h"

#include "ring/mapping.h"
#include "slipringd/api/replication.h"

/* Until the next epoch, the table still lists a member as in sync that has died or restarted. */
static bool
has_all_keys(const struct api_view *view, uint16_t position, unsigned rank)
{
	const struct cluster_member_view *member = api_view_member(view, position);

	return rank < RING_OWNERS_MAX && api_replication_is_in_sync(view, 0, rank) && member &&
	    member->state != PEER_DEAD && member->state != PEER_LEFT && member->boot == view->snapshot.boots[position];
}

static json_t *
role_object(const struct api_view *view, uint16_t position)
{
	const struct cluster_member_view *member = api_view_member(view, position);
	const unsigned rank = ring_rank(&view->snapshot.table, 0, position);
	const char *role = "spare";
	char name[PEER_ID_MAX + 1];

	if (rank < RING_OWNERS_MAX)
		role = api_replication_is_leader(view, 0, rank) ? "leader" : "replica";
	api_view_name(view, position, name);
	return json_pack("{s:s, s:s, s:s, s:b}", "node_id", name, "role", role, "status",
	    member ? member_state_name(member->state) : "Unknown", "in_sync", has_all_keys(view, position, rank));
}

json_t *
api_roles(const struct api_view *view)
{
	const struct ring_snapshot *ring = &view->snapshot;
	json_t *roles;

	if (!mapping_has_one_slot())
		return json_null();
	roles = json_array();
	if (!view->placed)
		return roles;
	for (unsigned rank = 0; rank < ring_places(&ring->table, 0); rank++)
		json_array_append_new(roles, role_object(view, ring_owner(&ring->table, 0, rank)));
	/* A witness or a drained node cannot replace an owner, so neither is a spare. */
	for (uint16_t i = 0; i < ring->topology.count; i++)
		if (ring_state_owns(ring->topology.members[i].state) && !ring_owns(&ring->table, 0, i))
			json_array_append_new(roles, role_object(view, i));
	return roles;
}

static bool
may_lead(const struct api_view *view, unsigned rank)
{
	const uint16_t position = ring_owner(&view->snapshot.table, 0, rank);

	return has_all_keys(view, position, rank) && api_view_member(view, position)->state == PEER_ALIVE;
}

const char *
api_roles_objection(const struct api_view *view, uint64_t id)
{
	const struct ring_snapshot *ring = &view->snapshot;
	unsigned rank;

	if (!mapping_has_one_slot())
		return "only a cluster with writers: one has a leader; `slipring drain` moves the keys off a node";
	if (!view->placed || !api_replication_is_leader(view, 0, 0))
		return "the cluster has no leader at the moment; see `slipring status`";
	if (!ring->table.copied || ring->table.owner_count < 2)
		return "with one copy of each key there is no replica; run `slipring drain` on the leader";
	if (ring->stored_level < FEATURE_RELEASE_0_5)
		return "this needs feature level 11; upgrade all nodes, and set cluster.min_feature_level: 11";
	if (id == 0) {
		for (rank = 1; rank < ring_places(&ring->table, 0); rank++)
			if (may_lead(view, rank))
				return nullptr;
		return "no replica is in sync; see `slipring status`";
	}
	rank = ring_rank(&ring->table, 0, ring_find_id(&ring->topology, id));
	if (rank == RING_OWNERS_MAX)
		return "the node has no copy of the keys; `slipring ring` lists the replicas";
	return may_lead(view, rank) ? nullptr : "the node is down, drained or not in sync; see `slipring status`";
}
