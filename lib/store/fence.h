/*
 * fence.h - "everything stored in these slots before this moment is gone", slot by slot.
 *
 * Purpose: a slot that went to another node and came back holds what was written before it went, and its other
 *   owner may have acknowledged newer values meanwhile. A fence hides it at once; the shards' sweep frees it.
 * How: a slot's fence is the version that none of its items had reached when it was raised; owners move their
 *   clocks there before they publish. `newest` is the highest of all, so that items above it, which are most, are
 *   told by one comparison; of the others the slot is computed.
 *   A slot whose items were all removed needs no fence any more (store_unfence): what another node tells of it may have lower versions.
 * Scopes: each slot has one fence for all its keys, and one for each database (base/database.h), which FLUSHDB raises.
 *   Deleting a database key by key instead would miss the keys that only replicas still hold.
 * Threads: any raises, any reads. Who raises them when slots go or come sees to it that nobody stores in those slots
 *   meanwhile: a worker that did would store below the fence, or above it, by chance. For a flush, that is as it should be.
 * Memory: 256 KiB for each scope, touched with its first fence.
 */
#ifndef STORE_FENCE_H
#define STORE_FENCE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/database.h"
#include "ring/slot.h"
#include "store/item.h"

struct fence {
	uint64_t newest;            /* atomic; 0: none was raised */
	uint64_t raised;            /* atomic: how often one was */
	uint64_t flushes, moves;    /* atomic: fences that this node raised for a flush, and for slots that moved */
	uint64_t staged;            /* atomic: store_flushes_staged() */
	uint64_t choosing, chosen;  /* atomic: threads that are choosing a flush's version; the highest one so far */
	uint64_t database_steps;    /* atomic: rises before and after each fence of a database */
	uint32_t scopes;            /* atomic: a bit for each scope that has had a fence, or a key outside database 0 */
	uint64_t newest_in[SCOPE_COUNT], raised_in[SCOPE_COUNT]; /* atomic: like `newest` and `raised` */
	uint64_t since[SCOPE_COUNT][SLOT_COUNT]; /* atomic: versions below it are gone */
	/* atomic: the same, as leaders of the slot said: what they tell below it is gone, however late it comes */
	uint64_t told[SCOPE_COUNT][SLOT_COUNT];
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

/* Changes with every fence that concerns this database. */
static inline uint64_t
fence_raised_for(const struct fence *fence, uint8_t database)
{
	return __atomic_load_n(&fence->raised_in[SCOPE_ALL], __ATOMIC_ACQUIRE) +
	    __atomic_load_n(&fence->raised_in[scope_of_database(database)], __ATOMIC_ACQUIRE);
}

static inline uint32_t
fence_scopes(const struct fence *fence)
{
	return __atomic_load_n(&fence->scopes, __ATOMIC_ACQUIRE);
}

static inline void
fence_use_scope(struct fence *fence, uint8_t scope)
{
	if (!(fence_scopes(fence) >> scope & 1))
		__atomic_fetch_or(&fence->scopes, 1u << scope, __ATOMIC_RELEASE);
}

static inline uint64_t
fence_since(const struct fence *fence, uint8_t scope, uint16_t slot)
{
	return __atomic_load_n(&fence->since[scope][slot], __ATOMIC_ACQUIRE);
}

/* The higher of a slot's two entries in `since` or `told` that concern a database. */
static inline uint64_t
fence_higher(const struct fence *fence, const uint64_t versions[][SLOT_COUNT], uint8_t database, uint16_t slot)
{
	const uint8_t scope = scope_of_database(database);
	const uint64_t all = __atomic_load_n(&versions[SCOPE_ALL][slot], __ATOMIC_ACQUIRE);
	const uint64_t own =
	    fence_scopes(fence) >> scope & 1 ? __atomic_load_n(&versions[scope][slot], __ATOMIC_ACQUIRE) : 0;

	return all > own ? all : own;
}

/* A database's versions below it are gone in this slot. */
static inline uint64_t
fence_below(const struct fence *fence, uint8_t database, uint16_t slot)
{
	return fence_higher(fence, fence->since, database, slot);
}

/* Items may outlive the flush of another database for ever, so their slots are not computed for that. */
static inline bool
fence_hides(const struct fence *fence, const struct item *item)
{
	uint8_t database;

	if (__builtin_expect(item->version >= fence_newest(fence), 1))
		return false;
	database = key_database(item_key(item));
	return (item->version < __atomic_load_n(&fence->newest_in[SCOPE_ALL], __ATOMIC_ACQUIRE) ||
	    item->version < __atomic_load_n(&fence->newest_in[scope_of_database(database)], __ATOMIC_ACQUIRE)) &&
	    item->version < fence_below(fence, database, slot_of_key(item_key(item)));
}

/* Several threads may raise a version at once: the highest stays. */
static inline void
fence_lift(uint64_t *version, uint64_t to)
{
	uint64_t at = __atomic_load_n(version, __ATOMIC_RELAXED);

	while (at < to && !__atomic_compare_exchange_n(version, &at, to, true, __ATOMIC_RELEASE, __ATOMIC_RELAXED))
		;
}

/* What these slots hold in a scope below a version is gone. They are raised in ascending order. */
static inline void
fence_raise(struct fence *fence, uint8_t scope, const struct slot_set *slots, uint64_t version)
{
	fence_use_scope(fence, scope);
	__atomic_fetch_add(&fence->database_steps, scope != SCOPE_ALL, __ATOMIC_ACQ_REL);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (slot_set_has(slots, (uint16_t)slot))
			fence_lift(&fence->since[scope][slot], version);
	fence_lift(&fence->newest_in[scope], version);
	fence_lift(&fence->newest, version);
	__atomic_fetch_add(&fence->database_steps, scope != SCOPE_ALL, __ATOMIC_RELEASE);
	__atomic_fetch_add(&fence->raised_in[scope], 1, __ATOMIC_RELEASE);
	__atomic_fetch_add(&fence->raised, 1, __ATOMIC_RELEASE);
}

/* Raises the fence for a flush of slots that this node leads. */
static inline void
fence_flush(struct fence *fence, uint8_t scope, const struct slot_set *slots, uint64_t version)
{
	fence_raise(fence, scope, slots, version);
	__atomic_fetch_add(&fence->flushes, 1, __ATOMIC_RELEASE);
}

#endif
