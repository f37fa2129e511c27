/* How clients reach the members of a table: the answer to TOPOLOGY, and names and addresses for Redis clients. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "node/state.h"

_Static_assert((int)STREAM_HOST_SIZE == PEER_HOST_MAX + 1, "a table has room for every member's host name");

/* Clients get the topology's state of a member, corrected by what membership has learnt since. */
static uint8_t
state_now(const struct ring_member *member, const struct member *known)
{
	if (known && member_is_witness(known))
		return TOPOLOGY_NODE_JOINING; /* a witness never serves clients */
	if (!known || !ring_state_owns(member->state))
		return member->state;
	switch (known->record.state) {
	case PEER_SUSPECTED:
		return TOPOLOGY_NODE_SUSPECTED;
	case PEER_DEAD:
	case PEER_LEFT:
		return TOPOLOGY_NODE_DEAD;
	default:
		return member->state;
	}
}

/* Invalid ports would make clients reject the whole answer. */
static bool
is_reachable(const struct peer_record *record)
{
	return record->api.port != 0 && record->workers <= WORKER_MAX && record->api.port <= 65536 - record->workers;
}

static void
member_compose(const struct cluster *cluster, struct writer *out, const struct topology *header,
    const struct ring_snapshot *ring, uint16_t position)
{
	const struct ring_member *member = &ring->topology.members[position];
	const struct member *known = members_find(&cluster->members, member->id);
	/* A member whose address is unknown gets this node's own, which forwards. */
	struct topology_node node = { .index = member->index, .first_port = cluster->config.api.port,
		.worker_count = cluster->config.workers, .state = state_now(member, known), .weight = member->weight,
		.rack = member->rack, .id = member->id };

	if (known && is_reachable(&known->record)) {
		memcpy(node.ip, known->record.api.ip, sizeof node.ip);
		node.first_port = known->record.api.port;
		node.worker_count = known->record.workers;
	}
	if (header->has_places && ring_owns(&ring->table, 0, position))
		node.place = (uint8_t)(ring_rank(&ring->table, 0, position) + 1);
	topology_member_compose(out, header, &node);
}

static uint32_t
topology_bytes(const struct cluster *cluster, const struct ring_snapshot *ring, uint8_t bytes[TOPOLOGY_SIZE_MAX])
{
	const struct ring_topology *topology = &ring->topology;
	struct topology header = { .epoch = (uint32_t)topology->epoch, .rule = TOPOLOGY_RENDEZVOUS,
		.slot_count = SLOT_COUNT, .node_count = topology->count, .replication = topology->replication,
		.table_version = ring_version(topology), .has_places = mapping_has_one_slot() };
	struct writer out = writer_of(bytes, TOPOLOGY_SIZE_MAX);
	uint16_t by_index[RING_MEMBERS_MAX];

	memset(by_index, 0xff, sizeof by_index);
	for (uint16_t i = 0; i < topology->count; i++)
		by_index[topology->members[i].index] = i;
	topology_compose(&out, &header);
	for (uint32_t index = 0; index < RING_MEMBERS_MAX; index++)
		if (by_index[index] != RING_NOBODY)
			member_compose(cluster, &out, &header, ring, by_index[index]);
	CHECK(!out.failed);
	return (uint32_t)(out.at - bytes);
}

/*
 * As a leader, a member is named by the port that redirects, where it lists only its own keys. As a replica it is named
 * by the port that forwards, where it lists all keys: a client that asks a replica for its master's keys misses none.
 * A member with only one port is not named as a replica.
 */
static void
name_ports(bool first_redirects, uint16_t first, uint16_t second, uint16_t *leader, uint16_t *replica)
{
	*leader = first_redirects || second == 0 ? first : second;
	if (second != 0)
		*replica = first_redirects ? second : first;
}

static void
name_node(const struct node_logic *logic, struct serve_ring *ring, uint16_t position)
{
	uint64_t id = ring->snapshot.topology.members[position].id;
	const struct member *known = members_find(&logic->config.cluster->members, id);
	struct stream_node *node = &ring->nodes[position];
	const struct peer_clients *clients;

	*node = (struct stream_node){ .name = ring->names[position] };
	if (!known) {
		snprintf(ring->names[position], sizeof ring->names[position], "%016llx", (unsigned long long)id);
		return;
	}
	snprintf(ring->names[position], sizeof ring->names[position], "%s", known->record.id);
	memcpy(node->ip, known->record.api.ip, sizeof node->ip);
	if (member_is_witness(known))
		return;
	clients = &known->record.clients;
	if (*clients->host)
		node->host = memcpy(ring->hosts[position], clients->host, sizeof ring->hosts[position]);
	if (clients->has_sentinel) {
		node->port = clients->resp_port;
		node->tls_port = clients->resp_tls_port;
		node->sentinel_port = clients->resp_cluster_port;
		node->tls_sentinel_port = clients->resp_tls_cluster_port;
		return;
	}
	name_ports(clients->resp_redirects, clients->resp_tls_port, clients->resp_tls_cluster_port, &node->tls_port,
	    &node->tls_replica_port);
	name_ports(clients->resp_redirects, clients->resp_port,
	    known->record.abilities & PEER_HAS_CLUSTER_PORT ? clients->resp_cluster_port : 0, &node->port,
	    &node->replica_port);
}

static bool
is_same_node(const struct stream_node *a, const struct stream_node *b)
{
	return a->port == b->port && a->replica_port == b->replica_port && a->tls_port == b->tls_port &&
	    a->tls_replica_port == b->tls_replica_port && a->sentinel_port == b->sentinel_port &&
	    a->tls_sentinel_port == b->tls_sentinel_port && a->presence == b->presence &&
	    memcmp(a->ip, b->ip, sizeof a->ip) == 0 && strcmp(a->name, b->name) == 0 &&
	    strcmp(a->host ? a->host : "", b->host ? b->host : "") == 0;
}

bool
topology_has_same_nodes(const struct serve_ring *a, const struct serve_ring *b)
{
	if (a->snapshot.topology.count != b->snapshot.topology.count)
		return false;
	for (uint32_t i = 0; i < b->snapshot.topology.count; i++)
		if (!is_same_node(&a->nodes[i], &b->nodes[i]))
			return false;
	return true;
}

static uint64_t
find_down_ns(const struct node_logic *logic, const struct serve_ring *ring, uint16_t position)
{
	const struct serve_ring *before = node_logic_table(logic);
	const struct ring_table *table = &ring->snapshot.table;
	const unsigned rank = mapping_has_one_slot() ? ring_rank(table, 0, position) : RING_OWNERS_MAX;

	if (ring->nodes[position].presence == PRESENCE_RUNNING &&
	    (rank == RING_OWNERS_MAX || ring_has_all(table, 0, rank)))
		return 0;
	const uint16_t was = before ?
	    ring_find_id(&before->snapshot.topology, ring->snapshot.topology.members[position].id) : RING_NOBODY;

	return was != RING_NOBODY && before->nodes[was].down_ns != 0 ? before->nodes[was].down_ns : logic->now.mono_ns;
}

void
topology_describe(const struct node_logic *logic, struct serve_ring *ring)
{
	const struct ring_topology *topology = &ring->snapshot.topology;
	struct ring_presence presence;

	cluster_presence(logic->config.cluster, &ring->snapshot, &presence);
	ring->topology_len = topology_bytes(logic->config.cluster, &ring->snapshot, ring->topology);
	for (uint16_t i = 0; i < topology->count; i++) {
		name_node(logic, ring, i);
		ring->nodes[i].presence = presence.of[i];
		ring->nodes[i].down_ns = find_down_ns(logic, ring, i);
	}
}
