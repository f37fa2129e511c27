/*
 * hot_key.h - wire format of the lists of hot keys that the owners of a slot exchange (replication/hot.h).
 *
 * Format, little-endian, one entry after the other:
 *    0 u16 slot   2 u16 key length   4 u24 value length   7 u8 heat (store/heat.h)   8 key
 * Threads: any. Memory: borrowed; views die with the bytes. Pure.
 * Invariants: readers never touch a byte outside the list, and every entry that they accept fits an item.
 */
#ifndef PROTO_PEER_HOT_KEY_H
#define PROTO_PEER_HOT_KEY_H

#include "base/bytes.h"
#include "base/limits.h"

enum { HOT_KEY_HEADER_LEN = 8, HOT_KEY_LEN_MAX = HOT_KEY_HEADER_LEN + STORED_KEY_LEN_MAX };

struct hot_key {
	struct view key;
	uint32_t value_len;
	uint16_t slot;
	uint8_t heat;
};

/* The encoded length of an entry. */
static inline uint32_t
hot_key_len(const struct hot_key *hot)
{
	return HOT_KEY_HEADER_LEN + hot->key.len;
}

/* Parses the next entry. Returns false at the end, or if the input is malformed (in->failed). */
bool hot_key_next(struct reader *in, struct hot_key *hot);
/* Appends an entry. If it does not fit, nothing is written and out->failed is set. The key may overlap the output. */
void hot_key_compose(struct writer *out, const struct hot_key *hot);

#endif
