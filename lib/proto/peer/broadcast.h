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
 *   EVENTS and EVENTS_ACK have only the sender's broker.client_events, as the position.
 *   It begins like a call (call.h).
 * Threads: any. Memory: borrowed; views die with the message.
 */
#ifndef PROTO_PEER_BROADCAST_H
#define PROTO_PEER_BROADCAST_H

#include "pubsub/message_ring.h"

enum { BROADCAST_VERSION = 1, BROADCAST_KIND = 9, BROADCAST_HEAD_LEN = 40 };

enum broadcast_what { BROADCAST_BATCH = 1, BROADCAST_ACK = 2, BROADCAST_EVENTS = 3, BROADCAST_EVENTS_ACK = 4 };

struct broadcast_record {
	uint8_t what; /* enum broadcast_what */
	bool is_full;
	uint64_t boot, number, position;
	uint32_t losses[LOSS_KINDS];
	struct view records; /* not validated */
};

/* Returns false if the message is of another kind. */
bool broadcast_parse(struct view message, struct broadcast_record *record);
/* Writes the head of a message whose records follow. */
void broadcast_compose(const struct broadcast_record *record, uint8_t out[BROADCAST_HEAD_LEN]);

#endif
