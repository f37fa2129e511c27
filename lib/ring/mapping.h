/*
 * mapping.h - whether this process spreads keys over the slots, or gives all of them slot 0.
 *
 * Purpose: a cluster with `writers: one` has all keys in slot 0. Whatever is atomic within a slot is then atomic across
 *   all keys, with the same protocols: in-sync sets, takeovers, log positions and deduplication all decide per slot.
 *   Slot 0 belongs to worker 0 for any number of workers. The other slots stay empty, and get the owners of slot 0
 *   (table.h), so that no other node matters for a flush, a listing or an alert.
 * Why a global: slot_of_key() has some 70 callers, and a single one with the wrong parameter would lose data.
 * Guards: a node skips every change whose slot is not its key's, so it would silently lack the keys of the other
 *   mapping. The mapping is therefore part of each packet between nodes (link/envelope.h), of the log's manifest
 *   (log/startup.h) and of the epoch file (slipringd/core/floor.h).
 * Clients: libslipring never changes the mapping. It names the slots of slot.h, and nodes map them when they parse.
 * Threads: set the mapping before any other thread starts, and before any key is stored or loaded.
 * Rejected: all slots under one leader, or a slot for each database. A failover could tear a step across slots.
 */
#ifndef RING_MAPPING_H
#define RING_MAPPING_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

extern uint16_t mapping_mask __attribute__((visibility("hidden"))); /* only for the functions below */

void mapping_set_one_slot(bool has_one_slot);

static inline bool
mapping_has_one_slot(void)
{
	return mapping_mask == 0;
}

/* The slot of the keys for which a client has computed `slot`. */
static inline uint16_t
mapping_slot(uint16_t slot)
{
	return slot & mapping_mask;
}

/* Only the slots below this number can have keys. */
static inline uint32_t
mapping_slot_count(void)
{
	return mapping_has_one_slot() ? 1 : SLOT_COUNT;
}

#endif
