/*
 * doubt.h - keys that answer no read, because a write of them could still be undone.
 *
 * Purpose: a write that was uncommitted when its slot froze stays at the leader, but the eligible replicas lack it
 *   (replication/eligible.c). If the leader dies, they go on without it. So no client may see it before one of them has
 *   returned, or none is eligible any more. Either takes a new epoch.
 * How: every epoch in which a slot is frozen begins with a takeover, which stages these keys again. The slot's worker
 *   notes them then. Other workers leave all reads of a frozen slot to it, and replicas answer none.
 * Listings: a name shows a write as well, and so does a missing one. They are refused while a slot has such a key.
 * Threads: the worker's lcore. Memory: that of a `struct seen`, until the epoch ends.
 */
#ifndef SERVE_DOUBT_H
#define SERVE_DOUBT_H

#include "base/seen.h"
#include "proto/request.h"
#include "ring/slot.h"

struct serve;

struct doubts {
	struct seen keys;      /* of the worker's current table */
	struct slot_set slots; /* that have one of them */
};

/* A takeover has staged a key again. */
void doubt_note(struct serve *serve, uint16_t slot, uint64_t digest);
/* Forgets the keys of an earlier epoch. */
void doubt_see_epoch(struct doubts *doubts, uint64_t epoch);
bool doubt_hides_listing(const struct doubts *doubts, const struct request *request);

static inline bool
doubt_has_any(const struct doubts *doubts)
{
	return __builtin_expect(doubts->keys.count > 0, 0);
}

static inline bool
doubt_hides(const struct doubts *doubts, uint64_t digest)
{
	return doubt_has_any(doubts) && seen_has(&doubts->keys, doubts->keys.epoch, digest);
}

#endif
