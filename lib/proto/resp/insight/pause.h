/*
 * pause.h - CLIENT PAUSE and UNPAUSE, for the Redis clients of one node.
 *
 * How: a command that must wait stays in its connection's input, and serve/insight/clients.h wakes the connection.
 *   Commands that have begun go on. Unlike in Redis, a client can always log in and send CLIENT UNPAUSE.
 * Threads: the connection's worker. Memory: none.
 */
#ifndef PROTO_RESP_INSIGHT_PAUSE_H
#define PROTO_RESP_INSIGHT_PAUSE_H

#include "proto/resp/resp.h"

/* During a pause: whether the command at hand must wait. It need not be whole. */
bool resp_must_pause(const struct resp_parse *p);

#endif
