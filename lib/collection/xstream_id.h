/*
 * xstream_id.h - the id of an entry of a Redis stream (xstream.h), and its form in the keys of pages.
 *
 * Format: u64 milliseconds, big-endian. Then the sequence number: one byte if it is below 248, and otherwise 247 plus
 *   its length, and so many bytes, big-endian. So the bytes ascend with the ids.
 * Threads: any. Memory: the caller's. Pure.
 */
#ifndef COLLECTION_XSTREAM_ID_H
#define COLLECTION_XSTREAM_ID_H

#include "base/bytes.h"

enum { XID_KEY_MAX = 17, XID_SHORT_END = 248 };

struct xid {
	uint64_t ms, sequence;
};

#define XID_MIN ((struct xid){ 0, 0 })
#define XID_MAX ((struct xid){ UINT64_MAX, UINT64_MAX })

static inline bool
xid_is_below(struct xid a, struct xid b)
{
	return a.ms != b.ms ? a.ms < b.ms : a.sequence < b.sequence;
}

static inline bool
xid_equal(struct xid a, struct xid b)
{
	return a.ms == b.ms && a.sequence == b.sequence;
}

static inline struct xid
xid_later(struct xid a, struct xid b)
{
	return xid_is_below(a, b) ? b : a;
}

/* These two wrap around. */
static inline struct xid
xid_next(struct xid id)
{
	return (struct xid){ id.ms + (id.sequence == UINT64_MAX), id.sequence + 1 };
}

static inline struct xid
xid_previous(struct xid id)
{
	return (struct xid){ id.ms - (id.sequence == 0), id.sequence - 1 };
}

static inline struct view
xid_write_key(uint8_t room[XID_KEY_MAX], struct xid id)
{
	const uint32_t len = id.sequence < XID_SHORT_END ? 0 : 8 - (uint32_t)__builtin_clzll(id.sequence) / 8;

	store_be64(room, id.ms);
	room[8] = (uint8_t)(len == 0 ? id.sequence : XID_SHORT_END - 1 + len);
	if (len > 0)
		store_be64(room + 9, id.sequence << 8 * (8 - len));
	return view_of(room, 9 + len);
}

/* Returns false if the bytes have another length than an id. */
static inline bool
xid_read_key(struct view key, struct xid *id)
{
	if (key.len < 9 || key.len != 9u + (key.data[8] < XID_SHORT_END ? 0 : key.data[8] - (XID_SHORT_END - 1u)))
		return false;
	*id = (struct xid){ load_be64(key.data), key.len == 9 ? key.data[8] : 0 };
	for (uint32_t i = 9; i < key.len; i++)
		id->sequence = id->sequence << 8 | key.data[i];
	return true;
}

/* In the values of records an id has 16 bytes, little-endian, so that a new one fits into the place of the old one. */
static inline void
xid_store(uint8_t *at, struct xid id)
{
	store_le64(at, id.ms);
	store_le64(at + 8, id.sequence);
}

static inline struct xid
xid_load(const uint8_t *at)
{
	return (struct xid){ load_le64(at), load_le64(at + 8) };
}

#endif
