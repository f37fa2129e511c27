/*
 * parts.h - fetches the rest of a long reply (proto/part.h) for a connection.
 *
 * How: later commands of the same pass have run already, so their replies wait in a queue behind the long one. The
 *   following passes ask for one part each, and parse no input. A part that cannot be had resets the connection,
 *   because no error can stand within a reply.
 * Threads: the connection's worker. Memory: a block for each long reply, and those of the queues.
 */
#ifndef PROTO_RESP_DELEGATE_PARTS_H
#define PROTO_RESP_DELEGATE_PARTS_H

#include "proto/part.h"
#include "proto/resp/delegate/trailer.h"
#include "proto/resp/insight/account.h"

static inline bool
resp_has_parts(const struct resp_state *state)
{
	return __builtin_expect(state->memory && state->memory->parts, 0);
}

/* Makes the request for the next part, with this `local`. */
void resp_ask_for_rest(struct resp_parse *p, const struct part_rest *rest, enum resp_reply_code local);
/* Returns false if the response is no part. The caller asks again then, unless the connection ends. */
bool resp_rest_advance(struct resp_compose *c, struct part_rest *rest, const struct response *response);

/* Makes the pass that asks for the next part of the first long reply. */
void resp_ask_for_part(struct resp_parse *p);
/* Whether a pass is that one. */
bool resp_is_part(const struct stream_reply *reply);
/* Returns false if it must be called again for the same part, in a later round. */
bool resp_compose_part(struct resp_compose *c);

/*
 * After a run that may have got only a first part. Later replies are composed behind the rest then, and the result is
 * where to keep the command's account. Otherwise it is NULL.
 */
struct resp_open_account *resp_note_parts(struct resp_compose *c, const struct resp_run *run);
/* In place of the bytes of a large string (proto/large_string.h). */
void resp_put_large_string(struct resp_compose *c, const struct response *response);
/* Where the next message goes, or NULL. */
struct trailer *resp_pending_trailer(const struct resp_state *state);
/* Where the next reply goes. */
struct outq *resp_parts_queue(const struct resp_state *state);
void resp_forget_parts(struct resp_memory *memory, struct blocks *blocks);

#endif
