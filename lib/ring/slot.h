/*
 * slot.h - the slot of a key, as Redis Cluster computes it.
 *
 * Purpose: slot = CRC-16/XMODEM of the hashed part of the key, mod 16384. The hashed
 *   part is what stands between the first '{' and the first '}' after it, when
 *   that is not empty; otherwise the whole key. Cluster-aware clients agree.
 *   The prefix of a database (base/database.h) is left out. With `writers: one`, all keys of a cluster have slot 0
 *   instead (mapping.h).
 * How: eight bytes a step by eight tables of 256 entries (4 KiB, read-only).
 * Threads: any. Memory: borrowed. Pure.
 * Source: Redis Cluster specification, "Hash tags"; CRC-16/XMODEM: polynomial
 *   0x1021, initial 0, no reflection, no final xor.
 */
#ifndef RING_SLOT_H
#define RING_SLOT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"
#include "base/view.h"
#include "ring/mapping.h"

/* CRC-16/XMODEM of len bytes. */
uint16_t slot_crc16(const void *data, uint32_t len);

/* The part of a key that is hashed: its tag, or all of it. Dies with the key. */
struct view slot_hashed_part(struct view key);

/* 0..SLOT_COUNT-1. */
uint16_t slot_of_key(struct view key);

/* Two bytes, as a little-endian number, whose slot is this one. */
uint16_t slot_tag(uint16_t slot);

static inline uint16_t
slot_of_tag(uint16_t tag)
{
	return slot_crc16((const uint8_t[]){ (uint8_t)tag, (uint8_t)(tag >> 8) }, 2) & (mapping_slot_count() - 1);
}

/* Which of a node's workers owns a slot. Clients and nodes count alike: worker i listens on the first native port + i. */
static inline uint32_t
slot_worker(uint32_t slot, uint32_t worker_count)
{
	return slot % worker_count;
}

/* Some of all slots. */
struct slot_set {
	uint64_t bits[SLOT_COUNT / 64];
};

static inline bool
slot_set_has(const struct slot_set *set, uint16_t slot)
{
	return set->bits[slot / 64] >> slot % 64 & 1;
}

static inline uint32_t
slot_set_count(const struct slot_set *set)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < SLOT_COUNT / 64; i++)
		count += (uint32_t)__builtin_popcountll(set->bits[i]);
	return count;
}

static inline void
slot_set_add(struct slot_set *set, uint16_t slot)
{
	set->bits[slot / 64] |= 1ull << slot % 64;
}

static inline void
slot_set_remove(struct slot_set *set, uint16_t slot)
{
	set->bits[slot / 64] &= ~(1ull << slot % 64);
}

static inline void
slot_set_put(struct slot_set *set, uint16_t slot, bool member)
{
	if (member)
		slot_set_add(set, slot);
	else
		slot_set_remove(set, slot);
}

static inline bool
slot_set_any(const struct slot_set *set)
{
	for (uint32_t i = 0; i < SLOT_COUNT / 64; i++)
		if (set->bits[i])
			return true;
	return false;
}

/* Whether all slots of `some` are in `set`. */
static inline bool
slot_set_covers(const struct slot_set *set, const struct slot_set *some)
{
	for (uint32_t i = 0; i < SLOT_COUNT / 64; i++)
		if (some->bits[i] & ~set->bits[i])
			return false;
	return true;
}

static inline void
slot_set_add_all(struct slot_set *set, const struct slot_set *others)
{
	for (uint32_t i = 0; i < SLOT_COUNT / 64; i++)
		set->bits[i] |= others->bits[i];
}

static inline void
slot_set_remove_all(struct slot_set *set, const struct slot_set *others)
{
	for (uint32_t i = 0; i < SLOT_COUNT / 64; i++)
		set->bits[i] &= ~others->bits[i];
}

static inline void
slot_set_keep_all(struct slot_set *set, const struct slot_set *others)
{
	for (uint32_t i = 0; i < SLOT_COUNT / 64; i++)
		set->bits[i] &= others->bits[i];
}

#endif
