/*
 * crate.h - the payload of a large message, which a node holds once for all its subscribers and for other nodes.
 *
 * How: a ring (message_ring.h) has only a short record for such a message. The payload stays in the long text in which
 *   it has arrived (base/long_text.h), or else in a copy.
 * Threads: any. The last holder frees a crate. Memory: malloc.
 * Bounds: a pool admits more while it is within its limit. So it may exceed that by one admission for each thread.
 */
#ifndef PUBSUB_CRATE_H
#define PUBSUB_CRATE_H

#include "base/long_text.h"
#include "base/view.h"

enum { CRATE_POOL_DEFAULT = 32 << 20 };

struct crate_pool {
	_Atomic uint64_t bytes, limit;
	_Atomic uint32_t refusals; /* rises while somebody waits for room */
};

struct crate {
	struct crate *next; /* in its ring, */
	uint64_t position;   /* and where its record is there */
	struct view payload;
	/* private */
	struct crate_pool *pool;
	struct long_text *text;
	uint32_t size;
	_Atomic uint32_t holders;
	uint8_t room[];
};

/* One who cannot wait is admitted beyond the limit, as long as that adds at most one longest message. */
bool crate_pool_admits(struct crate_pool *pool, bool can_wait);

/* These two return NULL if memory is short. The caller is the only holder. The first one's `room` is to be filled. */
struct crate *crate_create(struct crate_pool *pool, uint32_t len);
/* `text` may be NULL. If it has the payload, those bytes must not change any more. */
struct crate *crate_of(struct crate_pool *pool, struct view payload, struct long_text *text);

static inline void
crate_hold(struct crate *crate)
{
	crate->holders++;
}

/* NULL is allowed. */
void crate_let_go(struct crate *crate);
/* The same for all of a list. */
void crates_let_go(struct crate *first);

#endif
