/*
 * fragment_out.h - cuts a UDP datagram into IPv4 fragments (RFC 791).
 *
 * Purpose: some control packets between nodes have a fixed length of up to UDP_PAYLOAD_MAX bytes, and must also cross
 *   a network with a smaller MTU. The datagram gets no UDP checksum, because the envelope authenticates it.
 * Threads: any. Memory: the caller's.
 */
#ifndef NET_FRAGMENT_OUT_H
#define NET_FRAGMENT_OUT_H

#include "base/view.h"
#include "net/l3.h"

struct fragment_out {
	struct l3 l3; /* IPv4 */
	uint16_t source_port, destination_port;
	uint16_t id;  /* differs from that of the sender's other recent datagrams */
	uint16_t mtu; /* at least 68 */
	struct view payload;
	uint32_t offset; /* bytes of the datagram, with its UDP header, that earlier fragments had; 0 at first */
};

static inline bool
fragment_out_is_done(const struct fragment_out *out)
{
	return out->offset == UDP_HEADER_LEN + out->payload.len;
}

/* Writes the next fragment as an Ethernet frame, and returns its length: at most mtu and Ethernet's header and tag. */
uint16_t fragment_out_next(struct fragment_out *out, uint8_t *frame);

#endif
