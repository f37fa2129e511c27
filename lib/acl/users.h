/*
 * users.h - all users of a node, as a users file defines them.
 *
 * Format: that of Redis' aclfile. Each line is "user NAME RULE ..." (rules.h), a comment behind '#', or blank.
 * Threads: any; a set never changes. Memory: malloc. It has no password in clear text.
 * Invariants: 1. There is a user "default". 2. No two users have the same id.
 * Bounds: ACL_USERS_MAX users, whose names have at most ACL_NAME_MAX bytes.
 */
#ifndef ACL_USERS_H
#define ACL_USERS_H

#include "acl/rules.h"
#include "base/status.h"

enum { ACL_USERS_MAX = 10000, ACL_DEFAULT_ID = 0, ACL_NOBODY_ID = 2 };

struct acl_users {
	struct acl_user *list; /* sorted by name */
	uint32_t count;
	const struct acl_user *fallback; /* "default" */
	const struct acl_user **slots;   /* by id, with linear probing; at least one is NULL */
	uint32_t slot_mask;
	uint32_t digest;                 /* equal for files that define the same users; never 0 */
	bool had_default;
	char *text;                      /* what names and patterns refer to */
};

/*
 * `text` has LF as its line end (base/textfile.h). If `default_has_password`, the node has a password of its own for
 * that user, which overrides "nopass". Without a line, that user has all rights for such a password, and is otherwise
 * off. An error names its line, and no word that may be part of a password.
 */
struct acl_users *acl_users_parse(const char *text, const struct acl_catalogue *catalogue, bool default_has_password,
    struct error *error) MUST_USE;
/* Does nothing for NULL. */
void acl_users_free(struct acl_users *users);

/* These return NULL if there is no such user. ACL_DEFAULT_ID finds the default user, as its own id does. */
static inline const struct acl_user *
acl_users_find(const struct acl_users *users, uint64_t id)
{
	uint32_t slot = (uint32_t)id & users->slot_mask;

	if (id == ACL_DEFAULT_ID)
		return users->fallback;
	while (users->slots[slot] && users->slots[slot]->id != id)
		slot = (slot + 1) & users->slot_mask;
	return users->slots[slot];
}

const struct acl_user *acl_users_named(const struct acl_users *users, struct view name);

/* The user of a client that has shown no secret: "default" if that is on and needs none, and else acl_nobody. */
static inline const struct acl_user *
acl_users_stranger(const struct acl_users *users)
{
	return users->fallback->is_on && users->fallback->needs_no_password ? users->fallback : &acl_nobody;
}

#endif
