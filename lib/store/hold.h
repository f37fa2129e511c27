/*
 * hold.h - keeps what a long step has read unchanged, while its write set is paused and the owner runs other work.
 *
 * Purpose: such a step refers to items across quiescent states, and takes effect only at its commit.
 * Scope: one slot, or all. The caller keeps clients' writes out of it. No key of the scope is reclaimed that was alive
 *   when the step began. The keys that the step has used, and their pages, are neither evicted nor moved.
 *   They are noted by one bit for each digest, so a few others are spared too.
 * Breaking: a flush cannot wait, and neither can another leader's changes. They *break* the hold, and the step must
 *   then be aborted. Until it is, the shard frees nothing that it has retired since.
 * Threads: the shard's owner. Memory: the caller's.
 */
#ifndef STORE_HOLD_H
#define STORE_HOLD_H

#include "store/store.h"

enum { HOLD_BITS = 4 * STORE_STEP_KEYS }; /* so that the largest step leaves most other keys to eviction */

struct hold {
	struct shard *shard;
	struct write_set *set; /* the paused one, or NULL */
	uint64_t wall_ms;      /* of the step */
	uint32_t mutation;     /* enum mutation */
	uint16_t slot;         /* SLOT_COUNT: all */
	bool has_listed;       /* the step has walked the table, so all keys stay, and at their positions */
	bool is_broken;
	uint64_t keys[HOLD_BITS / 64];
};

void hold_begin(struct hold *hold, struct shard *shard, const struct now *now, uint16_t slot);
/* While the hold is not paused, and its write set is closed. */
void hold_end(struct hold *hold) ON_WORKER;

/* The step is about to use a key. */
void hold_key(struct hold *hold, struct view key, uint64_t digest) ON_WORKER;

/* Takes the open write set, if there is one, from the shard, and gives it back. */
void hold_pause(struct hold *hold) ON_WORKER;
void hold_resume(struct hold *hold) ON_WORKER;
/* While it is paused. Also notices a flush. */
bool hold_is_broken(struct hold *hold);

/* For lib/store, with shard->hold. */

/* Whether an item must stay at its address. */
bool hold_pins(const struct hold *hold, const struct item *item);
/* Whether the step can see an item, and whether it may have used it. */
bool hold_sees(const struct hold *hold, const struct item *item);
bool hold_needs(const struct hold *hold, const struct item *item);
/* An item leaves the table; another node changes a key. */
void hold_note_removal(struct hold *hold, const struct item *item) __attribute__((cold));
void hold_note_change(struct hold *hold, struct view key) __attribute__((cold));

#endif
