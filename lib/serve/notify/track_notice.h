/*
 * track_notice.h - carries invalidations to the connection that receives them (track.h decides which to send).
 *
 * Purpose: a notice waits in the tracker's `pending` queue until the connection has a turn and no reply is half
 *   composed. With REDIRECT, the receiver may belong to another worker, which gets the notice through proto/relay.h.
 * Order: if the connection waits for its own write to a key, notices about that key wait in `deferred` until the
 *   write is answered. Redis also sends the reply first. Notices about other keys do not wait for the write.
 * Loss: if a notice cannot be queued, the receiving connection is reset. Clients drop their cache then.
 * Threads: the worker's lcore. Memory: the connections' blocks.
 * Invariants: 1. tracks->waiting counts the trackers that have queued notices or are lost. 2. tracks->queued_bytes is
 *   the length of all their queues.
 * Bounds: a connection may queue TRACK_QUEUE_MIN bytes. It may queue up to TRACK_QUEUE_MAX as long as all queues
 *   together take less than a quarter of the worker's tcp.memory.
 */
#ifndef SERVE_NOTIFY_TRACK_NOTICE_H
#define SERVE_NOTIFY_TRACK_NOTICE_H

#include "serve/notify/track.h"

enum {
	TRACK_QUEUE_MIN = 16 << 10,
	TRACK_QUEUE_MAX = 1 << 20,
};

/* Sends a notice about the tracker's cache to its own connection, or to the one that it redirects to. */
void track_notice_send(struct serve *serve, struct tracker *tracker, struct stream_notice notice) ON_WORKER;
/* Queues the notices that other workers have sent to connections of this one. */
void track_notice_receive(struct serve *serve) ON_WORKER;
/* Asks for a turn for the tracker's connection. */
void track_notice_schedule(struct tracks *tracks, struct tracker *tracker);
/* Adds scheduled connections to burst->resumed, at most TRACK_WAKES of them. */
void track_notice_wake(struct serve *serve, struct burst *burst) ON_WORKER;
/* Frees the queues of a connection that has ended. */
void track_notice_discard(struct serve *serve, struct tracker *tracker) ON_WORKER;

#endif
