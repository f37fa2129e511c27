#include "proto/resp/sentinel/view.h"

#include <stdio.h>

#include "ring/in_sync.h"

static uint16_t
data_port(const struct stream_node *member, bool tls)
{
	return tls ? member->tls_port : member->port;
}

void
sentinel_describe(const struct stream_node *member, uint16_t port, struct sentinel_node *node)
{
	char host[RESP_HOST_SIZE];

	*node = (struct sentinel_node){ .port = port, .down_ns = member->down_ns,
		.is_down = member->presence != PRESENCE_RUNNING && member->presence != PRESENCE_RESTARTED };
	snprintf(node->host, sizeof node->host, "%s", resp_endpoint(member, host));
	resp_id_of(member->name, node->run_id);
}

static void
describe_self(const struct stream_facts *facts, bool tls, struct sentinel_node *node)
{
	struct stream_node self = { .name = facts->node_name, .host = facts->client_host, .port = facts->resp_port,
		.tls_port = facts->resp_tls_port };

	if (facts->ring && facts->self != RING_NOBODY)
		self = facts->nodes[facts->self];
	else
		memcpy(self.ip, facts->client && !facts->ring ? facts->client->ip : facts->ip, sizeof self.ip);
	sentinel_describe(&self, data_port(&self, tls), node);
	node->is_self = true;
}

void
sentinel_view_of(const struct stream_facts *facts, bool tls, struct sentinel_view *view)
{
	const struct ring_snapshot *ring = facts->ring;

	/* This node forwards, so it stands in for a leader that has no port for this client. */
	describe_self(facts, tls, &view->master);
	view->replica_count = 0;
	for (unsigned rank = 0; ring && rank < ring_places(&ring->table, 0); rank++) {
		const uint16_t position = ring_owner(&ring->table, 0, rank);
		const uint16_t port = position != RING_NOBODY ? data_port(&facts->nodes[position], tls) : 0;
		struct sentinel_node *node;

		if (port == 0 || (position == facts->self && view->master.is_self))
			continue;
		node = rank == 0 ? &view->master : &view->replicas[view->replica_count++];
		sentinel_describe(&facts->nodes[position], port, node);
		node->is_self = position == facts->self;
		node->is_down = !stream_is_in_sync(facts, 0, rank);
	}
}

static uint16_t
port_of_other(const struct stream_facts *facts, bool tls, uint32_t position)
{
	const struct stream_node *member = &facts->nodes[position];

	if (position == facts->self || facts->ring->topology.members[position].state == RING_LEFT)
		return 0;
	return tls ? member->tls_sentinel_port : member->sentinel_port;
}

bool
sentinel_next_other(const struct stream_facts *facts, bool tls, uint32_t *at, struct sentinel_node *other)
{
	while (facts->ring && *at < facts->ring->topology.count) {
		const uint16_t position = (uint16_t)(*at)++, port = port_of_other(facts, tls, position);

		if (port == 0)
			continue;
		sentinel_describe(&facts->nodes[position], port, other);
		return true;
	}
	return false;
}

uint32_t
sentinel_count_others(const struct stream_facts *facts)
{
	uint32_t count = 0;

	for (uint32_t position = 0; facts->ring && position < facts->ring->topology.count; position++)
		count += port_of_other(facts, facts->tls, position) != 0;
	return count;
}

const char *
sentinel_address_text(const struct sentinel_node *node, char text[SENTINEL_ADDRESS_SIZE])
{
	snprintf(text, SENTINEL_ADDRESS_SIZE, strchr(node->host, ':') ? "[%s]:%u" : "%s:%u", node->host, node->port);
	return text;
}
