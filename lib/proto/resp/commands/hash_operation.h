/*
 * hash_operation.h - sends a write to a hash as OP_HSET, OP_HDEL or OP_HINCR, where it cannot be delegated.
 *
 * Purpose: only operations can be part of a transaction's joined pass (transaction.c), or stand for a known script
 *   (script.c). The owner runs the command's handler for them too (serve/redis/run/hash_operation.h).
 * Threads: the connection's worker. Memory: the input, or the connection's piece `made`.
 */
#ifndef PROTO_RESP_COMMANDS_HASH_OPERATION_H
#define PROTO_RESP_COMMANDS_HASH_OPERATION_H

#include "proto/resp/resp.h"

/* Whether the command at hand goes this way. */
bool resp_needs_hash_operation(const struct resp_parse *p);
void resp_parse_hash_operation(struct resp_parse *p);
/* Also composes the reply of the known script that stores an entry, which returns 1. */
void resp_compose_hash_operation(struct resp_compose *c, const struct resp_run *run);

/* A request whose value lists these strings, or the arguments behind the key, as a flat hash does. NULL: refused. */
struct request *resp_hash_request(struct resp_parse *p, enum op op, struct view key, const struct view *strings,
    uint32_t count);
struct request *resp_hash_request_of_arguments(struct resp_parse *p, enum op op);
/* The composer of such a request gives the list back. */
void resp_forget_hash_list(struct resp_compose *c, const struct resp_run *run);

#endif
