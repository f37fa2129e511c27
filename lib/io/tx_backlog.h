/*
 * tx_backlog.h - frames that wait for room in the device's transmit queue; private to lib/io.
 *
 * Purpose: a worker makes bulk frames (bulk.h) much faster than a link or a guest takes them. Dropping one loses up to
 *   45 segments, and their retransmissions meet the same full queue. So the frame waits here, and the worker sends no
 *   TCP segments until it has left (port_drain). Other frames line up behind it, so that a queue which TCP keeps full
 *   does not lose the cluster's heartbeats. Without a backlog they are dropped when the queue is full.
 * Threads: the port's lcore. Memory: the frames keep their buffers, and the items that they refer to.
 * Bounds: TX_BACKLOG_MAX frames. All are dropped (tx_full) when the device takes none for TX_BACKLOG_TIMEOUT_MS.
 */
#ifndef IO_TX_BACKLOG_H
#define IO_TX_BACKLOG_H

#include <rte_mbuf.h>

#include "io/io.h"

enum { TX_BACKLOG_MAX = 256, TX_BACKLOG_TIMEOUT_MS = 50 };

struct tx_backlog {
	uint32_t count;
	uint32_t bulk_end;    /* frames up to and including the last bulk frame */
	uint64_t deadline_ns; /* 0: not set yet */
	struct rte_mbuf *frames[TX_BACKLOG_MAX];
};

/* Appends frames that are ready for rte_eth_tx_burst(). Returns how many fit; the others remain the caller's. */
uint32_t tx_backlog_append(struct tx_backlog *backlog, struct rte_mbuf **frames, uint32_t n, bool bulk);
/* Frees all frames. */
void tx_backlog_clear(struct tx_backlog *backlog);

#endif
