#include "net/fragment_out.h"

enum { OFFSET_UNIT = 8 };

uint16_t
fragment_out_next(struct fragment_out *out, uint8_t *frame)
{
	uint32_t total = UDP_HEADER_LEN + out->payload.len, left = total - out->offset;
	uint32_t room = (uint32_t)(out->mtu - IPV4_HEADER_LEN) / OFFSET_UNIT * OFFSET_UNIT;
	uint16_t len = (uint16_t)(left < room ? left : room);
	uint8_t *at = l3_write(frame, &out->l3, WIRE_PROTOCOL_UDP, len, out->id, false);
	struct wire_ipv4 *ip = (struct wire_ipv4 *)(at - IPV4_HEADER_LEN);

	ip->fragment = be16((uint16_t)(out->offset / OFFSET_UNIT | (len < left ? WIRE_IPV4_MF : 0)));
	ip->checksum = checksum_finish(checksum_add(0, ip, sizeof *ip));
	if (out->offset == 0) {
		*(struct wire_udp *)at = (struct wire_udp){ .source_port = be16(out->source_port),
			.destination_port = be16(out->destination_port), .len = be16((uint16_t)total) };
		memcpy(at + UDP_HEADER_LEN, out->payload.data, (size_t)len - UDP_HEADER_LEN);
	} else {
		memcpy(at, out->payload.data + out->offset - UDP_HEADER_LEN, len);
	}
	out->offset += len;
	return (uint16_t)(at + len - frame);
}
