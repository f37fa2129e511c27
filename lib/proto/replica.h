/*
 * replica.h - what a replica's workers must know in order to answer reads.
 *
 * Purpose: a replica applies its leader's writes before they are committed, so it may hold values that are lost when
 *   the leader dies. Here the control core publishes which keys are *in doubt*, and which leaders allow reads of the
 *   default level. serve/replica_read.h is the reader, and doc/internals/REPLICATION.md has the argument.
 * How: the core gives each received message a serial number. A key's hash selects a *cell*, which holds the serial
 *   number of the last message that changed any of the cell's keys. For each leader, `oldest` is the serial number of
 *   its oldest message that is not known to be committed. A key is in doubt unless its cell is below that number.
 * Rejected: comparing the item's version with the last committed one. Items from a resync, and those that a new leader
 *   restages, have old versions. Also rejected: a cell for each slot, because a cluster may keep all keys in one slot.
 * Threads: the control core writes, workers read.
 * Order: the core lowers `oldest`, then writes the cell, and then mails the change. A worker takes a mark before its
 *   lookup, and checks afterwards that the mark is still current. So it never returns a part of a group.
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
#include "base/quick_hash.h"

enum { REPLICA_CELLS = 1 << 15 };

struct replica_leader {
	_Atomic uint64_t oldest;     /* UINT64_MAX: all of its messages are committed */
	_Atomic uint64_t granted_ns; /* until then it allows reads of the default level (replication/read_grants.c) */
	_Atomic uint64_t margin_ms;  /* an item that expires within this time may have expired at the leader */
};

struct replica_reads {
	/* By slot: 1 plus the leader's index in `leaders`. 0: this node is not in sync, or the slot is not ready. */
	_Atomic uint16_t sources[SLOT_COUNT];
	_Atomic uint64_t cells[REPLICA_CELLS];
	struct replica_leader *leaders;
};

/* What a worker has seen before its lookup. */
struct replica_mark {
	uint64_t serial;
	uint32_t cell;
	uint16_t slot, source;
};

static inline uint32_t
replica_cell(struct view key)
{
	return (uint32_t)quick_hash(key) % REPLICA_CELLS;
}

/* Takes the mark of a key. Returns the slot's leader, or NULL if this node answers no reads in the slot. */
static inline const struct replica_leader *
replica_take_mark(const struct replica_reads *reads, uint16_t slot, uint32_t cell, struct replica_mark *mark)
{
	mark->slot = slot;
	mark->cell = cell;
	mark->source = atomic_load_explicit(&reads->sources[slot], memory_order_acquire);
	mark->serial = atomic_load_explicit(&reads->cells[cell], memory_order_acquire);
	return mark->source != 0 ? &reads->leaders[mark->source - 1] : NULL;
}

/* Call before the lookup. */
static inline bool
replica_is_committed(const struct replica_leader *leader, const struct replica_mark *mark)
{
	return mark->serial < atomic_load_explicit(&leader->oldest, memory_order_acquire);
}

/* Call after the lookup, whose acquire load of the item keeps these loads behind it. */
static inline bool
replica_is_unchanged(const struct replica_reads *reads, const struct replica_mark *mark)
{
	return atomic_load_explicit(&reads->cells[mark->cell], memory_order_acquire) == mark->serial &&
	    atomic_load_explicit(&reads->sources[mark->slot], memory_order_acquire) == mark->source;
}

#endif
