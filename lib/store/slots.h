/*
 * slots.h - how many keys a shard has in each database and slot; private to lib/store.
 *
 * Purpose: answers DBSIZE and CLUSTER COUNTKEYSINSLOT without a walk, lets GETKEYSINSLOT stop early, and provides the
 *   keyspace lines of INFO.
 * How: a key counts from its first store until its item leaves the table. A flush or a fence hides many items at once,
 *   so all keys of its slots are then counted as hidden. That is an estimate: a replica can receive a flush after
 *   newer writes, for example from a new leader. The shard's sweep removes the hidden items, and slots_swept() then
 *   counts those that are left as visible again.
 *   Replacing a key's value changes nothing here, unless the key gains or loses an expiry.
 * Threads: the owner, except for slots_sum().
 * Memory: reserved at init. Each database in use touches 64 KiB a shard, keys that expire another 64 KiB, and flushes
 *   and fences 256 KiB.
 * Invariants: 1. A slot's visible and hidden counts add up to its items in the table, without pages.
 */
#ifndef STORE_SLOTS_H
#define STORE_SLOTS_H

#include "base/status.h"
#include "store/fence.h"
#include "store/store.h"

enum { SLOTS_BYTES = SLOT_COUNT * sizeof(uint32_t) };

/* Both arrays are indexed by slot. */
struct slot_tally {
	uint32_t *visible, *hidden;
	uint64_t total; /* of `visible` */
};

struct database_counts {
	struct slot_tally keys;
	struct slot_tally expiring; /* those of `keys` that have an expiry */
	uint64_t *fences;           /* by slot: its fence, as last seen */
	uint64_t fenced;            /* fence_raised_for(), likewise */
	uint64_t items;             /* visible and hidden ones, and pages */
};

struct slot_counts {
	uint64_t floor;             /* items below this version were flushed */
	bool needs_sweep;           /* an item arrived after the fence that hides it; cleared when a sweep starts */
	struct database_counts in[DATABASE_COUNT];
};

enum status slots_init(struct slot_counts *slots, struct error *error) MUST_USE;
void slots_deinit(struct slot_counts *slots);

/* An item was added to the table, or removed from it. */
void slots_add(struct slot_counts *slots, struct fence *fence, const struct item *item);
void slots_remove(struct slot_counts *slots, const struct fence *fence, const struct item *item);
/* An item replaced another one, usually of the same key. */
void slots_replace(struct slot_counts *slots, struct fence *fence, const struct item *old, const struct item *item);
/* All versions below `floor` were flushed, and the table holds no newer item. */
void slots_flush(struct slot_counts *slots, uint64_t floor);
/* A sweep has removed all items that the current flush and the first `raised` fences hide. */
void slots_swept(struct slot_counts *slots, const struct fence *fence, uint64_t raised);
/* The visible keys of a database. */
const struct slot_tally *slots_count(struct slot_counts *slots, const struct fence *fence, uint8_t database);
/* Adds the keys of the wanted slots (NULL: all) to *sum. Versions below `floor` are flushed. Any thread. */
void slots_sum(const struct slot_counts *slots, const struct fence *fence, uint64_t floor, uint8_t database,
    const struct slot_set *wanted, struct store_keys *sum);

#endif
