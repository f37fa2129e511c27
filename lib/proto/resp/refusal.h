/*
 * refusal.h - reports the errors that name a limit (base/refusal.h).
 *
 * A command of a transaction or script runs on its owner, where the client is not known, and a script may catch the
 * error. So the owner returns the number of the last such limit in the `state` of its response.
 * Threads: the connection's worker, or the owner. Memory: none.
 */
#ifndef PROTO_RESP_REFUSAL_H
#define PROTO_RESP_REFUSAL_H

#include "proto/resp/resp.h"

/* The number of the limit that a result of resp_reply_text() names; 0 for any other text. */
uint8_t resp_limit_of(const char *error);
void resp_note_limit(struct resp_compose *c, uint8_t limit);
/* For every error that is composed. */
void resp_note_error(struct resp_compose *c, enum resp_reply_code code);
/* The error comes after the reply has begun, so the connection must end. */
void resp_break_reply(struct resp_compose *c, enum resp_reply_code code);

static inline void
resp_note_owners_limit(struct resp_compose *c, const struct response *response)
{
	if (__builtin_expect(response->state != 0, 0))
		resp_note_limit(c, response->state);
}

#endif
