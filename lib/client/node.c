#include "client/node.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/endpoint.h"
#include "base/now.h"
#include "client/handle.h"
#include "proto/native/topology.h"

struct node *
node_create(const char *name, const struct node_address *address, uint16_t first_port)
{
	const bool is_ipv4 = endpoint_is_mapped(address->ip);
	struct node *node = calloc(1, sizeof *node);
	char text[INET6_ADDRSTRLEN];

	inet_ntop(is_ipv4 ? AF_INET : AF_INET6, address->ip + (is_ipv4 ? 12 : 0), text, sizeof text);
	if (node)
		node->name = strdup(name ? name : text);
	if (!node || !node->name) {
		free(node);
		return NULL;
	}
	node->address = *address;
	node->first_port = first_port;
	node->worker_count = 1;
	node->known = node->reachable = true;
	return node;
}

void
node_destroy(struct node *node)
{
	CHECK(node->lane_count == 0 && node->detours == 0);
	free(node->name);
	free(node);
}

bool
node_address_equals(const struct node_address *one, const struct node_address *other)
{
	return memcmp(one->ip, other->ip, sizeof one->ip) == 0 && one->scope == other->scope;
}

bool
node_stands_at(const struct node *node, const struct node_address *address, uint16_t first_port)
{
	return node_address_equals(&node->address, address) && node->first_port == first_port;
}

const char *
node_print(const struct node *node, uint32_t port, char text[NODE_TEXT_SIZE])
{
	snprintf(text, NODE_TEXT_SIZE, strchr(node->name, ':') ? "[%s]:%u" : "%s:%u", node->name, port);
	return text;
}

/* The round trip of the worker that was talked to last, and what is in flight to all. */
static void
tell_lanes(const struct node *from, struct slipring_node *to)
{
	uint64_t used = 0;

	for (uint32_t i = 0; i < WORKER_MAX; i++) {
		const struct lane *lane = from->lanes[i];

		if (!lane)
			continue;
		to->in_flight += lane->in_flight;
		if (lane->direct.srtt_ns == 0 || lane->used < used)
			continue;
		used = lane->used;
		to->rtt_us = lane->direct.srtt_ns < NS_PER_US ? 1 : (uint32_t)(lane->direct.srtt_ns / NS_PER_US);
	}
}

void
node_describe(const struct node *from, struct slipring_node *to)
{
	*to = (struct slipring_node){ .id = from->id, .slots = from->slots, .failures = from->failures,
		.port = from->first_port, .index = from->index, .worker_count = from->worker_count,
		.state = from->state };
	snprintf(to->host, sizeof to->host, "%s", from->name);
	tell_lanes(from, to);
}

static bool
leads(const struct node *node, const struct node *down)
{
	return node != down && node->known && node->reachable && node_is_up(node) &&
	    node->state != TOPOLOGY_NODE_DEAD && node->state != TOPOLOGY_NODE_JOINING && node->state != TOPOLOGY_NODE_LEFT;
}

struct node *
node_instead(const struct slipring *handle, const struct node *down, uint32_t slot)
{
	uint32_t at = 0;

	for (uint32_t rank = 1; rank < handle->rank_count && slot < SLOT_COUNT; rank++) {
		struct node *node = handle->nodes[handle->owners[rank * SLOT_COUNT + slot]];

		if (leads(node, down))
			return node;
	}
	while (at < handle->node_count && handle->nodes[at] != down)
		at++;
	for (uint32_t i = 1; i <= handle->node_count; i++) {
		struct node *node = handle->nodes[(at + i) % handle->node_count];

		if (leads(node, down))
			return node;
	}
	return NULL;
}

bool
node_any_up(const struct slipring *handle)
{
	return node_is_up(handle->home) || node_instead(handle, handle->home, SLOT_COUNT);
}

void
node_failed(struct slipring *handle, struct node *node, uint64_t now_ns)
{
	uint32_t doublings = node->failures < NODE_BACKOFF_DOUBLINGS ? node->failures : NODE_BACKOFF_DOUBLINGS;
	uint64_t wait = (NODE_BACKOFF_MS_MIN * NS_PER_MS) << doublings;

	if (node->failures == 0 && handle->node_count > 1)
		handle->failovers++;
	node->failures += node->failures < UINT32_MAX;
	node->retry_ns = now_ns + wait - wait / 4 + prng_below(&handle->prng, wait / 2 + 1);
	/* The others may know more: whether its slots have another owner by now. */
	if (handle->node_count > 1)
		handle_want_topology(handle, NULL);
	/*
	 * Nobody is left to ask, or nobody has answered of late: the names given at open may lead elsewhere by now.
	 * Finding each node of a cluster silent in turn would take longer than a call may.
	 */
	if (!node_any_up(handle) || handle->heard_ns + handle->options.try_timeout_us * NS_PER_US < now_ns) {
		handle->lost = handle->chores = true;
		handle->lost_ns = now_ns;
	}
}
