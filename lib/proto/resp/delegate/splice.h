/*
 * splice.h - answers a transaction whose step has run only some of its commands (step_text.h).
 *
 * How: once the step has succeeded, the connection keeps its reply and goes through the transaction's text. It copies
 *   the replies of the step's commands, and runs each other command in its place. So nothing runs if a watched key has
 *   changed or the step has failed. A long reply (proto/part.h) is fetched part by part, as the copying proceeds.
 * Threads: the connection's worker. Memory: a block, and one part of the reply.
 */
#ifndef PROTO_RESP_DELEGATE_SPLICE_H
#define PROTO_RESP_DELEGATE_SPLICE_H

#include "proto/resp/delegate/changed_keys.h"

static inline bool
resp_is_splicing(const struct resp_state *state)
{
	return __builtin_expect(state->memory && state->memory->splice, 0);
}

/* `run` is the step, and `replies` the first part of its reply. Without memory, the connection ends. */
void resp_splice_begin(struct resp_compose *c, const struct resp_run *run, struct view replies);
/* Makes a request for the step's next replies. Returns false if the connection must run the text's next command. */
bool resp_splice_parse(struct resp_parse *p);
void resp_splice_compose(struct resp_compose *c, const struct resp_run *run);
/* Whether the step has run commands that stand behind the command at hand. */
bool resp_splice_is_ahead(const struct resp_state *state);
/* What the DBSIZE at hand must add to its count, because of such commands. */
int64_t resp_splice_correction(const struct resp_state *state);
/* The keys that such commands have changed, for any other listing at hand. Never NULL. */
const struct changed_keys *resp_splice_changed_keys(const struct resp_state *state);
void resp_forget_splice(struct resp_memory *memory, struct blocks *blocks);

#endif
