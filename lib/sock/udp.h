/*
 * udp.h - receives and sends datagrams on a node's UDP sockets, a batch for each system call.
 *
 * Purpose: the counterpart of net_input() and net_output(). A datagram's endpoint names the socket and the local
 *   address that it arrived at, so any worker can answer it from there.
 * Threads: one struct sock_udp for each thread. Memory: taken at creation.
 */
#ifndef SOCK_UDP_H
#define SOCK_UDP_H

#include "base/datagram_out.h"
#include "base/pkt.h"
#include "sock/listeners.h"

struct sock_udp;

/* NULL: no memory. */
struct sock_udp *sock_udp_create(struct sock_listeners *listeners, struct counters *counters);
void sock_udp_destroy(struct sock_udp *udp);

/*
 * Reads socket `index` of the list into datagrams [first, first + max), and returns how many it filled. Each takes
 * a spare packet. Payloads stay valid until the same positions are filled again. first + max <= BURST_MAX.
 */
uint32_t sock_udp_receive(struct sock_udp *udp, uint32_t index, struct spares *spares, struct datagram *datagrams,
    uint32_t first, uint32_t max);

/*
 * From now on the kernel keeps the datagrams that a peer has sent in one call together (UDP_GRO), which takes less CPU
 * time and less of the receive buffer. For sockets of SERVICE_PEER, and all of them or none. Such a run is then one
 * struct datagram, with its segment_len. False: no memory.
 */
bool sock_udp_enable_gro(struct sock_udp *udp, uint32_t index);

/*
 * Sends the replies whose peers are reached through sockets, and takes them out of the array. Their packets become
 * PKT_DONE and their tails are unpinned. Returns how many replies are left, which are for the NIC.
 */
uint32_t sock_udp_send(struct sock_udp *udp, struct reply *replies, uint32_t count);
/* Sends at most DATAGRAM_OUT_MAX datagrams, whose peers are all reached through sockets. */
void sock_udp_send_datagrams(struct sock_udp *udp, const struct datagram_out *datagrams, uint32_t count);

/* Returns the errno of the last send that failed since the previous call, or 0. */
int sock_udp_failure(struct sock_udp *udp);

#endif
