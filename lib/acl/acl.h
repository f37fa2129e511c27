/*
 * acl.h - what the threads of a node with a users file share.
 *
 * Purpose: the daemon reads the file and replaces `users` as a whole. Connections keep only their user's id, and look
 *   it up for each command, so a new file applies at once.
 * Threads: workers read `users` under RCU, and keep no pointer into it beyond a round. Memory: the daemon's.
 */
#ifndef ACL_ACL_H
#define ACL_ACL_H

#include <stdatomic.h>

#include "acl/log.h"
#include "acl/users.h"

/* ACL LOAD: a worker takes a ticket, and waits until the daemon has read the file after that. */
struct acl_loads {
	_Atomic uint64_t asked, done;
	struct spin lock;
	struct error error; /* of the last one; its status is STATUS_OK if it has succeeded */
};

struct acl {
	const struct acl_users *_Atomic users; /* never NULL */
	_Atomic uint32_t generation;           /* grows after `users` was replaced */
	_Atomic bool certificates_log_in;      /* a client certificate's common name selects a user */
	struct acl_loads loads;
	struct acl_log log;
};

static inline const struct acl_users *
acl_users(const struct acl *acl)
{
	return atomic_load_explicit(&acl->users, memory_order_acquire);
}

/* Returns acl_nobody if the user was removed or switched off. */
static inline const struct acl_user *
acl_active_user(const struct acl *acl, uint64_t id)
{
	const struct acl_user *user = acl_users_find(acl_users(acl), id);

	return user && user->is_on ? user : &acl_nobody;
}

#endif
