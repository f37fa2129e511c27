#include "store/taken.h"

#include <stdlib.h>

static uint64_t
word_count(uint64_t positions, uint32_t level)
{
	uint64_t count = positions / 64 + 1;

	while (level-- > 0)
		count = count / 64 + 1;
	return count;
}

enum status
taken_init(struct taken *taken, uint64_t positions, struct error *error)
{
	*taken = (struct taken){ .positions = positions };
	for (uint32_t level = 0; level < TAKEN_LEVELS; level++)
		if (!(taken->levels[level] = calloc(word_count(positions, level), sizeof(uint64_t))))
			return error_set(error, STATUS_NO_MEMORY, "store: no memory for a bitmap of %llu positions",
			    (unsigned long long)positions);
	return STATUS_OK;
}

void
taken_deinit(struct taken *taken)
{
	for (uint32_t level = 0; level < TAKEN_LEVELS; level++)
		free(taken->levels[level]);
}

/* The other levels are too small to count. */
uint64_t
taken_bytes(const struct taken *taken)
{
	return (word_count(taken->positions, 0) + word_count(taken->positions, 1)) * sizeof(uint64_t);
}

void
taken_clear(struct taken *taken)
{
	for (uint64_t position = 0; (position = taken_next(taken, position)) < taken->positions;) {
		*taken_word(taken, position) = 0;
		taken_remove(taken, position);
	}
}

/* Climbs until a word has a bit at or after its place, and then follows the lowest bits down. */
uint64_t
taken_next(const struct taken *taken, uint64_t position)
{
	uint64_t at = position, bits;
	uint32_t level = 0;

	if (position >= taken->positions)
		return taken->positions;
	while ((bits = taken->levels[level][at / 64] & ~0ull << at % 64) == 0) {
		if (level + 1 < TAKEN_LEVELS) {
			at = at / 64 + 1;
			level++;
		} else if ((at = (at / 64 + 1) * 64) / 64 == word_count(taken->positions, level)) {
			return taken->positions;
		}
	}
	for (at = at / 64 * 64 + (uint64_t)__builtin_ctzll(bits); level > 0;)
		at = at * 64 + (uint64_t)__builtin_ctzll(taken->levels[--level][at]);
	return at;
}
