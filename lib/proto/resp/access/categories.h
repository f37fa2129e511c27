/*
 * categories.h - the categories of commands, which rules such as +@read name. They are those of Redis 7.4.
 *
 * Threads: any. Memory: the caller's.
 */
#ifndef PROTO_RESP_ACCESS_CATEGORIES_H
#define PROTO_RESP_ACCESS_CATEGORIES_H

#include "acl/rules.h"
#include "proto/resp/resp.h"

/* Rights that rules can name, but that are no commands of the Redis port. They follow the verbs. */
enum { RESP_RIGHT_SENTINEL = RESP_VERB_COUNT, RESP_RIGHT_FAILOVER };

/* A bit for each enum acl_category. They follow from the command's group and flags, so every command has some. */
uint32_t resp_categories(const struct resp_command *command);
/* Numbers the commands by their verbs. */
void resp_fill_catalogue(struct acl_catalogue *catalogue, uint32_t database_alias);

#endif
