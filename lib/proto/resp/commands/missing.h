/*
 * missing.h - the commands of Redis and Valkey that a node lacks, and what to use instead.
 *
 * Purpose: their errors give that advice, and a users file may deny them.
 * Threads: any. Memory: none.
 */
#ifndef PROTO_RESP_COMMANDS_MISSING_H
#define PROTO_RESP_COMMANDS_MISSING_H

#include "base/view.h"

/* Returns NULL for any other name. `subcommand` may be empty, and counts only if the node has the container. */
const char *resp_advice_for(struct view name, struct view subcommand);

#endif
