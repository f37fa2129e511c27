/*
 * orphans.h - resets the connections that a crashed process has left open at its clients.
 *
 * Purpose: when an ordinary server crashes, the kernel resets its connections. Our TCP dies with the process. A client
 *   whose request was acknowledged then has nothing to retransmit, and waits for the reply for ever. Such a connection
 *   is called an orphan here.
 * How: each open connection has a record in memory that outlives the process (tcp_config.peers). The record is written
 *   when the connection opens and cleared when it ends, so requests do not touch it. The next process gets the records
 *   that are left (tcp_config.orphans). It cannot send a RST at once, because a client accepts only the exact sequence
 *   number (RFC 5961 3.2). So it sends a probe: an ACK with the connection's first sequence number, which is outside
 *   of the client's window. The client answers with an ACK that has the current number (RFC 9293 3.10.7.4), and that
 *   gets a RST like any segment of an unknown connection. The client answers the next probe with a RST, which ends the
 *   probing. If the client has opened a new connection from the same port meanwhile, a probe only costs it one ACK.
 * Rejected: storing the current sequence numbers, which costs every reply a cache line; a SYN as the probe, which
 *   stateful firewalls drop.
 * Threads: the worker's lcore. Memory: the caller's.
 * Bounds: ORPHAN_ROUNDS rounds of probes, with pauses of 1, 2, 4 ... seconds. That covers lost frames and a link that
 *   comes up late. Probes use three quarters of the rate of tcp_config.resets_per_s.
 */
#ifndef TCP_ORPHANS_H
#define TCP_ORPHANS_H

#include <stddef.h>

#include "base/endpoint.h"

enum { ORPHAN_ROUNDS = 7 };

/* This layout is stored in a file (app/slipringd/connection_file.h). */
struct tcp_peer {
	struct endpoint endpoint;
	uint32_t seq, ack; /* of our SYN-ACK */
	uint32_t open;     /* 1 while the client may consider the connection open, else 0 */
};

/* Orders two struct tcp_peer by the client's address and both ports, for qsort(). */
static inline int
tcp_peer_compare(const void *a, const void *b)
{
	return memcmp(a, b, offsetof(struct tcp_peer, endpoint.mac));
}

#endif
