/*
 * emptied.h - slots that have lost what was acknowledged there, since all who had it are gone. Nobody is to blame for that, and checks leave them out.
 *
 * Threads: none. Memory: the caller's, 1.3 MiB.
 */
#ifndef TESTS_SIM_EMPTIED_H
#define TESTS_SIM_EMPTIED_H

#include "cluster/authority.h"
#include "ring/in_sync.h"
#include "ring/slot.h"

struct emptied {
	struct slot_set slots;
	uint64_t epoch;                              /* of the newest table */
	uint64_t instances[SLOT_COUNT][RING_OWNERS_MAX]; /* who had everything of each slot by it */
	uint64_t eligible[SLOT_COUNT][RING_OWNERS_MAX]; /* its eligible replicas */
	bool copied;                                 /* it has copies */
	bool held;                                   /* no slot may be emptied any more */
};

/*
 * Call it when a node publishes a new table. Returns the number of slots in which histories must begin again: those
 * that were emptied, and those that eligible replicas took over, where unacknowledged writes may have been undone.
 */
uint32_t emptied_update(struct emptied *emptied, const struct authority_table *decided, const struct ring_table *table);
/* From now on whatever is lost is a fault, also where slots have one owner. */
void emptied_hold(struct emptied *emptied);

#endif
