/*
 * pubsub.h - pub/sub in RESP: subscribe.c, publish.c and introspect.c.
 *
 * Publishing: a message is published when its command's reply is composed. So it follows the commit of the writes
 *   before it, and all messages of a connection enter one ring in their order. While that ring is full, the reply is
 *   left unfinished (stream_reply), which pauses the connection.
 * Transactions and scripts: the owner of their keys only collects the messages, and returns them in front of its reply:
 *   a byte 0, u32 length, records (pubsub/message.h). The client's node publishes them. So an abort publishes nothing,
 *   and a retry that gets the stored reply publishes once, even after a failover.
 *   Those records must fit into the reply's first part. So a long payload that stands in the transaction is only
 *   *quoted* there. If a script's records are too long, they become a trailer (delegate/trailer.h).
 *   Rejected: publishing at the owner. The client's next message could overtake these, and a leader that loses its slot
 *   does not know whether to publish.
 * Threads: the connection's worker. Memory: pubsub/pubsub.h.
 */
#ifndef PROTO_RESP_COMMANDS_PUBSUB_H
#define PROTO_RESP_COMMANDS_PUBSUB_H

#include "proto/peer/feature.h"
#include "proto/resp/resp.h"
#include "pubsub/pubsub.h"

enum {
	RESP_MESSAGE_SIZE = MESSAGE_RECORD_MAX + CHANNEL_LEN_MAX + 64, /* with a pattern */
};

/* For a composer that has changed the subscriptions, in a pass that settles. */
static inline void
resp_note_listening(struct resp_state *state, bool listens)
{
	state->mode = (uint16_t)((state->mode & ~RESP_MODE_SUBSCRIBED) | (listens ? RESP_MODE_SUBSCRIBED : 0));
	state->shown = (uint16_t)((state->shown & ~RESP_SHOWN_LISTENS) | (listens ? RESP_SHOWN_LISTENS : 0));
}

/* Over RESP2, what a subscribed connection receives could not be told from replies. */
static inline bool
resp_hears_only_messages(const struct resp_state *state)
{
	return (state->mode & RESP_MODE_SUBSCRIBED) && !(state->shown & RESP_SHOWN_3);
}

/* Whether all nodes know crates, quotes and trailers. */
static inline bool
resp_takes_large_messages(const struct stream_facts *facts)
{
	return !facts->clustered || (facts->ring && facts->ring->feature_level >= FEATURE_RELEASE_0_5);
}

static inline bool
resp_may_publish(const struct resp_run *run)
{
	return op_is_delegated(run->requests->op) || (run->command && (run->command->flags & RESP_FLAG_PUBLISH));
}

/* Publishes the messages of such a run, before its reply is composed. False: the run must wait for a later round. */
bool resp_publish(struct resp_compose *c, const struct resp_run *run);
/* As stream_protocol says. */
void resp_abandon(const struct stream_reply *reply);

/* As pubsub_publish(). `text` may be NULL, and may have the payload. */
bool resp_publish_message(const struct stream_facts *facts, const struct message *message, struct long_text *text,
    bool can_wait, struct audience *audience);
/* The length of the trailer that a delegated request's response announces, or 0. */
uint32_t resp_trailer_len(const struct response *response);

/* The reply of a delegated request that has succeeded, without its messages. Notes a limit that it has met. */
struct view resp_take_delegated(struct resp_compose *c, const struct response *response);
/* What its scripts have called (proto/resp/insight/script_calls.h). */
struct view resp_calls_of(const struct response *response);
/* Appends its reply. */
void resp_put_delegated(struct resp_compose *c, const struct response *response);

/* The enum keyspace_flag that the node's setting or a client has turned on. */
uint32_t resp_keyspace_events(const struct stream_facts *facts);

/* Ends the connection's subscriptions without a reply. */
void resp_stop_listening(struct resp_compose *c);

/* Writes a message as the subscribers of a channel or pattern get it, but for the first byte. */
void resp_message_write(struct writer *out, const struct channel *to, const struct message *message, bool with_payload);

static inline uint8_t
resp_message_first_byte(const struct stream_state *state)
{
	return resp_state_of(state)->shown & RESP_SHOWN_3 ? '>' : '*';
}

#endif
