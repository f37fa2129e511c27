/*
 * lineage.h - the processes whose write outcomes a node remembers, by the boot ids that clients know.
 *
 * Purpose: a repeated write may name the only process that may run it (proto/native/native.h), because that process may
 *   have run it before and would detect the duplicate. With replication, a later leader of the slot has the outcomes of
 *   earlier leaders, so it may run the write as well. The lineage lists these leaders for each slot.
 *   A client does not know who leads, and may name any node that it takes for the owner. So the lineage also lists the
 *   replicas in sync, which have the same outcomes, and each process that has started while this node had the outcomes.
 *   A write that names such a process is younger still, and so this node knows whether it was executed.
 * Threads: any; it is written before it is published. Memory: the caller's.
 * Bounds: LINEAGE_MAX boot ids. Forgetting one is safe: the node then acts as if it did not have its outcomes.
 */
#ifndef RING_LINEAGE_H
#define RING_LINEAGE_H

#include "ring/slot.h"

enum { LINEAGE_MAX = 8 };

struct lineage {
	uint16_t boots[LINEAGE_MAX]; /* 0: none */
	struct slot_set slots[LINEAGE_MAX];
};

static inline bool
lineage_has(const struct lineage *lineage, uint16_t boot, uint16_t slot)
{
	for (uint32_t i = 0; i < LINEAGE_MAX; i++)
		if (lineage->boots[i] == boot && slot_set_has(&lineage->slots[i], slot))
			return true;
	return false;
}

#endif
