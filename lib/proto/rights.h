/*
 * rights.h - who a connection is, and whether a user may ask for an operation of a protocol other than RESP.
 *
 * Purpose: rules name Redis commands, so each operation needs the command that does the same. RESP has
 *   resp/access/permit.h.
 * Threads: a connection's worker; rights_of_request() any. Memory: a user is valid until the round ends (acl/acl.h).
 */
#ifndef PROTO_RIGHTS_H
#define PROTO_RIGHTS_H

#include "acl/acl.h"
#include "proto/request.h"
#include "proto/stream_facts.h"

/* The request's key is a name in `database`. */
struct acl_denial rights_of_request(const struct acl_user *user, const struct request *request, uint8_t database);

static inline const struct acl_user *
login_user(const struct acl *acl, const struct stream_login *login)
{
	return login->user == ACL_DEFAULT_ID ? acl_users_stranger(acl_users(acl)) : acl_active_user(acl, login->user);
}

/* The user of this pass's connection: acl_everybody without a users file, and acl_nobody before a needed login. */
static inline const struct acl_user *
stream_user(const struct stream_facts *facts)
{
	return facts->acl ? login_user(facts->acl, facts->client->login) : &acl_everybody;
}

/* What a script's owner is told of the user. The id of a user who has just been removed allows nothing there. */
static inline uint64_t
delegated_user_id(const struct acl_user *user)
{
	return user->is_unrestricted ? 0 : user->is_on ? user->id : ACL_NOBODY_ID;
}

/* The reverse, at the owner. */
static inline const struct acl_user *
delegated_user(const struct acl *acl, uint64_t id)
{
	return id == 0 ? &acl_everybody : acl ? acl_active_user(acl, id) : &acl_nobody;
}

static inline uint64_t
stream_script_user(const struct stream_facts *facts)
{
	return delegated_user_id(stream_user(facts));
}

/* Returns NULL if the node has no user of this name. */
const struct acl_user *stream_find_user(const struct stream_facts *facts, struct view name);
/* The name of any connection's user. */
struct view stream_user_name(const struct stream_facts *facts, const struct stream_client *client);

/* Whether a client without a certificate must log in. */
bool stream_needs_password(const struct stream_facts *facts);
/* Whom a login would make the connection's user. That user is not on if the login would fail. */
const struct acl_user *stream_user_of_login(const struct stream_facts *facts, enum login_protocol protocol,
    struct view name, struct view password);
/* Makes the connection that of the user, or else counts and reports the failure. */
bool stream_log_in(const struct stream_facts *facts, enum login_protocol protocol, struct view name,
    struct view password);
/* Makes it what it was when it was opened. Returns whether it may go on without a login. */
bool stream_log_out(const struct stream_facts *facts);

/* Counts a denial, and adds it to ACL LOG. `client` is a line about the connection, or empty. */
void stream_note_denial(const struct stream_facts *facts, const struct now *now, struct acl_denial denial,
    enum acl_context context, struct view user, struct view client);

#endif
