/*
 * serve_first.h - on a single node, the waiters of a key are served before its writer goes on (pubsub/awaited.h).
 *
 * Threads: the writer's worker. Memory: none.
 */
#ifndef PROTO_RESP_DELEGATE_SERVE_FIRST_H
#define PROTO_RESP_DELEGATE_SERVE_FIRST_H

#include "proto/resp/delegate/delegation.h"
#include "proto/resp/resp.h"

/* Whether the command at hand, which writes and is delegated as `commands`, names a key that has waiters. */
bool resp_feeds_waiters(const struct resp_parse *p, struct view commands);
/* Whether the reply to a request must still be held. Such a request is the last one of its pass. */
bool resp_awaits_waiters(const struct pubsub *pubsub, const struct now *now, const struct request *request);

#endif
