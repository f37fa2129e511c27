/*
 * datagram_out.h - a UDP datagram to be sent, and which datagrams can be sent as one.
 *
 * Purpose: most of the cost of a datagram in the kernel is its way through the network stack. So consecutive datagrams
 *   of one length to one peer make that way together, and are cut apart at its end (UDP segmentation offload).
 * Threads: any. Memory: the caller's.
 */
#ifndef BASE_DATAGRAM_OUT_H
#define BASE_DATAGRAM_OUT_H

#include "base/endpoint.h"
#include "base/view.h"

enum {
	DATAGRAM_OUT_MAX = 64,          /* datagrams in one call; the kernel cuts a run into at most as many */
	DATAGRAM_RUN_BYTES_MAX = 65000, /* a run must fit into one IP packet */
};

struct datagram_out {
	struct view payload;
	struct view tail; /* more payload, from another place */
	const struct endpoint *peer;
	bool peer_accepts_runs; /* only a card asks for this (io/tx_queue.h) */
};

static inline uint32_t
datagram_out_len(const struct datagram_out *datagram)
{
	return datagram->payload.len + datagram->tail.len;
}

static inline bool
datagram_out_is_same_peer(const struct endpoint *a, const struct endpoint *b)
{
	return a == b || (a->port == b->port && a->socket == b->socket && a->local == b->local &&
	    memcmp(a->ip, b->ip, sizeof a->ip) == 0);
}

/* How many datagrams from the first one on form a run. Only the last of them may be shorter than the first. */
static inline uint32_t
datagram_out_run(const struct datagram_out *datagrams, uint32_t count)
{
	uint32_t size = datagram_out_len(datagrams), n = 1;

	for (uint32_t len = size; n < count && len == size && (n + 1) * size <= DATAGRAM_RUN_BYTES_MAX; n++) {
		len = datagram_out_len(&datagrams[n]);
		if (len == 0 || len > size || !datagram_out_is_same_peer(datagrams[n].peer, datagrams->peer))
			break;
	}
	return n;
}

#endif
