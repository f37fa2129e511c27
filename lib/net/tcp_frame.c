#include "net/tcp_frame.h"

#include "base/bytes.h"
#include "base/check.h"
#include "net/l3.h"
#include "net/stages.h"

enum { CHECKSUM_AT = 16, FLAGS_OF_LAST = 1 | 8 /* FIN and PSH */ };

static uint64_t
pseudo_sum(const uint8_t source[16], const uint8_t destination[16], uint16_t len)
{
	uint64_t sum = (uint64_t)be16(len) + be16(WIRE_PROTOCOL_TCP);

	if (endpoint_is_mapped(destination))
		return sum + l3_sum_ipv4(source + 12, destination + 12);
	return checksum_add(checksum_add(sum, source, 16), destination, 16);
}

static inline bool
checksum_is_right(const struct pkt *pkt, uint8_t local, const uint8_t *header, uint16_t len)
{
	const uint64_t addresses = local == ENDPOINT_IPV4 ? checksum_add(0, ipv4_of(pkt)->source, 8) :
	    checksum_add(0, ipv6_of(pkt)->source, 32);

	return checksum_finish(checksum_add(addresses + be16(len) + be16(WIRE_PROTOCOL_TCP), header, len)) == 0;
}

void
tcp_segment_input(struct net *net, struct pkt *pkt, uint8_t local, uint8_t *header, uint16_t len)
{
	struct tcp_segment *segment = &net->segments[net->segment_count];

	if (!net->config.tcp) {
		pkt_drop(pkt, net->counters, DROP_IP_PROTOCOL);
		return;
	}
	*segment = (struct tcp_segment){ .pkt = pkt, .header = header, .len = len, .local = local };
	memcpy(segment->mac, ethernet_of(pkt)->source, 6);
	if (local == ENDPOINT_IPV4) {
		endpoint_map_ipv4(segment->source, ipv4_of(pkt)->source);
		endpoint_map_ipv4(segment->destination, ipv4_of(pkt)->destination);
	} else {
		memcpy(segment->source, ipv6_of(pkt)->source, 16);
		memcpy(segment->destination, ipv6_of(pkt)->destination, 16);
	}
	if (net->config.verify_checksums && !pkt->verified && !checksum_is_right(pkt, local, header, len))
		pkt_drop(pkt, net->counters, DROP_TCP_CHECKSUM);
	else
		net->segment_count++;
}

uint16_t
tcp_segment_copy_part(const struct tcp_segment *segment, uint32_t *offset, uint8_t frame[FRAME_LEN_MAX])
{
	uint32_t before = (uint32_t)(segment->header - segment->pkt->data);
	uint32_t header_len = (segment->header[12] >> 4) * 4u;
	uint32_t left = segment->len - header_len - *offset, room = FRAME_LEN_MAX - before - header_len;
	uint16_t part = (uint16_t)(left < room ? left : room), len = (uint16_t)(header_len + part);
	uint8_t *ip = frame + ETHERNET_HEADER_LEN, *header = frame + before;

	memcpy(frame, segment->pkt->data, before + header_len);
	memcpy(header + header_len, segment->header + header_len + *offset, part);
	if (segment->local == ENDPOINT_IPV4)
		l3_write_ipv4(ip, segment->source + 12, segment->destination + 12,
		    l3_sum_ipv4(segment->source + 12, segment->destination + 12), WIRE_PROTOCOL_TCP, len, 0, true);
	else
		l3_write_ipv6(ip, segment->source, segment->destination, WIRE_PROTOCOL_TCP, len);
	store_be32(header + 4, load_be32(header + 4) + *offset);
	if (part < left)
		header[13] &= (uint8_t)~FLAGS_OF_LAST;
	store_le16(header + CHECKSUM_AT, 0);
	store_le16(header + CHECKSUM_AT,
	    checksum_finish(checksum_add(pseudo_sum(segment->source, segment->destination, len), header, len)));
	*offset = part < left ? *offset + part : 0;
	return (uint16_t)(before + len);
}

/* Writes the headers before TCP's, and returns the sum of the pseudo-header. */
static inline __attribute__((always_inline)) uint64_t
write_headers(struct net *net, const struct tcp_frame *frame, bool ipv6, uint16_t vlan, bool checksum)
{
	const struct endpoint *peer = &frame->peer;
	const int before = l3_len(ipv6, vlan) - TCP_FRAME_OFFSET;
	struct pkt *pkt = frame->pkt;
	uint64_t addresses;
	uint8_t *ip;

	pkt->data -= before;
	pkt->room = (uint16_t)(pkt->room + before);
	pkt->l2_len = (uint8_t)(ETHERNET_HEADER_LEN + (vlan ? VLAN_TAG_LEN : 0));
	pkt->l3_len = ipv6 ? IPV6_HEADER_LEN : IPV4_HEADER_LEN;
	pkt->ipv6 = ipv6;
	ip = l3_write_ethernet(pkt->data, net->config.mac, peer->mac, vlan,
	    ipv6 ? WIRE_ETHERTYPE_IPV6 : WIRE_ETHERTYPE_IPV4);
	if (ipv6) {
		const uint8_t *own = net->config.ipv6[peer->local - 1];

		addresses = checksum_add(checksum_add(0, own, 16), peer->ip, 16);
		l3_write_ipv6(ip, own, peer->ip, WIRE_PROTOCOL_TCP, frame->len);
	} else {
		addresses = l3_sum_ipv4(net->config.ipv4, peer->ip + 12);
		l3_write_ipv4(ip, net->config.ipv4, peer->ip + 12, addresses, WIRE_PROTOCOL_TCP, frame->len,
		    net->next_id++, checksum);
	}
	return addresses + be16(frame->len) + be16(WIRE_PROTOCOL_TCP);
}

static __attribute__((noinline)) uint64_t
write_other_headers(struct net *net, const struct tcp_frame *frame, bool checksum)
{
	CHECK(frame->peer.local <= net->config.ipv6_count);
	return write_headers(net, frame, endpoint_is_ipv6(&frame->peer), net->config.vlan, checksum);
}

static void
output(struct net *net, const struct tcp_frame *frame)
{
	struct pkt *pkt = frame->pkt;
	uint8_t *header = pkt->data + TCP_FRAME_OFFSET;
	uint16_t here = (uint16_t)(frame->len - frame->tail.len - frame->bulk.len);
	bool offload = net->config.tx_checksum_offload, ip_checksum = !offload || frame->bulk.len;
	uint64_t sum = __builtin_expect(endpoint_is_ipv6(&frame->peer) || net->config.vlan, 0) ?
	    write_other_headers(net, frame, ip_checksum) : write_headers(net, frame, false, 0, ip_checksum);

	pkt->len = (uint16_t)(header + here - pkt->data);
	pkt->disposition = PKT_SEND;
	if (__builtin_expect(frame->bulk.len != 0, 0)) {
		pkt->bulk = true;
		memcpy(header + here, &frame->bulk, sizeof frame->bulk);
	} else if (offload) {
		pkt->tx_checksum = pkt->tcp = true;
	} else {
		sum = checksum_add(sum, header, here);
		if (frame->tail.len)
			sum = checksum_add_at(sum, here, frame->tail.data, frame->tail.len);
		store_le16(header + CHECKSUM_AT, checksum_finish(sum));
		return;
	}
	/* The port adds the segment to the pseudo-header's sum that stands here. */
	store_le16(header + CHECKSUM_AT, (uint16_t)~checksum_finish(sum));
}

void
tcp_frames_output(struct net *net, const struct tcp_frame *frames, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		output(net, &frames[i]);
}

void
tcp_errors_input(struct net *net, struct tcp *tcp, uint64_t now_ns)
{
	for (uint32_t i = 0; i < net->error_count; i++) {
		struct icmp_error *error = &net->errors[i];
		struct tcp_icmp icmp = { .source_port = error->local_port, .destination_port = error->peer_port,
			.seq = error->seq, .local = error->local, .hops = error->hops };

		/* A router of before RFC 1191 does not say what fits: the least that every way has to carry. */
		if (error->reason == ICMP_TOO_BIG)
			icmp.mtu = (uint16_t)(error->mtu == 0 ? 576 : error->mtu > UINT16_MAX ? UINT16_MAX : error->mtu);
		net_address(net, error->local, icmp.source);
		memcpy(icmp.destination, error->peer, 16);
		error->stray = !tcp_icmp(tcp, now_ns, &icmp);
	}
}
