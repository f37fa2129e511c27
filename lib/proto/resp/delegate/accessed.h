/*
 * accessed.h - the keys that a step with scripts has read and written, for a client that caches.
 *
 * Purpose: only the owner knows which keys a script reads, and which of these it writes afterwards.
 * Format, in front of the reply and of its messages (proto/resp/commands/pubsub.h), little-endian: a byte 1, u32
 *   length, and records in the order of the accesses. Each is a byte of enum access, u16 length, and the key's name.
 * Threads: any. Memory: the caller's.
 * Bounds: ACCESSED_LEN_MAX bytes. If that is too little, the only record is an ACCESS_UNKNOWN.
 */
#ifndef PROTO_RESP_DELEGATE_ACCESSED_H
#define PROTO_RESP_DELEGATE_ACCESSED_H

#include "base/bytes.h"

enum { ACCESSED_MARK = 1, ACCESSED_LEN_MAX = 256 << 10 };

/* These numbers travel between nodes. */
enum access { ACCESS_READ = 0, ACCESS_WRITE = 1, ACCESS_UNKNOWN = 2 };

struct accessed {
	uint32_t len, last; /* `last` is where the last record begins */
	bool is_full;
	uint8_t records[ACCESSED_LEN_MAX];
};

static inline void
accessed_clear(struct accessed *accessed)
{
	accessed->len = 0;
	accessed->is_full = false;
}

void accessed_add(struct accessed *accessed, enum access access, struct view name);
/* Puts the records in front of the reply that begins at `reply` and ends at out->at. Returns the bytes added. */
uint32_t accessed_prepend(const struct accessed *accessed, struct writer *out, uint8_t *reply);

/* Takes the records off a reply. Their `data` is NULL if it has none. */
struct view accessed_take(struct view *reply);
/* Returns false at the end. A malformed record is an ACCESS_UNKNOWN. */
bool accessed_next(struct reader *in, enum access *access, struct view *name);

#endif
