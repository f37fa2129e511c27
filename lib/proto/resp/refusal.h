/*
 * refusal.h - counts and reports the errors that name a limit (proto/refusal.h).
 *
 * Threads: the connection's worker. Memory: none.
 */
#ifndef PROTO_RESP_REFUSAL_H
#define PROTO_RESP_REFUSAL_H

#include "proto/resp/resp.h"

/* For every error that a client gets: by its code, or among the replies that the owner of its keys has written. */
void resp_note_error(struct resp_compose *c, enum resp_reply_code code);
void resp_note_owners_errors(struct resp_compose *c, struct view replies);

#endif
