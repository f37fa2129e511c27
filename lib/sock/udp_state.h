/*
 * udp_state.h - the buffers of udp_receive.c and udp_send.c.
 */
#ifndef SOCK_UDP_STATE_H
#define SOCK_UDP_STATE_H

#include <sys/uio.h>

#include "sock/udp.h"

/* Room for a local address, the count of overflows and a segment size. */
struct udp_control {
	_Alignas(struct cmsghdr) uint8_t bytes[CMSG_SPACE(sizeof(struct in6_pktinfo)) + 2 * CMSG_SPACE(sizeof(int))];
};

/* The arguments of recvmmsg() and sendmmsg(). */
struct udp_batch {
	struct mmsghdr messages[DATAGRAM_OUT_MAX];
	union sock_address addresses[DATAGRAM_OUT_MAX];
	struct udp_control controls[DATAGRAM_OUT_MAX];
	struct iovec parts[2 * DATAGRAM_OUT_MAX]; /* a reply may have a tail */
};

_Static_assert((int)BURST_MAX <= (int)DATAGRAM_OUT_MAX, "a batch holds a received burst");

/* Messages from a socket with UDP_GRO. Each holds datagrams of one length, of which the last may be shorter. */
struct udp_gro {
	struct udp_batch batch;
	uint32_t index;           /* index of their socket */
	uint32_t count, next;     /* messages; the first one that has not been handed out completely */
	uint32_t offset;          /* bytes of that message that were handed out */
	uint32_t segment_len;     /* of its datagrams */
	struct datagram datagram; /* their sender and service */
	uint8_t bytes[BURST_MAX][UINT16_MAX]; /* the kernel allocates these pages on first use */
};

struct sock_udp {
	struct sock_listeners *listeners;
	struct counters *counters;
	int failure;
	bool no_gso; /* the kernel or a route has refused segmentation offload */
	uint32_t overflows[SOCK_LISTENERS_MAX]; /* the kernel's count for each socket, as last seen */
	uint16_t peer_payload_max;
	struct udp_gro *gro; /* NULL: no socket has UDP_GRO */
	struct udp_batch batch;
	uint8_t large[BURST_MAX][DATAGRAM_LEN_MAX]; /* memcached's requests may be longer than a packet */
};

#endif
