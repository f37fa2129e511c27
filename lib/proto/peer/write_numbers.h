/*
 * write_numbers.h - the last record of a message of changes under a table with disks: the number of each write.
 *
 * Purpose: with it, all owners log the same position for the same last write of a slot (proto/slot_state.h).
 * Format, little-endian: the header of change.h with kind CHANGE_NUMBERS and nothing else. Then for each SET and
 *   DELETE: 0 u16 slot   2 u32 how far its number is below the message's `upto`.
 * Threads: any. Memory: borrowed. Pure.
 */
#ifndef PROTO_PEER_WRITE_NUMBERS_H
#define PROTO_PEER_WRITE_NUMBERS_H

#include "proto/peer/change.h"

enum { WRITE_NUMBER_LEN = 6 };

/* Returns the record, or NULL if `count` entries would not fit. */
static inline uint8_t *
write_numbers_begin(struct writer *out, uint64_t count)
{
	uint8_t *record = out->at;

	if (writer_left(out) < CHANGE_HEADER_LEN + count * WRITE_NUMBER_LEN)
		return NULL;
	writer_take(out, CHANGE_HEADER_LEN);
	memset(record, 0, CHANGE_HEADER_LEN);
	record[4] = CHANGE_NUMBERS;
	return record;
}

static inline void
write_numbers_add(struct writer *out, uint16_t slot, uint32_t below)
{
	writer_le16(out, slot);
	writer_le32(out, below);
}

static inline void
write_numbers_end(const struct writer *out, uint8_t *record)
{
	store_le32(record, (uint32_t)(out->at - record));
}

/* `in` stands behind the last change. Returns false if no such record follows. */
static inline bool
write_numbers_open(struct reader *in)
{
	const size_t len = reader_left(in);
	const uint8_t *record = reader_take(in, CHANGE_HEADER_LEN);

	return record && record[4] == CHANGE_NUMBERS && load_le32(record) == len;
}

static inline bool
write_numbers_next(struct reader *in, uint16_t *slot, uint32_t *below)
{
	*slot = reader_le16(in);
	*below = reader_le32(in);
	return !in->failed && *slot < SLOT_COUNT;
}

#endif
