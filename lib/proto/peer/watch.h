/*
 * watch.h - wire format of the invalidations between nodes, for keys that clients cache (forward/watch.h).
 *
 * Format, little-endian; a message is one record:
 *    0 u32 length, this head of 40 bytes included  4 u8 version (1)  5 u8 kind (8)  6 u8 what
 *    7 u8 flags   CHANGED: bit 0, each empty key below means a flush
 *    8 u64 run    BEGUN, CHANGED: a new number whenever invalidations may have been lost
 *   16 24 bytes 0
 *   40 CHANGED: keys, each preceded by its u16 length; an empty one invalidates all keys. A key
 *      may follow the prefix of database 0 and the u64 token of its writer (serve/notify/track.h)
 *   It begins like a call (call.h).
 * Threads: any. Memory: borrowed; views die with the message.
 */
#ifndef PROTO_PEER_WATCH_H
#define PROTO_PEER_WATCH_H

#include <stdbool.h>

#include "base/bytes.h"

enum { WATCH_VERSION = 1, WATCH_KIND = 8, WATCH_HEAD_LEN = 40 };

enum watch_what {
	WATCH_WANTED = 1,  /* subscribes to invalidations of the keys that the sender reads from the receiver */
	WATCH_BEGUN = 2,   /* confirms the subscription */
	WATCH_CHANGED = 3, /* invalidates keys */
};

struct watch_record {
	uint8_t what; /* enum watch_what */
	bool flushed;
	uint64_t run;
	struct view names;
};

/* Returns false if the message is of another kind. */
bool watch_parse(struct view message, struct watch_record *record);
/* Writes the head of a message whose names follow. */
void watch_compose(const struct watch_record *record, uint8_t out[WATCH_HEAD_LEN]);

#endif
