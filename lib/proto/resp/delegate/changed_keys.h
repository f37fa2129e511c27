/*
 * changed_keys.h - the keys that a transaction adds, removes or gives another type behind one of its listings.
 *
 * Purpose: the connection runs such a listing after the step (splice.h), and shows these keys as they were before.
 * Format: a bulk string in the step's reply. For each key: u8 type before, u8 type after, le16 length, name.
 * Threads: the owner composes; the connection's worker reads. Memory: two pieces of the connection.
 */
#ifndef PROTO_RESP_DELEGATE_CHANGED_KEYS_H
#define PROTO_RESP_DELEGATE_CHANGED_KEYS_H

#include "proto/resp/resp.h"

enum { CHANGED_KEY_MISSING = 0xff, CHANGED_KEYS_LEN_MAX = 1 << 20 };

struct changed_key {
	struct view name;
	uint8_t before, after; /* enum value_type, or CHANGED_KEY_MISSING */
};

/* All zero: there are none. */
struct changed_keys {
	struct resp_piece reply; /* the caller appends the bulk string */
	struct resp_piece order; /* the address of each key's record, sorted by name */
	uint32_t count;
};

void changed_key_put(struct writer *out, struct changed_key key);

/* Reads the complete reply. Returns false if it is malformed, or if there is no memory. */
bool changed_keys_read(struct changed_keys *keys, struct blocks *blocks);
struct changed_key changed_keys_at(const struct changed_keys *keys, uint32_t index);
bool changed_keys_has(const struct changed_keys *keys, struct view name);
void changed_keys_clear(struct changed_keys *keys, struct blocks *blocks);

#endif
