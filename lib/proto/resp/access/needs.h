/*
 * needs.h - whether a user has the rights that a command needs: for itself, its database, its keys and its channels.
 *
 * Purpose: the rights are those that Redis 7.4 and Valkey ask for. Commands that would show or remove other users' keys
 *   need more: all keys, and all databases unless they concern only one. KEYS and SCAN leave such keys out instead,
 *   and SLOWLOG GET all arguments.
 * Threads: any. Memory: a denial refers to the command's arguments.
 */
#ifndef PROTO_RESP_ACCESS_NEEDS_H
#define PROTO_RESP_ACCESS_NEEDS_H

#include "acl/log.h"
#include "proto/resp/resp.h"

/* A command whose arity is right. */
struct resp_question {
	const struct acl_user *user;
	const struct database_rules *rules;
	const struct resp_command *command;
	const struct resp_args *args;
	uint8_t database;
};

struct acl_denial resp_judge(const struct resp_question *question);
/* The rights that a key needs. The command begins at argument `skipped`. */
enum acl_access resp_key_access(const struct resp_command *command, const struct resp_args *args, uint32_t skipped,
    bool is_first);
/* The database that a SELECT would choose, or else the present one. */
uint8_t resp_database_behind(const struct resp_question *question);

/* MONITOR, the slow log and broadcast tracking show the keys of all databases. */
static inline bool
acl_reads_everything(const struct acl_user *user)
{
	return acl_allows_all_keys(user, ACL_READ) && user->databases == ACL_ALL_DATABASES;
}

#endif
