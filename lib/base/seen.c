#include "base/seen.h"

/* Returns the index of the entry with this digest, or of the free entry where it belongs. */
static uint32_t
place_of(const struct seen *seen, uint64_t digest)
{
	uint32_t place = (uint32_t)(digest % SEEN_PLACES);

	while (seen->digests[place] != 0 && seen->digests[place] != digest)
		place = (place + 1) % SEEN_PLACES;
	return place;
}

bool
seen_has(const struct seen *seen, uint64_t epoch, uint64_t digest)
{
	return seen->epoch == epoch && seen->digests[place_of(seen, digest)] != 0;
}

void
seen_add(struct seen *seen, uint64_t epoch, uint64_t digest)
{
	uint32_t place;

	while (seen->epoch != epoch && seen->count > 0)
		seen->digests[seen->used[--seen->count]] = 0;
	seen->epoch = epoch;
	if (seen->count == SEEN_MAX)
		return;
	place = place_of(seen, digest);
	seen->digests[place] = digest;
	seen->used[seen->count++] = place;
}
