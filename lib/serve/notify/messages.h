/*
 * messages.h - takes published messages from the node's rings (pubsub/broker.h) to this worker's subscribers.
 *
 * How: a message is formatted once for each channel or pattern that it matches, and copied to the queue of each
 *   subscriber (notices.h). A long one is copied once, and the queues refer to that copy. A crate is not copied
 *   at all (holds.h).
 * Flow: the worker reads no further while a *batch* of messages waits for subscribers that it has not yet offered a
 *   turn. So publishers slow down to the speed of this worker, but never to that of a subscriber.
 * Order: a subscriber's command waits until the worker has read what this node had published when the command arrived.
 * Gaps: when a ring reports a loss, all subscribers that it may concern are closed before they get a later message.
 * Threads: the worker's lcore. Memory: one formatted message; the rest is in the connections' blocks.
 * Bounds: MESSAGES_ROUND_WORK in a round, but a message is not divided. resp.subscriber_memory for a subscriber.
 *   Shared copies take at most notices_memory_max().
 */
#ifndef SERVE_NOTIFY_MESSAGES_H
#define SERVE_NOTIFY_MESSAGES_H

#include "serve/serve.h"

enum {
	MESSAGES_BATCH_MAX = 4 << 20,
	MESSAGES_ROUND_WORK = 256 << 10,
};

struct shared_part;

struct messages {
	uint8_t *text;                            /* RESP_MESSAGE_SIZE bytes */
	struct shared_part *first_shared, *last_shared;
	uint64_t shared_bytes;
	uint64_t batch_bytes;                     /* queued since no connection was left to be offered a turn */
	uint32_t next_origin;                     /* the rings take turns */
	bool is_behind;
};

void messages_read(struct serve *serve, const struct now *now) ON_WORKER;
/* Frees some of the shared copies that have been sent; with `all`, all of these. */
void messages_sweep(struct serve *serve, bool all) ON_WORKER;
/* Whether a subscriber's next command may run. If not, it must ask again in a later round. */
bool messages_have_passed(struct serve *serve, uint32_t connection) ON_WORKER;

#endif
