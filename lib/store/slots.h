/*
 * slots.h - how many keys a shard has in each slot; private to lib/store.
 *
 * Purpose: CLUSTER COUNTKEYSINSLOT without a walk, an end for GETKEYSINSLOT, and the keyspace line of INFO.
 * How: a key counts from its first store until its item leaves the table. A flush or a fence hides many items at once, so
 *   their slots begin again at 0, and what is hidden is not taken off a second time when it leaves.
 *   Replacing a key's value changes nothing here, unless the key gains or loses an expiry.
 * Threads: the owner, except for slots_sum().
 * Memory: taken at init, 64 KiB a shard. Another 64 KiB are touched by keys that expire, and 128 KiB by fences.
 */
#ifndef STORE_SLOTS_H
#define STORE_SLOTS_H

#include "base/status.h"
#include "store/fence.h"
#include "store/store.h"

enum { SLOTS_BYTES = SLOT_COUNT * sizeof(uint32_t) };

struct slot_counts {
	uint32_t *counts; /* by slot */
	uint32_t *expiring; /* by slot: those of `counts` that have an expiry */
	uint64_t *fences; /* by slot: its fence, as last seen */
	uint64_t fenced;  /* how many fences have been seen */
	uint64_t floor;   /* items below this version were flushed */
};

enum status slots_init(struct slot_counts *slots, struct error *error) MUST_USE;
void slots_deinit(struct slot_counts *slots);

/* An item came into the table; one left it. */
void slots_add(struct slot_counts *slots, const struct fence *fence, const struct item *item);
void slots_remove(struct slot_counts *slots, const struct fence *fence, const struct item *item);
/* An item took the place of another one, mostly of the same key. */
void slots_replace(struct slot_counts *slots, const struct fence *fence, const struct item *old, const struct item *item);
/* Everything below a version was flushed, and nothing is in the table that is not. */
void slots_flush(struct slot_counts *slots, uint64_t floor);
uint32_t slots_count(struct slot_counts *slots, const struct fence *fence, uint16_t slot);
/* Adds the keys of the wanted slots (NULL: all) to *sum. Versions below `floor` are flushed. Any thread. */
void slots_sum(const struct slot_counts *slots, const struct fence *fence, uint64_t floor,
    const struct slot_set *wanted, struct store_keys *sum);

#endif
