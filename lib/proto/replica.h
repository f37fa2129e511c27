/*
 * replica.h - which keys a replica may answer for reads of level one.
 *
 * Purpose: a replica applies its leader's writes before they are committed, so it may hold values that are lost when the leader dies. The control core
 *   tells workers here which slots hold nothing of that kind.
 * How: all changes of a slot come in one stream, that of the leader's worker, and they are numbered. `last` has the stream and the number of the last
 *   change in each slot, and `committed` says how far each stream is committed. A slot is also left out (`ready`) while this node is not in sync there, or
 *   while a new leader still makes all replicas equal.
 *   Rejected: to compare the item's version with the last committed one. Items that come by a refill, or that a new leader sends once more, have old versions.
 * Threads: the control core writes, workers read.
 * Order: a worker reads the item first and asks then. The core notes a change before it mails it, so whoever sees the item finds the note, too.
 * Tables: a worker that is slow may ask when another table is in force already. Its answer does not leave then (serve/commit_wait.h).
 * Memory: the owner's (replication/replication.h).
 */
#ifndef PROTO_REPLICA_H
#define PROTO_REPLICA_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

enum { REPLICA_NUMBER_BITS = 48 }; /* of a change; the stream stands above */

struct replica_reads {
	_Atomic uint64_t ready[SLOT_COUNT / 64];
	_Atomic uint64_t last[SLOT_COUNT]; /* 0: no change came since another node led the slot */
	_Atomic uint64_t *committed;       /* by stream */
};

static inline uint64_t
replica_position(uint32_t stream, uint64_t number)
{
	return (uint64_t)stream << REPLICA_NUMBER_BITS | (number & ((1ull << REPLICA_NUMBER_BITS) - 1));
}

/*
 * The core: a change in a slot is about to be applied. When a stream begins anew, changes are applied a second time. The number does not fall
 * then, as a worker may still see the later value.
 */
static inline void
replica_note(struct replica_reads *reads, uint16_t slot, uint64_t mark)
{
	uint64_t last = atomic_load_explicit(&reads->last[slot], memory_order_relaxed);

	if ((last ^ mark) >> REPLICA_NUMBER_BITS != 0 || last < mark)
		atomic_store_explicit(&reads->last[slot], mark, memory_order_release);
}

/* A worker, after it has read an item of the slot: whether this value is committed. */
static inline bool
replica_may_read(const struct replica_reads *reads, uint16_t slot)
{
	uint64_t last = atomic_load_explicit(&reads->last[slot], memory_order_acquire);
	uint64_t committed = atomic_load_explicit(&reads->committed[last >> REPLICA_NUMBER_BITS], memory_order_acquire);

	return (last & ((1ull << REPLICA_NUMBER_BITS) - 1)) <= committed &&
	    (atomic_load_explicit(&reads->ready[slot / 64], memory_order_acquire) >> slot % 64 & 1);
}

#endif
