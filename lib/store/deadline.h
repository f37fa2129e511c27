/*
 * deadline.h - the time of each slot's delayed flush, while slots have replicas.
 *
 * Purpose: a delayed flush must happen whichever node leads a slot by then. So its deadline is state of the slot, as
 *   items are: the leader replicates it (CHANGE_FLUSH_LATER), a resync includes it, and every owner keeps it.
 * How: a deadline has a version, taken from the same clock as items and fences. The highest version wins, and a fence
 *   of database 0 above it cancels it. So the last flush counts, in whatever order a leader's streams arrive.
 *   When the time has come, each owner notes the first version that no item has reached, and the slot is overdue. Its
 *   leader flushes below that version before it executes another request. That is an ordinary replicated flush, and its
 *   fence cancels the deadline everywhere. If the leader dies first, the next one finds the slot overdue.
 * Every node gets the command, so it also keeps the time as the node's
 *   deadline. That applies to the slots that the node leads at that time and that have no deadline of their own.
 * Threads: any worker. A burst only reads two atomic words, which show that nothing is to be done.
 *   The rest is under a spin lock, so that no worker passes a deadline while another one is still flushing.
 * Memory: 384 KiB a store, touched with the first deadline.
 * Bounds: the lock is held for a few passes over all slots, and only because of a flush or a resync.
 */
#ifndef STORE_DEADLINE_H
#define STORE_DEADLINE_H

#include "store/store.h"

/* Slots that have the same deadline. */
struct deadline {
	struct slot_set slots;
	uint64_t due_ms; /* by this node's wall clock; 0: none, which cancels deadlines of lower versions */
	uint64_t version;
};

/*
 * Leader; `shard` is the caller's, and stages. Replaces the deadlines of these slots, which is a write of the shard,
 * and the node's deadline. False: there is no room for the write, and nothing has changed.
 */
bool deadline_set(struct store *store, uint32_t shard, const struct slot_set *slots,
    uint64_t due_ms) MUST_USE ON_WORKER;
/* Replaces only the node's deadline; 0: none. */
void deadline_set_for_node(struct store *store, uint64_t due_ms);
/* Replica. Applies a leader's deadline for the slots of the caller's shard. */
void deadline_apply(struct store *store, uint32_t shard, const struct deadline *deadline) ON_WORKER;
/*
 * New leader. Replicates the deadlines that it has for these slots, or that there are none, with versions above
 * `version`. False: there was no room for all of these writes; call again.
 */
bool deadline_replicate(struct store *store, uint32_t shard, const struct slot_set *slots,
    uint64_t version) MUST_USE ON_WORKER;
/* For a resync. Moves some of *slots that have the same deadline to *deadline. False: none of them has a deadline. */
bool deadline_next(struct store *store, struct slot_set *slots, struct deadline *deadline);
/* The slots' items were all removed, before a resync or for good. */
void deadline_clear(struct store *store, uint32_t shard, const struct slot_set *slots);

/* What a replica must know of delayed flushes before it answers a read. */
struct deadline_horizon {
	uint64_t next_ms;       /* no deadline that is still to come is earlier; 0: there is none */
	uint64_t overdue_below; /* items below this version may be in a slot whose deadline has passed */
};

struct deadline_horizon deadline_horizon(const struct store *store);

/* Whether deadline_expire() has something to do. */
bool deadline_is_due(const struct store *store, const struct now *now);
/* Marks each slot whose deadline has passed as overdue. `led`: the slots to which the node's deadline applies. */
void deadline_expire(struct store *store, const struct now *now, const struct slot_set *led);
/* How often slots have become overdue. Call it after deadline_is_due(). */
uint64_t deadline_expirations(const struct store *store);
/* Leader. Flushes those of these slots that are overdue. False: there was no room for the writes; call again. */
bool deadline_flush_overdue(struct store *store, uint32_t shard, uint8_t scope,
    const struct slot_set *slots) MUST_USE ON_WORKER;

/*
 * Replication ends, and this node alone has the slots in `own`. Hides what is overdue there, forgets all deadlines, and
 * returns the one that is still to come, for store_flush(); 0: there is none.
 */
uint64_t deadline_take(struct store *store, uint8_t scope, const struct slot_set *own);

/* For store.c. Returns NULL if memory is short. Release it with free(). */
struct deadlines *deadlines_create(void);

#endif
