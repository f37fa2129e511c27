/* Sends the core's packets, and finds the Ethernet address of each neighbour. */
#include <string.h>

#include "net/fragment_out.h"
#include "slipringd/core/state.h"
#include "slipringd/log.h"

/* A raw frame, with its Ethernet header, must fit a struct peer_frame. */
enum { FRAGMENT_MTU_MAX = UDP_PAYLOAD_MAX - ETHERNET_HEADER_LEN - VLAN_TAG_LEN };

static bool
is_ipv4(const uint8_t ip[16])
{
	static const uint8_t mapped[MAPPED] = { 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff };

	return memcmp(ip, mapped, sizeof mapped) == 0;
}

static void
give(struct core *core, struct peer_frame *frame)
{
	peer_io_give(core->io, &frame, 1);
}

/* A held frame that nobody will send, or one that has just been freed. */
static void
lose(struct core *core, struct peer_frame *frame)
{
	if (!frame)
		return;
	counter_add(core->counters, COUNTER_CLUSTER_UNSENT, 1);
	give(core, frame);
}

/* A control packet can be longer than cluster.mtu allows. The link's packets are not. */
static ON_CORE void
send_fragments(struct core *core, struct peer_frame *frame)
{
	const struct neighbour_config *net = &core->config.net;
	uint32_t mtu = core->config.cluster.packet_max + (uint32_t)IPV4_HEADER_LEN + UDP_HEADER_LEN;
	struct fragment_out out = { .l3.vlan = net->vlan, .source_port = frame->peer.local_port,
		.destination_port = frame->peer.port, .id = ++core->fragment_id,
		.mtu = (uint16_t)(mtu < FRAGMENT_MTU_MAX ? mtu : FRAGMENT_MTU_MAX),
		.payload = view_of(frame->bytes, frame->len) };

	memcpy(out.l3.source_mac, net->mac, sizeof net->mac);
	memcpy(out.l3.destination_mac, frame->peer.mac, sizeof frame->peer.mac);
	endpoint_map_ipv4(out.l3.source, net->ipv4);
	memcpy(out.l3.destination, frame->peer.ip, sizeof frame->peer.ip);
	while (!fragment_out_is_done(&out)) {
		struct peer_frame *fragment = peer_io_take(core->io, (enum peer_pool)frame->pool);

		if (!fragment) {
			lose(core, frame);
			return;
		}
		fragment->kind = PEER_KIND_RAW;
		fragment->len = fragment_out_next(&out, fragment->bytes);
		peer_io_send(core->io, fragment);
	}
	give(core, frame);
}

/* Sets the peer's Ethernet address if the answer is NEIGHBOUR_FOUND. */
static ON_CORE enum neighbour_answer
find_neighbour(struct core *core, struct endpoint *peer)
{
	enum neighbour_answer answer = NEIGHBOUR_FOUND;
	void *lost = NULL;

	if (!core->config.on_sockets)
		answer = neighbour_find(&core->neighbours, core->now.mono_ns, peer->ip + MAPPED, peer->mac, &lost);
	lose(core, lost);
	return answer;
}

static bool
needs_fragments(const struct core *core, uint16_t len, uint16_t part_len)
{
	return !core->config.on_sockets && len > core->config.cluster.packet_max && part_len == 0;
}

/* Has worker 0 send a frame, now or when the neighbour has answered. */
static ON_CORE void
mail_frame(struct core *core, struct peer_frame *frame, enum neighbour_answer answer)
{
	if (frame->kind == PEER_KIND_PLAIN)
		envelope_seal_deferred(&core->cluster.envelope, frame->bytes, frame->len);
	frame->kind = PEER_KIND_UDP;
	if (answer == NEIGHBOUR_ASKING)
		lose(core, neighbour_hold(&core->neighbours, frame->peer.ip + MAPPED, frame));
	else if (answer == NEIGHBOUR_NO_WAY)
		lose(core, frame);
	else if (needs_fragments(core, frame->len, frame->part_len))
		send_fragments(core, frame);
	else
		peer_io_send(core->io, frame);
}

/* Copies a packet into a frame for another thread. */
static ON_CORE void
mail_packet(struct core *core, const struct cluster_action *action, const struct endpoint *peer,
    enum neighbour_answer answer)
{
	const enum peer_pool pool =
	    action->priority ? PEER_POOL_CONTROL : action->part_len > 0 ? PEER_POOL_BUNDLES : PEER_POOL_DATA;
	struct peer_frame *frame = peer_io_take(core->io, pool);

	if (!frame) {
		counter_add(core->counters, COUNTER_CLUSTER_UNSENT, 1);
		return;
	}
	frame->kind = envelope_is_deferred(action->packet) ? PEER_KIND_PLAIN : PEER_KIND_UDP;
	frame->len = action->len;
	frame->part_len = action->part_len;
	frame->peer = *peer;
	frame->peer_accepts_runs = action->accepts_runs;
	memcpy(frame->bytes, action->packet, action->len);
	if (frame->kind == PEER_KIND_PLAIN && answer == NEIGHBOUR_FOUND &&
	    !needs_fragments(core, frame->len, frame->part_len))
		peer_io_send_plain(core->io, frame, action->peer);
	else
		mail_frame(core, frame, answer);
}

/* False: a seed whose name has no address yet, or that a card cannot reach. */
static bool
is_reachable(const struct core *core, const struct peer_address *address)
{
	return core->config.on_sockets ? !resolver_is_nowhere(address) : is_ipv4(address->ip);
}

void
core_net_send(struct core *core)
{
	struct endpoint peers[CLUSTER_PACKETS_MAX];
	uint32_t count = 0;

	if (core_stalls_found(core))
		return;
	for (uint32_t i = 0; i < core->actions.count; i++) {
		const struct cluster_action *action = &core->actions.list[i];
		struct endpoint *peer = &peers[count];
		enum neighbour_answer answer;

		if (action->kind != CLUSTER_SEND || !is_reachable(core, &action->to))
			continue;
		*peer = (struct endpoint){ .port = action->to.port, .local_port = core->config.port,
			.socket = core->config.on_sockets ? ENDPOINT_ANY_SOCKET : ENDPOINT_CARD };
		memcpy(peer->ip, action->to.ip, sizeof peer->ip);
		answer = find_neighbour(core, peer);
		if (!core->sender || answer != NEIGHBOUR_FOUND || envelope_is_deferred(action->packet) ||
		    needs_fragments(core, action->len, action->part_len)) {
			mail_packet(core, action, peer, answer);
			continue;
		}
		sender_add(core->sender, &(struct datagram_out){ .payload = view_of(action->packet, action->len),
		    .peer = peer, .peer_accepts_runs = action->accepts_runs }, action->part_len);
		count++;
	}
	if (count > 0)
		sender_flush(core->sender);
}

void
core_net_release(struct core *core, struct peer_frame *frame)
{
	if (frame)
		mail_frame(core, frame, find_neighbour(core, &frame->peer));
}

static ON_CORE struct peer_frame *
take_raw(struct core *core)
{
	struct peer_frame *frame = peer_io_take(core->io, PEER_POOL_CONTROL);

	if (frame) {
		frame->kind = PEER_KIND_RAW;
		frame->len = NEIGHBOUR_FRAME_LEN;
	}
	return frame;
}

void
core_net_tick(struct core *core)
{
	while (core->now.mono_ns >= neighbour_deadline(&core->neighbours)) {
		struct peer_frame *frame = take_raw(core);
		void *given_up;
		bool asked;

		if (!frame)
			return; /* they will come back */
		asked = neighbour_ask(&core->neighbours, core->now.mono_ns, frame->bytes, &given_up);
		lose(core, given_up);
		if (!asked) {
			give(core, frame);
			continue;
		}
		counter_add(core->counters, COUNTER_ARP_ASKED, 1);
		peer_io_send(core->io, frame);
	}
}

void
core_net_publish_boots(struct core *core)
{
	const struct members *members = &core->cluster.members;
	uint64_t boots[CLUSTER_MEMBERS_MAX];

	if (core->boots_digest == members->digest)
		return;
	core->boots_digest = members->digest;
	for (uint16_t i = 0; i < members->count; i++)
		boots[i] = members_at(members, i)->record.boot;
	peer_io_lives(core->io, boots, members->count);
}

void
core_net_arp(struct core *core, const struct peer_frame *frame)
{
	static struct log_limit limit = LOG_LIMIT(10000);
	const uint8_t *mac = frame->peer.mac;
	uint8_t ip[4];
	void *held;

	if (neighbour_arp(&core->neighbours, core->now.mono_ns, frame->bytes, ip, &held) == NEIGHBOUR_CONFLICT)
		log_limited(&limit, LOG_LEVEL_ERROR,
		    "address conflict: %u.%u.%u.%u belongs to this node, but %02x:%02x:%02x:%02x:%02x:%02x uses it too",
		    ip[0], ip[1], ip[2], ip[3], mac[0], mac[1], mac[2], mac[3], mac[4], mac[5]);
	core_net_release(core, held);
}
