#include "cluster/claims.h"

#include <string.h>

/* Returns the index of the first entry that is not below `key`. */
static uint32_t
lower_bound(const struct claims *claims, uint32_t key)
{
	uint32_t low = 0, high = claims->count;

	while (low < high) {
		uint32_t middle = (low + high) / 2;

		if (claims->list[middle] < key)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

uint32_t
claims_of(const struct claims *claims, uint16_t leader, const uint32_t **first)
{
	uint32_t from = lower_bound(claims, (uint32_t)leader << 16), to = lower_bound(claims, (leader + 1u) << 16);

	*first = claims->list + from;
	return to - from;
}

static bool
is_same(const uint32_t *now, const uint16_t *list, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if ((uint16_t)now[i] != list[i])
			return false;
	return true;
}

bool
claims_set(struct claims *claims, uint16_t leader, const uint16_t *list, uint32_t count)
{
	const uint32_t *now;
	uint32_t before = claims_of(claims, leader, &now), from = (uint32_t)(now - claims->list);
	uint32_t room = CLAIMS_MAX - (claims->count - before);

	if (count > room)
		count = room;
	if (count == before && is_same(now, list, count))
		return false;
	memmove(claims->list + from + count, now + before, (claims->count - from - before) * sizeof *now);
	for (uint32_t i = 0; i < count; i++)
		claims->list[from + i] = (uint32_t)leader << 16 | list[i];
	claims->count += count - before;
	return true;
}

enum claim
claims_find(const struct claims *claims, uint16_t leader, uint16_t replica)
{
	uint32_t key = (uint32_t)leader << 16 | (uint32_t)replica << 4, place;

	if (claims->count == 0)
		return CLAIM_NONE;
	place = lower_bound(claims, key);
	return place < claims->count && claims->list[place] >> 4 == key >> 4 ? (enum claim)(claims->list[place] & 15) :
	    CLAIM_NONE;
}
