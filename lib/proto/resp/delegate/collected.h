/*
 * collected.h - the messages that a step publishes, at the owner of its keys (commands/pubsub.h).
 *
 * Threads: the step's. Memory: the caller's buffer of VALUE_LEN_MAX bytes, and malloc for a trailer.
 */
#ifndef PROTO_RESP_DELEGATE_COLLECTED_H
#define PROTO_RESP_DELEGATE_COLLECTED_H

#include "proto/resp/delegate/delegation.h"
#include "pubsub/message.h"

enum { RESP_MESSAGES_HEAD_LEN = 5 };

struct collected {
	struct writer out;
	uint8_t *start;
	struct view commands;
	enum message_wish wish;
	uint32_t inline_max;
	bool has_quotes;
	uint8_t *trailer; /* `start`, once the records have become one */
	uint8_t marker[MESSAGE_HEAD_LEN + 4];
};

/* `inline_max` is that of pubsub/broker.h. */
void collected_begin(struct collected *collected, uint8_t *buffer, const struct delegation *delegation,
    uint32_t inline_max);
void collected_end(struct collected *collected);
/* Returns false if the step cannot return so much. */
bool collected_add(struct collected *collected, const struct message *message);

/* The records for the front of the reply, and those for its end. */
struct view collected_front(struct collected *collected);
struct view collected_trailer(const struct collected *collected);
/* Puts the former in front of the reply that begins at `reply` and ends at out->at. */
void collected_prepend(struct writer *out, uint8_t *reply, struct view records);

#endif
