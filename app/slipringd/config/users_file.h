/*
 * users_file.h - reads auth.users_file, for a start, a reload and --check-config alike.
 *
 * Threads: main thread, or a reload. Memory: the caller frees the users (acl/users.h).
 */
#ifndef SLIPRINGD_CONFIG_USERS_FILE_H
#define SLIPRINGD_CONFIG_USERS_FILE_H

#include "acl/users.h"
#include "slipringd/config/config.h"

static inline bool
config_has_users(const struct config *config)
{
	return *config->auth_users_file && !config->cluster_witness;
}

/* Needs config_has_users(). Adds warnings, or an error and returns NULL. */
struct acl_users *users_file_read(const struct config *config, struct problems *problems) MUST_USE;

/* The warning if anybody may change all keys without a password; else NULL. */
const char *users_file_openness(const struct acl_users *users);

#endif
