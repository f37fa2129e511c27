/*
 * share.h - commands that change what a node keeps beside its keys, and so must reach all nodes before their reply.
 *
 * Purpose: behind one address, a client's next connection may end at any node.
 * How: the command goes on (resp_go_on), and sends an OP_SHARE to each other member. A member that does not answer is
 *   no error. It may then reply NOSCRIPT, after which clients load the script again. It learns the keyspace events from
 *   forward/broadcast.h, as do members that start later.
 * Request: `client_flags` is an enum shared, and `value` or `version` its content.
 * Threads: the connection's worker, and any worker of a member. Memory: as in members.h.
 */
#ifndef PROTO_RESP_COMMANDS_SHARE_H
#define PROTO_RESP_COMMANDS_SHARE_H

#include "proto/resp/resp.h"

/* These numbers travel between nodes. */
enum shared {
	SHARED_SCRIPT = 1,
	SHARED_SCRIPT_FLUSH = 2,
	SHARED_KEYSPACE_EVENTS = 3, /* `version` is as broker.client_events */
};

/* Makes the next pass of a command that goes on, or ends the command after its last one. */
void resp_share(struct resp_parse *p, enum shared what, struct view value, uint64_t version);
/* For the command's composer: whether this run is the last one, which has the reply. */
bool resp_is_shared(struct resp_compose *c, const struct resp_run *run);

/* At a member. Returns false if the request is not known. */
bool resp_take_shared(const struct stream_facts *facts, const struct request *request);

#endif
