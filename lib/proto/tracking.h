/*
 * tracking.h - what a connection wants to be told about keys that its client caches.
 *
 * Purpose: the protocol knows what the client has asked for (CLIENT TRACKING), and whoever runs the protocol knows which keys change
 *   (serve/track.h). This is what both look at.
 * Threads: the connection's worker. Memory: the caller's; a block for prefixes.
 * Invariants: 1. prefixes ascend, and each is there once. 2. without TRACKING_BCAST there are none.
 * Bounds: TRACKING_PREFIXES_MAX.
 */
#ifndef PROTO_TRACKING_H
#define PROTO_TRACKING_H

#include "base/blocks.h"
#include "base/view.h"

enum { TRACKING_PREFIXES_MAX = 64 };

enum tracking_mode {
	TRACKING_ON = 1,
	TRACKING_BCAST = 2,        /* told of all keys with one of its prefixes, whether it has read them or not */
	TRACKING_OPTIN = 4,        /* caches only what it reads behind CACHING YES */
	TRACKING_OPTOUT = 8,       /* ... all but what it reads behind CACHING NO */
	TRACKING_NOLOOP = 16,      /* not told of keys that it has changed itself */
	TRACKING_CACHING = 32,     /* CACHING was said, for the next command or transaction */
	TRACKING_SPENT = 64,       /* ... which has come */
	TRACKING_BROKEN = 128,     /* the connection that is to be told instead is gone */
};

struct tracking {
	uint64_t redirect;       /* id of the connection that is told; 0: this one */
	uint8_t *prefixes;       /* each behind its length in four bytes; NULL: none */
	uint32_t prefixes_size, prefixes_len;
	uint16_t prefix_count;
	uint16_t mode;           /* enum tracking_mode */
};

/* Adds a prefix unless it is there. False: no block, or too many. */
bool tracking_add_prefix(struct tracking *tracking, struct blocks *blocks, struct view prefix);
/* The prefix that stands at *at, which moves to the next one; 0 is the first. False: there is none. */
bool tracking_next_prefix(const struct tracking *tracking, uint32_t *at, struct view *prefix);
/* Whether a key has one of the prefixes. */
bool tracking_has_prefix_of(const struct tracking *tracking, struct view key);
/* All zero again. */
void tracking_clear(struct tracking *tracking, struct blocks *blocks);

#endif
