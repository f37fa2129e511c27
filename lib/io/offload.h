/*
 * offload.h - what a port does with frames that are larger than a packet buffer; private to lib/io.
 *
 * Purpose: most of the cost of a large value is per frame, so TCP sends and receives up to 64 KiB at a time where the
 *   device allows it. This file decides what a port uses. bulk.h sends such frames and gather.h receives them.
 * Segmentation (profile: segmentation_offload):
 *   - A driver that offers TSO cuts the frames itself.
 *   - A vhost port hands them to its guest whole, if that guest has negotiated it. This changes with every guest.
 *   - AF_XDP has no TSO. In copy mode the kernel builds a socket buffer for every frame, so large frames take a packet
 *     socket on the same interface instead, and the kernel or the card cuts them (GSO). Zero-copy mode has no such cost
 *     and does without.
 * Receive offload (profile: receive_offload): the device may merge segments (LRO) and vouch for their checksums.
 * Jumbo frames (io_config.mtu): chains of ordinary packet buffers in both directions, so pools keep their layout.
 * Threads: the main thread, except port_can_segment(). Memory: malloc, 2 MiB a port at most, resident once used.
 */
#ifndef IO_OFFLOAD_H
#define IO_OFFLOAD_H

#include <rte_ethdev.h>

#include "io/port.h"

/* Chooses the port's offloads and MTU, and adds to `conf` what they need. Fails if the MTU is too large for it. */
enum status offload_configure(struct port *port, const struct io_config *config, const struct rte_eth_dev_info *info,
    struct rte_eth_conf *conf, struct error *error) MUST_USE ON_MAIN;
/* Call this once the device runs and port->fd is known. */
void offload_start(struct port *port) ON_MAIN;
void offload_close(struct port *port) ON_MAIN;
/* Opens a packet socket that only sends. Each frame begins with a virtio_net_hdr. Returns -1 and errno on failure. */
int offload_packet_socket(void);

#endif
