/*
 * tracking.h - a connection's CLIENT TRACKING options.
 *
 * Purpose: the protocol knows what the client has requested, and the worker knows which keys change
 *   (serve/notify/track.h). Both use this struct.
 * Threads: the connection's worker. Memory: the caller's, and one block for the prefixes.
 * Invariants: 1. Prefixes are sorted, and only the empty one overlaps others. 2. Without TRACKING_BCAST there are none.
 * Bounds: TRACKING_PREFIXES_LEN_MAX.
 */
#ifndef PROTO_TRACKING_H
#define PROTO_TRACKING_H

#include "base/blocks.h"
#include "base/view.h"

enum { TRACKING_PREFIXES_LEN_MAX = 1 << 20, TRACKING_PREFIXES_MAX = 1 << 16, TRACKING_NO_PREFIX = UINT32_MAX };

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
	uint8_t *prefixes;       /* NULL: none */
	uint32_t prefixes_len, prefix_count;
	uint16_t mode;           /* enum tracking_mode */
};

struct view tracking_prefix(const struct tracking *tracking, uint32_t index);
/* How many prefixes are not above a text. */
uint32_t tracking_count_up_to(const struct tracking *tracking, struct view text);
/* The index of a key's longest prefix, or TRACKING_NO_PREFIX. */
uint32_t tracking_find_prefix(const struct tracking *tracking, struct view key);

static inline bool
tracking_has_empty_prefix(const struct tracking *tracking)
{
	return tracking->prefix_count > 0 && tracking_prefix(tracking, 0).len == 0;
}

/* The length of the block, if these were added. */
uint64_t tracking_len_with(const struct tracking *tracking, const struct view *prefixes, uint32_t count);
/* They are sorted, keep the invariants, and are at least one. Returns false if memory is short. */
bool tracking_add_prefixes(struct tracking *tracking, struct blocks *blocks, const struct view *prefixes,
    uint32_t count);
/* Frees the prefixes and zeroes the struct. */
void tracking_clear(struct tracking *tracking, struct blocks *blocks);

#endif
