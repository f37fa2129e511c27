/*
 * failover.h - SENTINEL FAILOVER, the one command of the Sentinel port that changes something.
 *
 * Rights: it needs the login that the Redis port needs, and a user with `sentinel|failover`. An open port answers OK to
 *   any login (port.h), but remembers a right one for this command. A wrong one counts as a failed login only when this
 *   command reveals it, so the port is no way to guess passwords unnoticed.
 * How: the reply is OK as soon as the control core has the order (cluster/handover.h), as it is in Redis.
 * Threads: the connection's worker. Memory: none.
 */
#ifndef PROTO_RESP_SENTINEL_FAILOVER_H
#define PROTO_RESP_SENTINEL_FAILOVER_H

#include "proto/resp/sentinel/view.h"

/* For a login at an open port. It replaces the one before. */
void sentinel_note_login(const struct stream_facts *facts, struct view name, struct view password);
void sentinel_fail_over(struct resp_compose *c, const struct sentinel_view *view);

#endif
