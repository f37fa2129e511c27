/*
 * tracking.h - a connection's CLIENT TRACKING options.
 *
 * Purpose: the protocol knows what the client has requested, and the worker knows which keys change
 *   (serve/notify/track.h). Both use this struct.
 * Threads: the connection's worker. Memory: the caller's, and one block for the prefixes.
 * Invariants: 1. Prefixes are sorted and unique. 2. Without TRACKING_BCAST there are none.
 * Bounds: TRACKING_PREFIXES_MAX.
 */
#ifndef PROTO_TRACKING_H
#define PROTO_TRACKING_H

#include "base/blocks.h"
#include "base/view.h"

enum { TRACKING_PREFIXES_MAX = 64 };

enum tracking_mode {
	TRACKING_ON = 1,
	TRACKING_BCAST = 2,        /* invalidate all keys with one of the prefixes, read or not */
	TRACKING_OPTIN = 4,        /* track only reads after CLIENT CACHING YES */
	TRACKING_OPTOUT = 8,       /* track all reads except those after CLIENT CACHING NO */
	TRACKING_NOLOOP = 16,      /* do not invalidate keys that the client has changed itself */
	TRACKING_CACHING = 32,     /* CLIENT CACHING applies to the next command or transaction */
	TRACKING_SPENT = 64,       /* that command or transaction has arrived */
	TRACKING_BROKEN = 128,     /* the REDIRECT target has closed */
};

struct tracking {
	uint64_t redirect;       /* id of the connection that receives the invalidations; 0: this one */
	uint8_t *prefixes;       /* each after its length in four bytes; NULL: none */
	uint32_t prefixes_size, prefixes_len;
	uint16_t prefix_count;
	uint16_t mode;           /* enum tracking_mode */
};

/* Adds a prefix unless it exists. Returns false if memory is short or there are too many. */
bool tracking_add_prefix(struct tracking *tracking, struct blocks *blocks, struct view prefix);
/* Reads the prefix at *at, which starts at 0, and advances *at. Returns false at the end. */
bool tracking_next_prefix(const struct tracking *tracking, uint32_t *at, struct view *prefix);
/* Whether a key has one of the prefixes. */
bool tracking_has_prefix_of(const struct tracking *tracking, struct view key);
/* Frees the prefixes and zeroes the struct. */
void tracking_clear(struct tracking *tracking, struct blocks *blocks);

#endif
