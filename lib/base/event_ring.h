/*
 * news.h - names with two numbers, written by one thread and read by any others, each at its own pace.
 *
 * Purpose: a shard's owner says which keys have changed, and a worker says what a connection of another worker is to be told. Neither may wait
 *   for whoever reads.
 * How: a ring of words that the writer goes round and round, without looking at its readers. `begun` is raised before words are written over, and
 *   `head` when they are whole. A reader copies an entry, and then looks whether the writer had reached it meanwhile. If so, or if it was
 *   behind by more than the ring, it has lost something: it learns that, and goes on with what comes next.
 * Threads: one writer; any thread reads, with a place of its own.
 * Memory: a mebibyte, of which pages come with their first use.
 * Bounds: EVENT_RING_WORDS: at a million changes a second, of keys of 24 bytes, 20 ms. An idle worker sleeps for 10 ms at most.
 */
#ifndef BASE_EVENT_RING_H
#define BASE_EVENT_RING_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"
#include "base/view.h"

enum { EVENT_RING_WORDS = 1 << 17 };

struct event_ring {
	uint64_t begun, head; /* atomic: words ever; as far as they may be written over, and as far as they can be read */
	bool grouped;         /* the writer's: `head` stays where it is until the group ends */
	uint64_t words[EVENT_RING_WORDS];
};

struct event_entry {
	uint64_t about, by; /* as event_ring_put() was told */
	uint32_t len;
	uint64_t words[RESP_KEY_LEN_MAX / 8];
};

static inline struct view
event_name(const struct event_entry *entry)
{
	return view_of(entry->words, entry->len);
}

/* The writer. A name has at most RESP_KEY_LEN_MAX bytes. */
void event_ring_put(struct event_ring *ring, uint64_t about, uint64_t by, struct view name);
/* The writer. Ends the open group, if any, and may begin another. A group's entries become readable together. */
void event_ring_group(struct event_ring *ring, bool begin);

enum event_found { EVENT_NONE, EVENT_ENTRY, EVENT_LOST };

/* The next entry from *at on, which moves behind it. EVENT_LOST: entries were written over before they were read. */
enum event_found event_ring_next(const struct event_ring *ring, uint64_t *at, struct event_entry *entry);

/* Where entries begin that are not written yet. What was visible before they are written is visible to who reads them. */
static inline uint64_t
event_ring_end(const struct event_ring *ring)
{
	return __atomic_load_n(&ring->head, __ATOMIC_ACQUIRE);
}

#endif
