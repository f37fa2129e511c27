/*
 * in_sync.h - wire format of the in-sync sets (ring/in_sync.h) that belong to a table.
 *
 * Purpose: all slots do not fit one packet, so they are sent in ranges of 512 slots, several in a packet.
 * Format, little-endian: section PEER_IN_SYNC with
 *    0 u64 epoch   8 u64 digest of the table   16 u8 range (slots from range * 512 on)   17 u8 bits a slot   18 u16 0
 *   20 the slots: `bits` bits each, lowest first. With 16 bits: 5 for the in-sync set, then 11 for the keeper.
 *   In a range with eligible replicas, 5 bits for these follow: a slot has 10 bits, or 21 with the keeper.
 *   A dormant slot has its candidates in these bits, and an empty in-sync set. Without candidates, both fields are 1.
 * Threads: any. Memory: borrowed. Pure.
 * Invariants: readers never touch a byte outside the section.
 */
#ifndef PROTO_PEER_IN_SYNC_H
#define PROTO_PEER_IN_SYNC_H

#include "base/bytes.h"
#include "ring/in_sync.h"

enum {
	PEER_IN_SYNC_SLOTS = 512,
	PEER_IN_SYNC_RANGES = SLOT_COUNT / PEER_IN_SYNC_SLOTS,
	PEER_IN_SYNC_HEAD_LEN = 20,
	PEER_IN_SYNC_LEN_MAX = PEER_IN_SYNC_HEAD_LEN + PEER_IN_SYNC_SLOTS / 8 * 21,
};

#define PEER_IN_SYNC_ALL UINT32_MAX /* a bit for each range */

struct peer_in_sync {
	uint64_t epoch, digest;
	uint8_t range, bits;
	struct view slots;
};

/* The bits that each slot of a range needs, and the length of the section's body with that many. */
uint8_t peer_in_sync_bits(const struct ring_in_sync *in_sync, uint8_t range, uint16_t owner_count);
static inline uint32_t
peer_in_sync_len(uint8_t bits)
{
	return PEER_IN_SYNC_HEAD_LEN + PEER_IN_SYNC_SLOTS / 8u * bits;
}

/* Writes a section's body. part->slots is ignored. */
void peer_in_sync_compose(struct writer *out, const struct peer_in_sync *part, const struct ring_in_sync *in_sync);
bool peer_in_sync_parse(struct view body, struct peer_in_sync *part);
/* Copies the slots of a parsed range into `in_sync`. */
void peer_in_sync_read(const struct peer_in_sync *part, struct ring_in_sync *in_sync);

#endif
