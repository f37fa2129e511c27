/*
 * trailer.h - the messages of a step that did not fit in front of its reply (commands/pubsub.h).
 *
 * How: their records are the end of a long reply (parts.h). The connection gathers them, and publishes them before it
 *   parses another command. The messages of later commands in the same pass are kept behind them.
 * Threads: the connection's worker. Memory: a long text.
 */
#ifndef PROTO_RESP_DELEGATE_TRAILER_H
#define PROTO_RESP_DELEGATE_TRAILER_H

#include "proto/stream_facts.h"
#include "pubsub/pubsub.h"

/* All zero: there is none. */
struct trailer {
	struct long_text *text;
	struct pubsub *pubsub;
	uint32_t fetched_len; /* of the records that the owner has */
	uint32_t len, published;
};

/* A failure of these three loses messages, which closes the subscribers. */
void trailer_begin(struct trailer *trailer, const struct stream_facts *facts, uint32_t len);
void trailer_add(struct trailer *trailer, const struct message *message);
void trailer_end(struct trailer *trailer);

/* Takes its share of a part, behind which `left` bytes are to come. Returns the share of the reply. */
struct view trailer_take(struct trailer *trailer, struct view part, uint32_t left);
/* When all parts have come. Returns false if it must be called again in a later round. */
bool trailer_publish(struct trailer *trailer, const struct stream_facts *facts, bool can_wait);

#endif
