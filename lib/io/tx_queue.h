/*
 * tx_queue.h - a transmit queue for the packets between nodes, which need not belong to a worker.
 *
 * Purpose: lets the control core and replication threads send UDP over IPv4 without the help of a worker.
 * How: a queue is one of these, in this order:
 *   - a packet socket, beside AF_XDP in copy mode (offload.h). The kernel reads the payloads where they are, and takes
 *     a run of datagrams as one frame (base/datagram_out.h). Linux before 6.2 refuses runs, and gets single datagrams.
 *     So does a peer that has not said that it accepts runs: a virtual network may deliver them uncut, or without
 *     checksums.
 *   - the port's own queue, for a caller on the port's lcore.
 *   - a spare transmit queue of the card (profile: spare_tx_queues).
 * Threads: opened and closed on the main thread. In between, one thread sends.
 * Memory: taken at opening. Packet buffers come from the port's pool; a jumbo frame is a chain of them.
 */
#ifndef IO_TX_QUEUE_H
#define IO_TX_QUEUE_H

#include "base/datagram_out.h"
#include "io/io.h"

struct tx_queue;

struct tx_queue_config {
	struct port *port;
	uint8_t mac[6], ipv4[4]; /* the source of all datagrams */
	uint16_t vlan;           /* 0: none */
};

/* `on_worker`: only the port's lcore will send. Returns NULL if the port has no queue left for this caller. */
struct tx_queue *tx_queue_open(const struct tx_queue_config *config, bool on_worker, struct counters *counters) ON_MAIN;
/* Does nothing for NULL. */
void tx_queue_close(struct tx_queue *queue) ON_MAIN;

/* Sends at most DATAGRAM_OUT_MAX datagrams. Those that find no room are counted as drops. */
void tx_queue_send(struct tx_queue *queue, const struct datagram_out *datagrams, uint32_t count);
/* The same for one whole Ethernet frame of the standard MTU. */
void tx_queue_send_frame(struct tx_queue *queue, struct view frame);

#endif
