/*
 * gather.h - receiving jumbo frames and segments that the device has merged; private to lib/io.
 *
 * Purpose: such a frame arrives as a chain of buffers, and the layers above read one contiguous frame. So a chain of
 *   TCP or from another node is copied into the port's scratch memory. Other protocols have no use for large frames,
 *   and their chains are dropped (rx_chain).
 * Checksums: a device with receive offload may vouch for a frame whose checksum nobody has computed. A TCP frame is
 *   marked (pkt.verified); a UDP frame gets its checksum here.
 * Threads: the port's lcore. Memory: a gathered frame is valid until the next port_rx().
 */
#ifndef IO_GATHER_H
#define IO_GATHER_H

#include <rte_mbuf.h>

#include "io/port.h"

enum { GATHER_LEN_MAX = UINT16_MAX /* pkt.len */, GATHER_SIZE = GATHER_LEN_MAX + 1 };

/* pkts[i] describes the first buffer of its frame when this is called. Only for ports with `gathers`. */
void gather_burst(struct port *port, struct pkt *pkts, uint32_t n, struct counters *counters) ON_WORKER;

#endif
