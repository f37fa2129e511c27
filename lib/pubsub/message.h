/*
 * message.h - a published message, and its record in rings, in replies of scripts and between nodes.
 *
 * Format, little-endian:
 *    0 u32 length of the payload   4 u16 length of the channel   6 u8 kind   7 u8 0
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
message_write(struct writer *out, const struct message *message)
{
	writer_le32(out, message->payload.len);
	writer_le16(out, (uint16_t)message->channel.len);
	writer_le16(out, (uint16_t)message->kind);
	writer_bytes(out, message->channel.data, message->channel.len);
	writer_bytes(out, message->payload.data, message->payload.len);
}

/* Returns false at the end, or if the record is malformed (in->failed). */
static inline bool
message_read(struct reader *in, struct message *message)
{
	uint32_t payload_len, channel_len, kind;

	if (in->failed || reader_left(in) == 0)
		return false;
	payload_len = reader_le32(in);
	channel_len = reader_le16(in);
	kind = reader_le16(in);
	message->kind = (enum message_kind)kind;
	message->channel = reader_view(in, channel_len);
	message->payload = reader_view(in, payload_len);
	in->failed |= payload_len > VALUE_LEN_MAX || channel_len > CHANNEL_LEN_MAX || kind > MESSAGE_READY;
	return !in->failed;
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
