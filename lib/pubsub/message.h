/*
 * message.h - a published message, and its record in rings, in replies of scripts and between nodes.
 *
 * Format, little-endian:
 *    0 u32 length of the payload   4 u16 length of the channel   6 u8 kind   7 u8 form
 *    8 the channel, then the payload
 * Threads: any. Memory: borrowed.
 */
#ifndef PUBSUB_MESSAGE_H
#define PUBSUB_MESSAGE_H

#include "base/bytes.h"
#include "base/limits.h"

enum {
	CHANNEL_LEN_MAX = RESP_KEY_LEN_MAX + 64, /* a keyspace channel has a key behind its prefix */
	MESSAGE_HEAD_LEN = 8,
	MESSAGE_RECORD_MAX = MESSAGE_HEAD_LEN + CHANNEL_LEN_MAX + VALUE_LEN_MAX,
};

enum message_kind {
	MESSAGE_PLAIN = 0,
	MESSAGE_SHARDED = 1,
	MESSAGE_KEYSPACE = 2, /* a plain one that a node has published about one of its keys */
	MESSAGE_READY = 3,    /* for awaited.h: the channel is a key, and the payload its new type in one byte */
};

/* What a record has in place of its payload. All but the first form need feature level 11. */
enum message_form {
	PAYLOAD_INLINE = 0,
	PAYLOAD_CRATE = 1,  /* in rings and between nodes: the u32 length of its crate (crate.h) */
	PAYLOAD_QUOTED = 2,  /* in replies: its u32 offset in the commands of the request, and its u32 length */
	PAYLOAD_TRAILER = 3, /* in replies: the u32 length of the records at the end (resp/delegate/trailer.h) */
	PAYLOAD_NONE,        /* there is no further record, or it is malformed */
};

struct message {
	enum message_kind kind;
	struct view channel, payload;
};

static inline uint32_t
message_record_len(const struct message *message)
{
	return MESSAGE_HEAD_LEN + message->channel.len + message->payload.len;
}

static inline void
message_write_as(struct writer *out, const struct message *message, enum message_form form)
{
	writer_le32(out, message->payload.len);
	writer_le16(out, (uint16_t)message->channel.len);
	writer_le16(out, (uint16_t)(message->kind | form << 8));
	writer_bytes(out, message->channel.data, message->channel.len);
	writer_bytes(out, message->payload.data, message->payload.len);
}

static inline void
message_write(struct writer *out, const struct message *message)
{
	message_write_as(out, message, PAYLOAD_INLINE);
}

/* A malformed record sets in->failed. */
static inline enum message_form
message_read_any(struct reader *in, struct message *message)
{
	uint32_t payload_len, channel_len, kind, form;

	if (in->failed || reader_left(in) == 0)
		return PAYLOAD_NONE;
	payload_len = reader_le32(in);
	channel_len = reader_le16(in);
	kind = reader_u8(in);
	form = reader_u8(in);
	message->kind = kind <= MESSAGE_READY ? (enum message_kind)kind : MESSAGE_PLAIN;
	message->channel = reader_view(in, channel_len);
	message->payload = reader_view(in, payload_len);
	in->failed |= channel_len > CHANNEL_LEN_MAX || kind > MESSAGE_READY || form >= PAYLOAD_NONE ||
	    (form == PAYLOAD_INLINE ? payload_len > STRING_LEN_MAX :
	    kind == MESSAGE_READY || payload_len != (form == PAYLOAD_QUOTED ? 8 : 4));
	return in->failed ? PAYLOAD_NONE : (enum message_form)form;
}

/* Reads a record that a ring can take as it is. Returns false at the end, and for any other one (in->failed). */
static inline bool
message_read(struct reader *in, struct message *message)
{
	const enum message_form form = message_read_any(in, message);

	in->failed |= form != PAYLOAD_NONE && (form != PAYLOAD_INLINE || message->payload.len > VALUE_LEN_MAX);
	return form == PAYLOAD_INLINE && !in->failed;
}

/* The payload of a PAYLOAD_QUOTED record. It has no data if it does not lie within the commands. */
static inline struct view
message_quote(const struct message *message, struct view commands)
{
	const uint32_t at = load_le32(message->payload.data), len = load_le32(message->payload.data + 4);

	return at <= commands.len && len <= commands.len - at && len <= STRING_LEN_MAX ?
	    view_of(commands.data + at, len) : view_of(NULL, 0);
}

/* Whether these are whole records, and no more than a ring takes at once. */
static inline bool
message_records_are_valid(struct view records)
{
	struct reader in = reader_of(records.data, records.len);
	struct message message;

	while (message_read(&in, &message))
		;
	return !in.failed && records.len <= MESSAGE_RECORD_MAX;
}

#endif
