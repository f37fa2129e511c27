/*
 * event_ring.h - a broadcast ring buffer: one thread writes events, and other threads read them at their own pace.
 *
 * Purpose: a shard's owner publishes which keys have changed, and a worker publishes invalidations for connections of
 *   other workers. Neither may wait for a reader. An event is a name and two numbers.
 * How: the writer overwrites the ring without looking at its readers, as in a seqlock. It raises `begun` before it
 *   overwrites words, and `head` when they are complete. A reader copies an entry and then checks whether the writer
 *   has reached that entry meanwhile. If so, or if the reader was more than one ring behind, it gets EVENT_LOST and
 *   continues with the next event that is written.
 * Threads: one writer. Any thread may read, each with its own position.
 * Memory: 1 MiB, mapped on first use.
 * Bounds: EVENT_RING_WORDS. That is 20 ms of events at a million changes a second with keys of 24 bytes. An idle worker
 *   sleeps for at most 10 ms.
 */
#ifndef BASE_EVENT_RING_H
#define BASE_EVENT_RING_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"
#include "base/view.h"

enum { EVENT_RING_WORDS = 1 << 17 };

struct event_ring {
	uint64_t begun, head; /* atomic word counts: end of the words being written; end of the readable words */
	bool grouped;         /* writer only: `head` does not advance until the group ends */
	uint64_t words[EVENT_RING_WORDS];
};

struct event_entry {
	uint64_t about, by; /* as passed to event_ring_put() */
	uint32_t len;
	uint64_t words[STORED_KEY_LEN_MAX / 8];
};

static inline struct view
event_name(const struct event_entry *entry)
{
	return view_of(entry->words, entry->len);
}

/* Writer only. Appends an event. A name has at most STORED_KEY_LEN_MAX bytes. */
void event_ring_put(struct event_ring *ring, uint64_t about, uint64_t by, struct view name);
/* Writer only. Ends the open group, if any, and may begin another. A group's entries become readable together. */
void event_ring_group(struct event_ring *ring, bool begin);

enum event_found { EVENT_NONE, EVENT_ENTRY, EVENT_LOST };

/* Reads the entry at *at and advances *at. EVENT_LOST: entries were overwritten before they were read. */
enum event_found event_ring_next(const struct event_ring *ring, uint64_t *at, struct event_entry *entry);

/* The position after the last readable entry. A reader of an entry also sees everything stored before that entry. */
static inline uint64_t
event_ring_end(const struct event_ring *ring)
{
	return __atomic_load_n(&ring->head, __ATOMIC_ACQUIRE);
}

#endif
