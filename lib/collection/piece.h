/*
 * piece.h - a piece of an element that is too large for a flat value, as one part of a collection in a backup.
 *
 * Format, little-endian. Archives contain it, so it never changes. The part has its collection's flags.
 *   PIECE_MAGIC
 *   u32 offset    the bytes that the element's earlier pieces have
 *   u8  is_last
 *   u64 date      in the last piece: at which the field expires, or 0; for a sorted set, the f64 score
 *   bytes         the next ones of the field's value or the element; in the last piece, the field's name instead
 * Threads: any. Memory: borrowed. Pure.
 */
#ifndef COLLECTION_PIECE_H
#define COLLECTION_PIECE_H

#include "base/bytes.h"

#define PIECE_MAGIC "+piece\r\n" /* no flat value begins so */

enum { PIECE_MAGIC_LEN = sizeof PIECE_MAGIC - 1, PIECE_HEADER_LEN = PIECE_MAGIC_LEN + 13 };

struct piece {
	uint32_t offset;
	bool is_last;
	union {
		uint64_t date_ms;
		double score;
	};
	struct view bytes;
};

/* For a part of a collection. The parts of a string are any bytes. */
static inline bool
value_is_piece(uint32_t client_flags, struct view value)
{
	return client_flags != 0 && value.len >= PIECE_HEADER_LEN && view_begins_with(value, view_text(PIECE_MAGIC));
}

static inline struct piece
piece_read(struct view value)
{
	const uint8_t *at = value.data + PIECE_MAGIC_LEN;

	return (struct piece){ load_le32(at), at[4] != 0, { load_le64(at + 5) }, view_after(value, PIECE_HEADER_LEN) };
}

/* More bytes may follow. */
static inline void
piece_write(struct writer *out, const struct piece *piece)
{
	writer_text(out, PIECE_MAGIC);
	writer_le32(out, piece->offset);
	writer_u8(out, piece->is_last);
	writer_le64(out, piece->date_ms);
	writer_bytes(out, piece->bytes.data, piece->bytes.len);
}

#endif
