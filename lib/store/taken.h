/*
 * taken.h - a bitmap of the positions of a shard's table that hold an item.
 *
 * Purpose: a walk skips from item to item, so its cost depends on the number of items and not on the table's size.
 * How: two levels. `words` has one bit per position, and `groups` one bit per word. So an empty range of 4096 positions
 *   is one word of `groups`, and skipping the largest empty table reads 1024 words.
 * Threads: one owner. Memory: allocated at init, one bit per position; untouched pages cost nothing.
 * Invariant: a bit in `groups` is set when its word in `words` is not zero.
 */
#ifndef STORE_TAKEN_H
#define STORE_TAKEN_H

#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"

struct taken {
	uint64_t *words, *groups;
	uint32_t positions;
};

enum status taken_init(struct taken *taken, uint32_t positions, struct error *error) MUST_USE;
void taken_deinit(struct taken *taken);
uint64_t taken_bytes(const struct taken *taken);

/* Clears all bits. The cost grows with the number of bits that are set. */
void taken_clear(struct taken *taken);
/* The first position from `position` on that holds an item; `positions` when there is none. */
uint32_t taken_next(const struct taken *taken, uint32_t position);

static inline bool
taken_has(const struct taken *taken, uint32_t position)
{
	return taken->words[position / 64] >> position % 64 & 1;
}

static inline void
taken_add(struct taken *taken, uint32_t position)
{
	uint32_t word = position / 64;

	if (taken->words[word] == 0)
		taken->groups[word / 64] |= 1ull << word % 64;
	taken->words[word] |= 1ull << position % 64;
}

static inline void
taken_remove(struct taken *taken, uint32_t position)
{
	uint32_t word = position / 64;

	taken->words[word] &= ~(1ull << position % 64);
	if (taken->words[word] == 0)
		taken->groups[word / 64] &= ~(1ull << word % 64);
}

#endif
