/*
 * bulk.h - sending a TCP frame whose payload is still in its connection's output queue; private to lib/io.
 *
 * Purpose: such a frame (struct pkt_bulk) is a jumbo frame, or many segments that the port's segmenter cuts apart
 *   (offload.h). The packet holds only its headers. Its TCP checksum field holds the sum of the pseudo-header.
 * How: the kernel copies the payload straight from the queue. For a DPDK driver the payload becomes a chain of
 *   buffers; long runs of an item are attached by reference where the port allows that (tail.h).
 * Threads: the port's lcore. Memory: the port's pools. Without buffers the frame is dropped, and TCP repeats it.
 */
#ifndef IO_BULK_H
#define IO_BULK_H

#include "io/port.h"

/* Buffers in a chain at most: 32 full ones and the headers, with some to spare. */
enum { BULK_BUFFERS_MAX = 40 };

/* Sends, queues (tx_backlog.h) or drops the frame, and frees the packet. Counters see each segment as a frame. */
void bulk_send(struct port *port, const struct pkt *pkt, struct counters *counters) ON_WORKER;

#endif
