/*
 * slots.h - what the log of a cluster node knows of each slot besides its items: grade, position and fence.
 *
 * Purpose: the loader reads the states back, and the recorder keeps them current. Those that have changed are written
 *   at the end of each group of blocks, so they are kept or lost together with the changes that they describe.
 * Fences (store/fence.h) cross shards, so they are not logged as changes of one. They are compared with the store's
 *   instead. A fence is raised before any write that has seen it, so it is never logged later than that write.
 * Former states: a resync makes a slot unusable, but the log still has what the slot was before. That counts until the
 *   resync is complete, or a checkpoint drops it. Meanwhile the unusable slot keeps the position of its former state.
 * Threads: the disk's user. Memory: by value, 800 KiB, and 128 KiB for each scope with a fence. Pure.
 */
#ifndef LOG_SLOTS_H
#define LOG_SLOTS_H

#include "log/format.h"
#include "proto/slot_state.h"
#include "store/store.h"

struct log_slots {
	struct slot_state states[SLOT_COUNT];
	uint64_t flushed[SLOT_COUNT]; /* the highest version of a flush or deadline that the slot has had */
	uint64_t former_ends[SLOT_COUNT]; /* the blocks before this one have the slot's former state; 0: it has none */
	uint32_t former_count;
	bool has_evicted;             /* the log says that keys may be missing in it */
	uint64_t group_begin;         /* loading: the first block of the group that is being read, or 0 */
	uint64_t fences_seen;         /* store_fence_stamp() of the last comparison, plus 1; 0: one is due */
	uint16_t changed[SLOT_COUNT]; /* slots whose state is not logged yet, in the order of their first change */
	uint32_t changed_count;
	struct slot_set is_changed;
	uint32_t fenced_scopes;       /* bits of the scopes that `fences` has */
	uint64_t fences[SCOPE_COUNT][SLOT_COUNT]; /* as the log has them */
};

/* Takes the states that a block has. */
void log_slots_load(struct log_slots *slots, const struct log_block *block);
/* After the last block. `has_tail`: the log is known to have all that its writer had acknowledged. */
void log_slots_end_load(struct log_slots *slots, const struct log_manifest *manifest, bool has_tail);

void log_slots_set(struct log_slots *slots, uint16_t slot, struct slot_state state);
/* A write at this position has been logged. */
void log_slots_advance(struct log_slots *slots, uint16_t slot, struct slot_position position);
/* The slot has changed in a way that its position does not show. */
void log_slots_make_inexact(struct log_slots *slots, uint16_t slot);
/* A flush or a deadline of this version has been logged. */
void log_slots_flush(struct log_slots *slots, uint16_t slot, uint64_t version);
/* The slot has all writes up to this exact position, and all flushes below that version. */
void log_slots_align(struct log_slots *slots, uint16_t slot, struct slot_position baseline, uint64_t flushed_below);
/* Makes the slot unusable, and keeps its former state, which ends before `block`. */
void log_slots_begin_resync(struct log_slots *slots, uint16_t slot, uint64_t block);
/* The log is about to lose its beginning. */
void log_slots_drop_formers(struct log_slots *slots);
/* A LOG_CLEAR record has removed the slot's fences. */
void log_slots_unfence(struct log_slots *slots, uint16_t slot);
/* A checkpoint begins, which needs all states and fences again. */
void log_slots_begin_again(struct log_slots *slots);

/* Writes the record of the changed states, if there are any. It takes at most CHANGE_LEN_MAX bytes. */
void log_slots_compose(struct log_slots *slots, struct writer *out);
/* Writes the record of one fence that the log lacks. Returns false if there is none. */
bool log_slots_compose_fence(struct log_slots *slots, const struct store *store, struct writer *out);
/*
 * Says that the store has evicted keys, if it has and the log lacks that. Otherwise owners that wake together would
 * take a key that only one of them has for a fault.
 */
void log_slots_compose_evicted(struct log_slots *slots, struct store *store, struct writer *out);

#endif
