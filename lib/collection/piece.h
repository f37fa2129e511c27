/*
 * piece.h - a piece of an element that is too large for a flat value, as one part of a collection in a backup.
 *
 * Format, little-endian. Archives contain it, so it never changes. The part has its collection's flags.
 *   PIECE_MAGIC
 *   u32 offset    the bytes that the element's earlier pieces have
 *   u8  is_last
 *   u64 date      in the last piece: at which the field expires, or 0; for a sorted set, the f64 score
 *   bytes         the next ones of the field's value or the element; in the last piece, the field's name instead
 * A set's member, a stream's entry, and a field whose name has a stem (stem.h) end with a *tail* as their last piece.
 *   Their bytes are the member, the entry's text (xstream.h), or the value and then the name. The earlier pieces have
 *   at most STRING_LEN_MAX of them, and the tail has the rest.
 *   TAIL_MAGIC, u32 offset, u8 1
 *   u64 first, u64 second   the field's date and the length of its value; or the entry's id
 *   bytes
 * Threads: any. Memory: borrowed. Pure.
 */
#ifndef COLLECTION_PIECE_H
#define COLLECTION_PIECE_H

#include "base/tree_format.h"

#define PIECE_MAGIC "+piece\r\n" /* no flat value begins so */
#define TAIL_MAGIC "+tails\r\n"

enum { PIECE_MAGIC_LEN = sizeof PIECE_MAGIC - 1, PIECE_HEADER_LEN = PIECE_MAGIC_LEN + 13 };
enum { TAIL_HEADER_LEN = PIECE_HEADER_LEN + 8 };

struct piece {
	uint32_t offset;
	bool is_last, is_tail;
	union {
		uint64_t date_ms, first;
		double score;
	};
	uint64_t second;
	struct view bytes;
};

/* For a part of a collection. The parts of a string are any bytes. */
static inline bool
value_is_piece(uint32_t client_flags, struct view value)
{
	return value_has_collection_flags(client_flags) && value.len >= PIECE_HEADER_LEN &&
	    (view_begins_with(value, view_text(PIECE_MAGIC)) ||
	    (value.len >= TAIL_HEADER_LEN && view_begins_with(value, view_text(TAIL_MAGIC))));
}

static inline struct piece
piece_read(struct view value)
{
	const bool is_tail = view_begins_with(value, view_text(TAIL_MAGIC));
	const uint8_t *at = value.data + PIECE_MAGIC_LEN;

	return (struct piece){ load_le32(at), at[4] != 0 || is_tail, is_tail, { load_le64(at + 5) },
		is_tail ? load_le64(at + 13) : 0, view_after(value, is_tail ? TAIL_HEADER_LEN : PIECE_HEADER_LEN) };
}

/* More bytes may follow. */
static inline void
piece_write(struct writer *out, const struct piece *piece)
{
	writer_text(out, piece->is_tail ? TAIL_MAGIC : PIECE_MAGIC);
	writer_le32(out, piece->offset);
	writer_u8(out, piece->is_last);
	writer_le64(out, piece->first);
	if (piece->is_tail)
		writer_le64(out, piece->second);
	writer_bytes(out, piece->bytes.data, piece->bytes.len);
}

#endif
