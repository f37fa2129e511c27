/*
 * permit.h - enforces a user's rights on a RESP connection.
 *
 * Purpose: the node that a client talks to judges each command (needs.h) before it is queued or run. So owners need
 *   not judge delegated commands again. Only a script's commands are not known before; its request names the user
 *   (delegate/delegation.h), and the owner judges them by its own users file. The same holds for the commands behind a
 *   login within a transaction (delegate/step_text.h).
 * Threads: the connection's worker, or the owner. Memory: none.
 */
#ifndef PROTO_RESP_ACCESS_PERMIT_H
#define PROTO_RESP_ACCESS_PERMIT_H

#include "proto/resp/access/needs.h"
#include "proto/rights.h"

/* Whether the connection's user may run the command at hand. If not, p->denial says why. */
bool resp_permits(struct resp_parse *p);
/* The same if only the arguments in p->args.at have come. Keys among the others need resp_permits_item(). */
bool resp_permits_head(struct resp_parse *p);
/* For a key of a command that is taken as it comes (long.c). It notes a denial itself. */
bool resp_permits_item(struct resp_parse *p, struct view key);
/* For the requests of resp_plain_parse(). If they are denied, the general parser finds out why. */
bool resp_permits_plain(const struct stream_pass *pass);
/* The command at hand has been queued. */
void resp_note_queued(struct resp_parse *p);

/* Notes p->denial, and makes it the command's reply. */
void resp_deny(struct resp_parse *p);
void resp_compose_denied(struct resp_compose *c, const struct resp_run *run);
/* The words of that reply, without its prefix. `user` is NULL if the node has no such user. */
enum { RESP_DENIAL_SIZE = 512 };
void resp_describe_denial(char text[RESP_DENIAL_SIZE], const struct acl_user *user, const struct resp_command *command,
    enum acl_reason reason);
void resp_note_failed_login(struct resp_parse *p, struct view name);

/* As stream_protocol.survives_reload. */
bool resp_survives_reload(const struct stream_facts *facts, const struct stream_client *client,
    struct stream_state *state, bool have_rights_changed);

#endif
