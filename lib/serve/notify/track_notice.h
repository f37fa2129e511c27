/*
 * track_notice.h - carries invalidations to the connection that receives them (track.h decides which to send).
 *
 * Purpose: a notice goes to the connection's queue (notices.h). With REDIRECT, the receiver may belong to another
 *   worker, which gets the notice through proto/relay.h.
 * Order: if the connection waits for its own write to a key, notices about that key wait in `deferred` until the
 *   write is answered. Redis also sends the reply first. Notices about other keys do not wait for the write.
 * Threads: the worker's lcore. Memory: the connections' blocks.
 * Bounds: a connection may queue as much as a subscriber.
 */
#ifndef SERVE_NOTIFY_TRACK_NOTICE_H
#define SERVE_NOTIFY_TRACK_NOTICE_H

#include "serve/notify/track.h"

/* Sends a notice about the tracker's cache to its own connection, or to the one that it redirects to. */
void track_notice_send(struct serve *serve, struct tracker *tracker, struct stream_notice notice) ON_WORKER;
/* Queues the notices that other workers have sent to connections of this one. */
void track_notice_receive(struct serve *serve) ON_WORKER;

#endif
