/*
 * emptied.h - slots that have lost what was acknowledged there, since all who had it are gone. Nobody is to blame for that, and checks leave them out.
 *
 * Threads: none. Memory: the caller's, 700 KiB.
 */
#ifndef TESTS_SIM_EMPTIED_H
#define TESTS_SIM_EMPTIED_H

#include "cluster/authority.h"
#include "ring/marks.h"
#include "ring/slot.h"

struct emptied {
	struct slot_set slots;
	uint64_t epoch;                              /* of the newest table */
	uint64_t lives[SLOT_COUNT][RING_OWNERS_MAX]; /* who had everything of each slot by it */
	bool copied;                                 /* it has copies */
	bool held;                                   /* no slot may be emptied any more */
};

/* The first node that has a new table. Returns how many slots nobody has any more who had them. */
uint32_t emptied_note(struct emptied *emptied, const struct authority_table *decided, const struct ring_table *table);
/* From now on whatever is lost is a fault, also where slots have one owner. */
void emptied_hold(struct emptied *emptied);

#endif
