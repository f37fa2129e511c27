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

struct sock_udp {
	struct sock_listeners *listeners;
	struct counters *counters;
	int failure;
	uint32_t singles; /* so many datagrams are still sent singly, because segmentation offload was refused */
	uint32_t overflows[SOCK_LISTENERS_MAX]; /* the kernel's count for each socket, as last seen */
	uint8_t (*runs)[UINT16_MAX + 1]; /* one for each position of a burst; NULL: no socket has UDP_GRO */
	struct udp_batch batch;
	uint8_t large[BURST_MAX][DATAGRAM_LEN_MAX]; /* memcached's requests may be longer than a packet */
};

#endif
