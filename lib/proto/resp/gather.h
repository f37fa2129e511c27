/*
 * gather.h - collects a command that is too long for the connection's input in a long text (base/long_text.h).
 *
 * How: short arguments are copied from the input, and a large one is received straight into the text. In MULTI that is
 *   the transaction's queue. Nothing runs before the last byte, so a command that is cut off leaves nothing.
 *   The whole command is then parsed like any other. long.c has single items of an MSET gathered too.
 * Refusals: a length that cannot be accepted is refused as soon as it is announced, and the rest is skipped.
 * Threads: the connection's worker. Memory: the node's pool; a connection that lacks some waits without reading.
 * Bounds: facts.text_len_max, RESP_LONG_ARGS_MAX and STRING_LEN_MAX.
 */
#ifndef PROTO_RESP_GATHER_H
#define PROTO_RESP_GATHER_H

#include "proto/resp/resp.h"

/*
 * The command at hand has this hole. Returns false, and may change the hole's error, if it is to be refused. With
 * p->retry a later pass must ask again.
 */
bool resp_gather_begin(struct resp_parse *p, struct resp_hole *hole);
/* The same for a PUBLISH that is cut off in a large payload, so that its crate (pubsub/crate.h) needs no copy. */
bool resp_gather_message(struct resp_parse *p, const struct resp_hole *cut);
/* The same for the key and value with which the input goes on. */
bool resp_gather_item(struct resp_parse *p, struct resp_hole *hole);
/* The same for an inline command with more words than are held, which is gathered as an array. */
bool resp_gather_inline(struct resp_parse *p, struct resp_hole *hole);
/* As stream_protocol says. */
bool resp_awaits_rest_of_text(const struct stream_state *state);
/* Takes what has come, and parses the command when it is whole. The pass has no requests yet. */
void resp_gather(struct resp_parse *p);

/*
 * Makes room in a piece for a command, or for the queue. Returns COMPOSED, or an error. With p->retry the connection
 * waits for memory instead.
 */
enum resp_reply_code resp_make_room(struct resp_parse *p, struct resp_piece *piece, uint64_t size);

#endif
