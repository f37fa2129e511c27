/*
 * Finds the longest packet that reaches a peer (packetization layer path MTU discovery, RFC 8899).
 *
 * Only a node whose own limit differs from the standard one asks. Its first probe is short, and the reply has the
 * peer's limit. If both allow longer packets, the next probe is padded to the smaller limit, and only the reply to that
 * probe makes segments longer. So switches without jumbo frames never get a
 * segment that they would drop.
 */
#include "link/state.h"

#include <string.h>

static uint16_t
shorter(uint32_t a, uint32_t b)
{
	return (uint16_t)(a < b ? a : b);
}

/* The longest packet that both ends and the route allow. The peer's limit is the standard one until it has sent it. */
static uint16_t
common_limit(const struct link *link, const struct link_peer *peer)
{
	const struct link_path *path = &peer->path;

	return shorter(path->route_max ? shorter(link->packet_max, path->route_max) : link->packet_max,
	    path->limit ? path->limit : (uint32_t)UDP_PAYLOAD_MAX);
}

void
link_path_reset(const struct link *link, struct link_peer *peer)
{
	peer->path.packet_max = shorter(common_limit(link, peer), UDP_PAYLOAD_MAX);
}

bool
link_set_route(const struct link *link, struct link_peer *peer, uint16_t packet_max)
{
	if (packet_max != 0 && packet_max < LINK_PACKET_MIN)
		packet_max = LINK_PACKET_MIN;
	if (peer->path.route_max == packet_max)
		return false;
	peer->path.route_max = packet_max;
	link_path_reset(link, peer);
	return true;
}

bool
link_path_receive(struct link *link, struct link_peer *peer, uint8_t flags, struct reader *in)
{
	struct link_path *path = &peer->path;
	struct link_sizes sizes;

	if (!link_sizes_parse(in, &sizes))
		return false;
	if (path->limit == 0) {
		path->limit = sizes.limit;
		path->probe_ns = 0;
		link_path_reset(link, peer);
	}
	if (flags & LINK_PROBE) {
		path->reply_due = true;
		path->probed_len = sizes.probe_len;
		link_ready(link, peer);
	} else if (sizes.probe_len == common_limit(link, peer)) {
		path->packet_max = sizes.probe_len;
	}
	return true;
}

/* An idle link is not probed. */
static bool
is_probe_due(const struct link *link, const struct link_peer *peer)
{
	const struct link_path *path = &peer->path;

	return link->packet_max != UDP_PAYLOAD_MAX && peer->queue.count > 0 && link->now_ns >= path->probe_ns &&
	    (path->limit == 0 || path->packet_max < common_limit(link, peer));
}

bool
link_path_send(struct link *link, struct link_peer *peer)
{
	struct link_path *path = &peer->path;
	struct link_sizes sizes = { .limit = link->packet_max, .probe_len = path->probed_len };
	uint8_t body[LINK_PACKET_MAX];
	uint32_t len = LINK_SIZES_LEN;

	if (path->reply_due) {
		link_sizes_compose(body, &sizes);
		if (!link_packet_send(link, peer, LINK_PROBE_REPLY, view_of(body, len)))
			return false;
		path->reply_due = false;
	}
	if (!is_probe_due(link, peer))
		return true;
	sizes.probe_len = path->limit ? common_limit(link, peer) : 0;
	if (sizes.probe_len > 0)
		len = sizes.probe_len - LINK_PACKET_OVERHEAD;
	memset(body, 0, len);
	link_sizes_compose(body, &sizes);
	if (!link_packet_send(link, peer, LINK_PROBE, view_of(body, len)))
		return false;
	path->probe_ns = link->now_ns + LINK_PROBE_NS;
	return true;
}
