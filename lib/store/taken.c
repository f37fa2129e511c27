#include "store/taken.h"

#include <stdlib.h>

static uint32_t
word_count(uint32_t positions)
{
	return positions / 64 + 1;
}

static uint32_t
group_count(uint32_t positions)
{
	return word_count(positions) / 64 + 1;
}

enum status
taken_init(struct taken *taken, uint32_t positions, struct error *error)
{
	*taken = (struct taken){ .positions = positions, .words = calloc(word_count(positions), sizeof *taken->words),
		.groups = calloc(group_count(positions), sizeof *taken->groups) };
	if (!taken->words || !taken->groups)
		return error_set(error, STATUS_NO_MEMORY, "store: no memory for a bitmap of %u positions", positions);
	return STATUS_OK;
}

void
taken_deinit(struct taken *taken)
{
	free(taken->words);
	free(taken->groups);
}

uint64_t
taken_bytes(const struct taken *taken)
{
	return ((uint64_t)word_count(taken->positions) + group_count(taken->positions)) * sizeof(uint64_t);
}

void
taken_clear(struct taken *taken)
{
	for (uint32_t group = 0; group < group_count(taken->positions); group++)
		for (; taken->groups[group]; taken->groups[group] &= taken->groups[group] - 1)
			taken->words[group * 64 + (uint32_t)__builtin_ctzll(taken->groups[group])] = 0;
}

/* Returns the first set bit at or after `from` in `count` words, or UINT64_MAX. */
static uint64_t
bit_from(const uint64_t *words, uint32_t count, uint64_t from)
{
	uint64_t at = from / 64, bits = at < count ? words[at] & (~0ull << from % 64) : 0;

	while (bits == 0 && ++at < count)
		bits = words[at];
	return bits ? at * 64 + (uint64_t)__builtin_ctzll(bits) : UINT64_MAX;
}

uint32_t
taken_next(const struct taken *taken, uint32_t position)
{
	uint32_t word = position / 64;
	uint64_t bits, next;

	if (position >= taken->positions)
		return taken->positions;
	bits = taken->words[word] & (~0ull << position % 64);
	if (bits)
		return word * 64 + (uint32_t)__builtin_ctzll(bits);
	next = bit_from(taken->groups, group_count(taken->positions), word + 1ull);
	if (next == UINT64_MAX)
		return taken->positions;
	return (uint32_t)next * 64 + (uint32_t)__builtin_ctzll(taken->words[next]);
}
