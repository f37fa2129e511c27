/*
 * members.h - asks all other members of a cluster for a number, in a command that goes on (resp_go_on).
 *
 * Each pass begins with a request of the command's own, and has no other command.
 * Threads: the connection's worker. Memory: `cursor`, `sum` and `failed` of the connection.
 */
#ifndef PROTO_RESP_COMMANDS_MEMBERS_H
#define PROTO_RESP_COMMANDS_MEMBERS_H

#include "proto/resp/resp.h"

/* Fills the pass with requests for the members behind `cursor`. Returns whether none is left. */
bool resp_ask_members(struct resp_parse *p, enum op op);
/* Adds the answers behind the run's first request to `sum`. Sets `failed` if one is missing. */
void resp_add_members(struct resp_memory *memory, const struct resp_run *run);

#endif
