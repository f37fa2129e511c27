/*
 * users.h - the daemon's side of a node's users (acl/acl.h): their life, and their replacement by a reload.
 *
 * Threads: one at a time replaces the users. Threads that RCU does not know read them between users_lock() and
 *   users_unlock().
 */
#ifndef SLIPRINGD_USERS_H
#define SLIPRINGD_USERS_H

#include "acl/acl.h"
#include "slipringd/config/users_file.h"

/* Reads the file, and logs its warnings. *acl is NULL if the configuration has none. */
enum status users_open(const struct config *config, struct acl **acl, struct error *error) MUST_USE;
/* After the workers have ended. Does nothing for NULL. */
void users_close(struct acl *acl);

/* As users_file_read(), for users that are to replace the present ones. */
struct acl_users *users_read_again(const struct acl *acl, const struct config *config, struct problems *problems);
/* Takes the users over. Returns when no worker uses the former ones. */
void users_replace(struct acl *acl, struct acl_users *users, const struct config *config);

const struct acl_users *users_lock(const struct acl *acl);
void users_unlock(void);
/* Whether a client without a secret has no user. */
bool users_need_login(const struct acl *acl);
/* What nodes compare; 0 for NULL. */
uint32_t users_digest(const struct acl *acl);

#endif
