/*
 * tenure.h - which slots a member cannot have owned without a break between two tables.
 *
 * Purpose: what a node holds of a slot counts only as long as it owned the slot all the time: while another node
 *   did, newer values were acknowledged there.
 * Threads: any. Memory: the caller's. Pure.
 * Invariants: a slot that both tables give to a member was the member's in between, unless a table that it has missed
 *   took it for lost. Slots that move for any other reason wait for their owner.
 */
#ifndef RING_TENURE_H
#define RING_TENURE_H

#include "ring/slot.h"
#include "ring/table.h"

/*
 * before: NULL, there was none. follows: no such table can exist (cluster_keeps_tenure()). `broken` gets the slots
 * that went and those that came.
 */
void ring_tenure(const struct ring_snapshot *before, const struct ring_snapshot *after, bool follows, uint64_t id,
    struct slot_set *broken);

#endif
