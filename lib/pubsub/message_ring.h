/*
 * message_ring.h - messages on their way from any thread to several readers.
 *
 * Purpose: all readers get all messages in one order. Nothing is overwritten before the slowest reader has passed it,
 *   so a writer must wait, or else declare its message lost.
 * How: a *position* counts the bytes of all records ever appended. A record that begins before the end of the ring runs
 *   on into spare bytes behind it, so readers use it in place.
 *   The ring holds the crates (crate.h) of its records until all readers have passed them.
 * Threads: writers, and readers that join or leave, take a spin lock. Reading takes none.
 * Memory: MESSAGE_RING_SIZE and one record, mapped on first use.
 * Invariants: 1. A reader's position is that of a record, or the end. 2. It is at most MESSAGE_RING_SIZE behind.
 */
#ifndef PUBSUB_MESSAGE_RING_H
#define PUBSUB_MESSAGE_RING_H

#include <stdatomic.h>

#include "base/spin.h"
#include "pubsub/message.h"
#include "pubsub/crate.h"

enum {
	MESSAGE_RING_SIZE = 8 << 20,
	/* Writers that can wait do so beyond this backlog. The rest of the ring is for those that cannot. */
	MESSAGE_BACKLOG_PAUSE = MESSAGE_RING_SIZE / 2,
	MESSAGE_BACKLOG_MAX = MESSAGE_RING_SIZE - MESSAGE_RECORD_MAX,
	MESSAGE_READER_CORE = WORKER_MAX, /* workers read under their own numbers */
	MESSAGE_READERS,
};
_Static_assert(MESSAGE_BACKLOG_PAUSE <= MESSAGE_BACKLOG_MAX, "any record fits behind an admitted backlog");

/* Which messages may have been lost before they reached a ring. */
enum message_loss { LOSS_ANY, LOSS_KEYSPACE, LOSS_KINDS };

struct message_ring {
	struct spin lock;
	uint64_t oldest;                     /* under the lock: no reader is before this position */
	struct crate *last_crate, *found;  /* likewise; the second is where a search may begin */
	struct crate *_Atomic first_crate;
	struct crate_pool crates;
	_Atomic uint32_t readers;            /* a bit for each */
	_Atomic uint32_t losses[LOSS_KINDS]; /* a reader that loads them after `end` has all that precede it */
	_Atomic uint64_t end;
	struct {
		uint8_t apart[64];           /* from the cache lines of the others */
		_Atomic uint64_t at;
	} reader[MESSAGE_READERS];
	uint8_t bytes[MESSAGE_RING_SIZE + MESSAGE_RECORD_MAX];
};

/* Returns NULL if memory is short. */
struct message_ring *message_ring_create(void);
void message_ring_destroy(struct message_ring *ring);

/* These three append nothing and return false if the slowest reader is more than `backlog_max` bytes behind. */
bool message_ring_append(struct message_ring *ring, const struct message *message, uint32_t backlog_max);
/* The crate replaces the message's payload. On success the ring is its holder, in place of the caller. */
bool message_ring_append_crate(struct message_ring *ring, const struct message *message, struct crate *crate,
    uint32_t backlog_max);
/* Likewise for well-formed `records`, and a list with a crate for each one that is not PAYLOAD_INLINE. */
bool message_ring_append_all(struct message_ring *ring, struct view records, struct crate *crates,
    uint32_t backlog_max);
/* Whether they would succeed. */
bool message_ring_has_room(struct message_ring *ring, uint32_t backlog_max);

/* Whether all readers have passed a position. */
bool message_ring_is_read(const struct message_ring *ring, uint64_t at);

/* The reader begins at the end. */
void message_ring_join(struct message_ring *ring, uint32_t reader);
void message_ring_leave(struct message_ring *ring, uint32_t reader);
/*
 * The whole records from a position on: at least one unless it is `end`, and more while they fit into `len_max`. One
 * with a crate comes alone.
 */
struct view message_ring_records(const struct message_ring *ring, uint64_t at, uint64_t end, uint32_t len_max);

/* The crate of a record that the calling reader has not passed. */
struct crate *message_ring_crate(struct message_ring *ring, uint64_t at);
/* The slow path of message_ring_release(). */
void message_ring_release_crates(struct message_ring *ring);

/* For a reader that has advanced. */
static inline void
message_ring_release(struct message_ring *ring)
{
	if (atomic_load_explicit(&ring->first_crate, memory_order_relaxed))
		message_ring_release_crates(ring);
}

static inline void
message_ring_lose(struct message_ring *ring, enum message_loss loss)
{
	atomic_fetch_add(&ring->losses[loss], 1);
}

static inline uint64_t
message_ring_end(const struct message_ring *ring)
{
	return atomic_load_explicit(&ring->end, memory_order_acquire);
}

static inline uint64_t
message_ring_position(const struct message_ring *ring, uint32_t reader)
{
	return atomic_load_explicit(&ring->reader[reader].at, memory_order_relaxed);
}

/* The reader no longer needs the records before this position. */
static inline void
message_ring_advance(struct message_ring *ring, uint32_t reader, uint64_t at)
{
	atomic_store_explicit(&ring->reader[reader].at, at, memory_order_release);
}

#endif
