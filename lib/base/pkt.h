/*
 * pkt.h - a frame as everything above io sees it, and a datagram inside it.
 *
 * Purpose: no layer but io knows an mbuf. A pkt is one contiguous writable
 *   buffer with a frame in it.
 * Threads: a pkt belongs to the lcore whose burst it is in.
 * Memory: the buffer is io's; a pkt is valid from port_rx (a spare: from port_refill) to
 *   port_tx, which consumes every pkt of the burst by its disposition.
 * Invariants: 1. len <= room. 2. drop != DROP_NONE exactly when disposition is PKT_DROP.
 *   3. a fresh packet has PKT_HEADROOM writable bytes before data; a received one has those
 *   that net took off the front of it (tag, longer header). `data` moves, payloads do not:
 *   a UDP payload stands at data + PKT_UDP_PAYLOAD_OFFSET for every family until net_output
 *   puts the headers before it that its peer needs.
 */
#ifndef BASE_PKT_H
#define BASE_PKT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/counters.h"
#include "base/endpoint.h"
#include "base/limits.h"

enum pkt_disposition {
	PKT_PENDING = 0, /* nobody has decided yet; dropping silently is a bug */
	PKT_SEND,        /* transmit data[0..len) */
	PKT_DROP,        /* free; `drop` says why */
	PKT_DONE,        /* free; it was consumed (answered from another buffer, or copied into a mail) */
};

struct pkt {
	uint8_t *data; /* first byte of the Ethernet header */
	uint16_t len;  /* bytes of the frame */
	uint16_t room; /* bytes writable from data on */
	uint8_t disposition; /* enum pkt_disposition */
	uint8_t drop;        /* enum drop */
	uint16_t flow;       /* low bits of the NIC's RSS hash, 0 when there is none */
	void *handle;        /* io's */
	bool verified;       /* received: the device vouches for the TCP checksum, whatever that field holds */
	bool bulk;           /* to send: the payload is elsewhere (pkt_bulk_of); l2_len, l3_len and ipv6 are set */
	bool tx_checksum;    /* the NIC is to fill layer 3's and 4's checksums; then these are set: */
	uint8_t l2_len, l3_len; /* bytes of the Ethernet header with its tag, and of the IP header */
	bool ipv6, tcp;
	uint8_t pad;
};

_Static_assert(sizeof(struct pkt) == 32, "two pkts a cache line");

static inline void
pkt_drop(struct pkt *pkt, struct counters *counters, enum drop why)
{
	pkt->disposition = PKT_DROP;
	pkt->drop = why;
	counters_bump(&counters->drops[why], 1);
}

/*
 * Who answers on a UDP port; net maps ports to services by its configuration. PEER: other
 * nodes. ARP is no port: what ARP says that the neighbour table wants to know.
 */
enum service { SERVICE_NONE = 0, SERVICE_NATIVE, SERVICE_MEMCACHED, SERVICE_ECHO, SERVICE_PEER, SERVICE_ARP,
	SERVICE_MEMCACHED_STREAM, SERVICE_RESP, /* over TCP */
	SERVICE_FRAME, /* a whole frame: a TCP segment on its way to the worker of its connection */
	SERVICE_ASK, /* no bytes: requests of another worker or node, as they are (proto/ask.h) */
	SERVICE_COPY /* no request: a job of the control core (proto/repl_job.h) */ };

/* Such a service answers another node's answers too, so one datagram with a forged source would go to and fro. */
static inline bool
service_answers_all(uint8_t service)
{
	return service == SERVICE_MEMCACHED || service == SERVICE_ECHO;
}

struct mail; /* base/mail.h */

/*
 * One UDP payload on its way through the stages: from the wire (pkt set, mail
 * NULL) or from another worker's mailbox (mail set; pkt is a spare to answer in).
 */
struct datagram {
	struct pkt *pkt;       /* where the answer may be written in place */
	uint8_t *payload;      /* the request's bytes: inside pkt, mail, or memory of net (fragments) */
	uint16_t payload_len;
	uint16_t segment_len;  /* only for SERVICE_PEER on a socket: the payload is a run of datagrams of this length */
	uint8_t service;       /* enum service */
	struct mail *mail;
	struct endpoint peer;
};

enum {
	/* Where a UDP payload starts in a packet: behind Ethernet, IPv4 and UDP, whatever its peer's family. */
	PKT_UDP_PAYLOAD_OFFSET = ETHERNET_HEADER_LEN + IPV4_HEADER_LEN + UDP_HEADER_LEN,
	/* What IPv6 and a tag need before data, beyond that. */
	PKT_HEADROOM = IPV6_HEADER_LEN - IPV4_HEADER_LEN + VLAN_TAG_LEN,
};

/*
 * Bytes that a frame refers to: they stand in an item, behind what stands in the frame itself. The frame holds one of the
 * item's pins, until the NIC has sent it (io.h, port_append).
 */
struct pkt_tail {
	const uint8_t *data;
	uint16_t *pins;
	uint16_t len; /* 0: there are none */
};

/* A composed payload that waits for net_output to write its headers. */
struct reply {
	struct pkt *pkt;             /* payload stands at data + PKT_UDP_PAYLOAD_OFFSET */
	uint16_t payload_len;        /* tail included */
	uint16_t tail_len;           /* so many of the payload's last bytes are not in pkt; in their place there, a pkt_tail tells where they are */
	const struct endpoint *peer; /* dies with the burst */
};

/* What stands in a reply's packet in the place of its tail, so that a reply without one, as most are, is not the larger for it. */
static inline struct pkt_tail
pkt_tail_at(const uint8_t *place)
{
	struct pkt_tail tail;

	memcpy(&tail, place, sizeof tail);
	return tail;
}

struct outq; /* base/outq.h */

/*
 * The payload of a TCP frame that is too large for its packet. It stays in the connection's output queue, which must
 * not change before port_tx() has sent the frame.
 */
struct pkt_bulk {
	struct outq *queue;
	uint32_t offset;
	uint16_t len;         /* 0: there is none */
	uint16_t segment_len; /* if len is larger, the port cuts the frame into segments with this much payload */
};

/* A packet with `bulk` holds its headers, followed by the description of its payload. */
static inline struct pkt_bulk
pkt_bulk_of(const struct pkt *pkt)
{
	struct pkt_bulk bulk;

	memcpy(&bulk, pkt->data + pkt->len, sizeof bulk);
	return bulk;
}

/* Fresh packets for replies that do not fit their request's buffer. */
struct spares {
	struct pkt *pkts; /* array of `size`; [0, used) were taken and carry dispositions */
	uint32_t size;
	uint32_t used;
};

/* The next fresh packet, or NULL when none is left. */
static inline struct pkt *
spares_take(struct spares *spares)
{
	return spares->used < spares->size ? &spares->pkts[spares->used++] : NULL;
}

#endif
