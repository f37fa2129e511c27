/*
 * taken.h - a bitmap of the positions of a shard's table that hold an item.
 *
 * Purpose: a walk skips from item to item, so its cost depends on the number of items and not on the table's size.
 * How: level 0 has one bit per position, and each further level one bit per word of the level before. So skipping the
 *   largest empty table reads 2048 words.
 * Threads: one owner. Memory: allocated at init, one bit per position; untouched pages cost nothing.
 * Invariant: a bit of a further level is set when its word is not zero.
 */
#ifndef STORE_TAKEN_H
#define STORE_TAKEN_H

#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"

enum { TAKEN_LEVELS = 4 };

struct taken {
	uint64_t *levels[TAKEN_LEVELS];
	uint64_t positions;
};

enum status taken_init(struct taken *taken, uint64_t positions, struct error *error) MUST_USE;
void taken_deinit(struct taken *taken);
uint64_t taken_bytes(const struct taken *taken);

/* Clears all bits. The cost grows with the number of bits that are set. */
void taken_clear(struct taken *taken);
/* The first position from `position` on that holds an item; `positions` when there is none. */
uint64_t taken_next(const struct taken *taken, uint64_t position);

static inline uint64_t *
taken_word(const struct taken *taken, uint64_t position)
{
	return &taken->levels[0][position / 64];
}

static inline bool
taken_has(const struct taken *taken, uint64_t position)
{
	return *taken_word(taken, position) >> position % 64 & 1;
}

static inline void
taken_add(struct taken *taken, uint64_t position)
{
	for (uint32_t level = 0; level < TAKEN_LEVELS; level++, position /= 64) {
		const uint64_t before = taken->levels[level][position / 64];

		taken->levels[level][position / 64] = before | 1ull << position % 64;
		if (before != 0)
			return;
	}
}

static inline void
taken_remove(struct taken *taken, uint64_t position)
{
	for (uint32_t level = 0; level < TAKEN_LEVELS; level++, position /= 64)
		if ((taken->levels[level][position / 64] &= ~(1ull << position % 64)) != 0)
			return;
}

#endif
