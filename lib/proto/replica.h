/*
 * replica.h - which keys a replica may answer for reads of level one.
 *
 * Purpose: a replica applies its leader's writes before they are committed, so it may hold values that are lost when
 *   the leader dies. Here the control core publishes to the workers which slots hold no such value.
 * How: all changes of a slot arrive in one stream, that of the leader's worker, and they are numbered. `last` has the
 *   *position* (stream and number) of the last change in each slot, and `committed` has each stream's commit point. A
 *   slot is also excluded (`ready`) while this node lacks some of its data, or while its leader's takeover runs.
 * Rejected: comparing the item's version with the last committed one. Items from a resync, and those that a new leader
 *   restages, have old versions.
 * Threads: the control core writes, workers read.
 * Order: a worker reads the item first and checks afterwards. The core stores a change's position before it mails the
 *   change, so a worker that sees the item also sees the position.
 * Tables: a slow worker may check when a newer table is current already. Its answer is held back then
 *   (serve/commit_wait.h).
 * Memory: part of struct replication (replication/replication.h).
 */
#ifndef PROTO_REPLICA_H
#define PROTO_REPLICA_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

enum { REPLICA_NUMBER_BITS = 48 }; /* a position has the change's number in these low bits, and the stream above */

struct replica_reads {
	_Atomic uint64_t ready[SLOT_COUNT / 64];
	_Atomic uint64_t last[SLOT_COUNT]; /* 0: no change has arrived from the slot's current leader */
	_Atomic uint64_t *committed;       /* by stream */
};

static inline uint64_t
replica_position(uint32_t stream, uint64_t number)
{
	return (uint64_t)stream << REPLICA_NUMBER_BITS | (number & ((1ull << REPLICA_NUMBER_BITS) - 1));
}

/*
 * The core calls this before a change in a slot is applied. A restarted stream repeats changes. The position does not
 * go back then, because a worker may still see the later value.
 */
static inline void
replica_note(struct replica_reads *reads, uint16_t slot, uint64_t position)
{
	uint64_t last = atomic_load_explicit(&reads->last[slot], memory_order_relaxed);

	if ((last ^ position) >> REPLICA_NUMBER_BITS != 0 || last < position)
		atomic_store_explicit(&reads->last[slot], position, memory_order_release);
}

/* A worker calls this after it has read an item of the slot. Returns whether that value is committed. */
static inline bool
replica_may_read(const struct replica_reads *reads, uint16_t slot)
{
	uint64_t last = atomic_load_explicit(&reads->last[slot], memory_order_acquire);
	uint64_t committed = atomic_load_explicit(&reads->committed[last >> REPLICA_NUMBER_BITS], memory_order_acquire);

	return (last & ((1ull << REPLICA_NUMBER_BITS) - 1)) <= committed &&
	    (atomic_load_explicit(&reads->ready[slot / 64], memory_order_acquire) >> slot % 64 & 1);
}

#endif
