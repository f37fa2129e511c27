/*
 * socket.h - a witness' packets, one at a time, through lib/sock.
 *
 * Threads: the main thread. Memory: the caller's, and buffers until the process ends.
 */
#ifndef SLIPRINGD_WITNESS_SOCKET_H
#define SLIPRINGD_WITNESS_SOCKET_H

#include "cluster/cluster.h"
#include "slipringd/config/config.h"
#include "sock/udp.h"

struct witness_socket {
	struct counters counters;
	struct sock_listeners listeners; /* cluster.port on each address */
	struct sock_udp *udp;
	uint8_t received[PKT_UDP_PAYLOAD_OFFSET + UDP_PAYLOAD_MAX];
};

enum status witness_open(struct witness_socket *s, const struct config *config, struct error *error) MUST_USE;
/* A packet that cannot be sent is logged and lost. */
void witness_send(struct witness_socket *s, const struct cluster_action *action);
/* Reads from listener `index`. The event's bytes are valid until the next call. False: no packet is waiting. */
bool witness_receive(struct witness_socket *s, uint32_t index, struct cluster_event *event);

#endif
