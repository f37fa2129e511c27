/*
 * broadcast.h - wire format of published messages between nodes (forward/broadcast.h).
 *
 * Format, little-endian; a message of the link is one record:
 *    0 u32 length, this head of 40 bytes included  4 u8 version (1)  5 u8 kind (9)  6 u8 what
 *    7 u8 flags     ACK: bit 0, the receiver has no room, and will acknowledge again when it has
 *    8 u64 boot id of the publishing node
 *   16 u64 number   of the batch; ACK: of the last one that has arrived
 *   24 u64 position in the publishing node's ring. BATCH: of its first record; ACK: of the first that is missing
 *   32 u32 u32      BATCH: how often the node has lost messages before publishing them, by enum message_loss
 *   40 BATCH: records (pubsub/message.h), perhaps none
 *   A record with a crate (pubsub/crate.h) is alone in its batch. If the receiver has listeners, its ACK does not pass
 *   the record, and ends with the u32 number of bytes that it has of the crate. A PART has the head of that batch, a
 *   u32 offset, and bytes of the crate. When the receiver has them all, the batch is sent again.
 *   EVENTS and EVENTS_ACK have only the sender's broker.client_events, as the position.
 *   It begins like a call (call.h).
 * Threads: any. Memory: borrowed; views die with the message.
 */
#ifndef PROTO_PEER_BROADCAST_H
#define PROTO_PEER_BROADCAST_H

#include "pubsub/message_ring.h"

enum { BROADCAST_VERSION = 1, BROADCAST_KIND = 9, BROADCAST_HEAD_LEN = 40, BROADCAST_HEAD_LEN_MAX = 44 };

enum broadcast_what { BROADCAST_BATCH = 1, BROADCAST_ACK = 2, BROADCAST_EVENTS = 3, BROADCAST_EVENTS_ACK = 4,
	BROADCAST_PART = 5 };

struct broadcast_record {
	uint8_t what; /* enum broadcast_what */
	bool is_full;
	bool has_offset; /* a PART has one, and an ACK may */
	uint32_t offset;
	uint64_t boot, number, position;
	uint32_t losses[LOSS_KINDS];
	struct view records; /* not validated */
};

/* Returns false if the message is of another kind. */
bool broadcast_parse(struct view message, struct broadcast_record *record);
/* Writes the head of a message whose records follow. */
struct view broadcast_compose(const struct broadcast_record *record, uint8_t out[BROADCAST_HEAD_LEN_MAX]);

#endif
