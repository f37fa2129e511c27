/*
 * emptied.h - tracks the slots that lost acknowledged writes because all owners that had them are gone.
 *
 * Purpose: such a loss is not a bug, so the checks skip these slots.
 * Threads: none. Memory: the caller's, 1.3 MiB.
 */
#ifndef TESTS_SIM_CHECKERS_EMPTIED_H
#define TESTS_SIM_CHECKERS_EMPTIED_H

#include "cluster/authority.h"
#include "ring/in_sync.h"
#include "ring/slot.h"

struct emptied {
	struct slot_set slots;
	uint64_t epoch;                                  /* of the newest table */
	uint64_t instances[SLOT_COUNT][RING_OWNERS_MAX]; /* the owners with all data of each slot, in that table */
	uint64_t eligible[SLOT_COUNT][RING_OWNERS_MAX];  /* the eligible replicas of each slot */
	bool copied;                                     /* that table has replication on */
	bool held;                                       /* no further slot may be emptied */
};

/* Call when a node publishes a new table. Returns the number of slots that were emptied. */
uint32_t emptied_update(struct emptied *emptied, const struct authority_table *decided, const struct ring_table *table);
/* From now on any data loss fails the run, even in slots with a single owner. */
void emptied_hold(struct emptied *emptied);

#endif
