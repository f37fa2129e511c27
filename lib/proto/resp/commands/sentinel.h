/*
 * sentinel.h - the replies of the Sentinel port to SENTINEL, ROLE and INFO.
 *
 * Entries have the fields that clients read. Each value is a string, as in Redis Sentinel.
 * Threads: the connection's worker. Memory: none.
 */
#ifndef PROTO_RESP_COMMANDS_SENTINEL_H
#define PROTO_RESP_COMMANDS_SENTINEL_H

#include "proto/resp/resp.h"

void sentinel_answer(struct resp_compose *c, const struct resp_args *args);
void sentinel_put_role(struct resp_compose *c);
void sentinel_put_info(struct resp_compose *c);

#endif
