/*
 * access.h - enforces a users file (acl/acl.h) where no parser does: on datagrams, on memcached's connections, on
 *   keyspace events, and on connections that were opened under an earlier file.
 *
 * Purpose: a datagram is a stranger's, unless it is sealed with a user's key. One with the shared key is not judged.
 * Threads: the worker's lcore. Memory: none. Every function needs config.acl.
 */
#ifndef SERVE_ACCESS_H
#define SERVE_ACCESS_H

#include "proto/rights.h"
#include "pubsub/message.h"
#include "serve/state.h"

/* Whether all of the frame's requests are allowed. They follow those of the burst. User 0 is a stranger. */
bool access_allows_frame(struct serve *serve, const struct burst *burst, const struct frame *frame, uint64_t user_id);
/* Answers the requests that are not allowed with DENIED. They follow those of the burst. */
void access_filter_pass(struct serve *serve, struct burst *burst, uint32_t count) ON_WORKER;
/* A keyspace event names a key, which its receiver must be allowed to read. */
bool access_allows_event(const struct serve *serve, const struct message *message, uint32_t connection);

/* For a connection that has just been opened. */
void access_open(struct serve *serve, const struct turn *turn) ON_WORKER;
/* Once a burst: after the file has changed, closes the connections that it no longer admits. */
void access_round(struct serve *serve) ON_WORKER;

#endif
