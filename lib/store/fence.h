/*
 * fence.h - "everything stored in these slots before this moment is gone", slot by slot.
 *
 * Purpose: a slot that went to another node and came back holds what was written before it went, and its other
 *   owner may have acknowledged newer values meanwhile. A fence hides it at once; the shards' sweep frees it.
 * How: a slot's fence is the version that none of its items had reached when it was raised; owners move their
 *   clocks there before they publish. `newest` is the highest of all, so that items above it, which are most, are
 *   told by one comparison; of the others the slot is computed.
 *   A slot whose items were all removed needs no fence any more (store_unfence): what another node tells of it may have lower versions.
 * Threads: any raises, any reads. Who raises them when slots go or come sees to it that nobody stores in those slots
 *   meanwhile: a worker that did would store below the fence, or above it, by chance. For a flush, that is as it should be.
 * Memory: 256 KiB a store, touched with the first fence.
 */
#ifndef STORE_FENCE_H
#define STORE_FENCE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"
#include "ring/slot.h"
#include "store/item.h"

struct fence {
	uint64_t newest;            /* atomic; 0: none was raised */
	uint64_t raised;            /* atomic: how often one was */
	uint64_t flushes, moves;    /* atomic: fences that this node raised for a flush, and for slots that moved */
	uint64_t staged;            /* atomic: store_flushes_staged() */
	uint64_t since[SLOT_COUNT]; /* atomic: versions below it are gone */
	uint64_t told[SLOT_COUNT];  /* atomic: the same, as leaders of the slot said: what they tell below it is gone, however late it comes */
};

/* Versions below it may be hidden, depending on their slots. */
static inline uint64_t
fence_newest(const struct fence *fence)
{
	return __atomic_load_n(&fence->newest, __ATOMIC_ACQUIRE);
}

/* Changes with every fence. `newest` may not: a replica gets fences from several leaders, in any order. */
static inline uint64_t
fence_raised(const struct fence *fence)
{
	return __atomic_load_n(&fence->raised, __ATOMIC_ACQUIRE);
}

static inline uint64_t
fence_since(const struct fence *fence, uint16_t slot)
{
	return __atomic_load_n(&fence->since[slot], __ATOMIC_ACQUIRE);
}

static inline bool
fence_hides(const struct fence *fence, const struct item *item)
{
	return item->version < fence_newest(fence) &&
	    item->version < fence_since(fence, slot_of_key(item_key(item)));
}

/* Several threads may raise a version at once: the highest stays. */
static inline void
fence_lift(uint64_t *version, uint64_t to)
{
	uint64_t at = __atomic_load_n(version, __ATOMIC_RELAXED);

	while (at < to && !__atomic_compare_exchange_n(version, &at, to, true, __ATOMIC_RELEASE, __ATOMIC_RELAXED))
		;
}

/* What these slots hold below a version is gone. */
static inline void
fence_raise(struct fence *fence, const struct slot_set *slots, uint64_t version)
{
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (slot_set_has(slots, (uint16_t)slot))
			fence_lift(&fence->since[slot], version);
	fence_lift(&fence->newest, version);
	__atomic_fetch_add(&fence->raised, 1, __ATOMIC_RELEASE);
}

/* Raises the fence for a flush of slots that this node leads. */
static inline void
fence_flush(struct fence *fence, const struct slot_set *slots, uint64_t version)
{
	fence_raise(fence, slots, version);
	__atomic_fetch_add(&fence->flushes, 1, __ATOMIC_RELEASE);
}

#endif
