/*
 * loan.h - lets a shard stage and retire more writes than usual, for a large group; private to lib/store.
 *
 * Purpose: the other writes keep their own room meanwhile. The loan falls as the group is committed, and as the items
 *   that it has replaced are freed.
 * Threads: the shard's owner. Memory: about 130 bytes for each staged write, outside the budget.
 * Bounds: LOAN_GROUPS groups of store_config.step_keys_max writes. A new leader may restage those of several others.
 */
#ifndef STORE_LOAN_H
#define STORE_LOAN_H

#include "store/shard.h"

enum { LOAN_GROUPS = 3 };

/* Returns false if the loan would be too high, or memory is short. */
bool loan_take(struct shard *shard, uint32_t writes) MUST_USE;
/* Call it between requests, while retired.loan is not 0. */
void loan_repay(struct shard *shard);

#endif
