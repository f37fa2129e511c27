/*
 * port.h - what a connection to the Sentinel port may do.
 *
 * Purpose: clients have a separate password for Sentinel, and mostly none. So the port is open unless `auth.required`
 *   is set, and must lead to no key and to no message of an application.
 * How: such a connection never has RESP_MODE_KNOWN, not even after a login. So every path that refuses a stranger
 *   refuses this connection too. A few commands about the connection itself run as on the other ports. SENTINEL, ROLE,
 *   INFO and the subscriptions have their own answers (commands/sentinel.h, events.h). SENTINEL is not in the table of
 *   commands, so the other ports do not know it.
 * Threads: the connection's worker. Memory: none.
 */
#ifndef PROTO_RESP_SENTINEL_PORT_H
#define PROTO_RESP_SENTINEL_PORT_H

#include "proto/resp/resp.h"

/* What a login gives to this pass's connection. */
static inline enum resp_mode
resp_login_mode(const struct stream_facts *facts)
{
	return facts->is_sentinel ? RESP_MODE_ADMITTED : RESP_MODE_KNOWN;
}

/* Whether this pass's connection is to a Sentinel port that takes any login, since it has nothing to guard. */
static inline bool
sentinel_is_open(const struct stream_facts *facts)
{
	return facts->is_sentinel && !facts->sentinel_needs_login;
}

/* As resp_objection(), for a command that was looked up already. RESP_REPLY_SENTINEL: see sentinel_compose(). */
enum resp_reply_code sentinel_objection(struct resp_parse *p);
void sentinel_compose(struct resp_compose *c, const struct resp_args *args);

#endif
