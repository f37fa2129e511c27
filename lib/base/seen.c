#include "base/seen.h"

#include <stdlib.h>

enum { PLACES_MIN = 1024, GROWTH = 4 };

/* Returns the index of the entry with this digest, or of the free entry where it belongs. */
static uint32_t
place_of(const struct seen *seen, uint64_t digest)
{
	uint32_t place = (uint32_t)digest & (seen->places - 1);

	while (seen->digests[place] != 0 && seen->digests[place] != digest)
		place = (place + 1) & (seen->places - 1);
	return place;
}

bool
seen_has(const struct seen *seen, uint64_t epoch, uint64_t digest)
{
	return seen->epoch == epoch && seen->count > 0 && seen->digests[place_of(seen, digest)] != 0;
}

static bool
grow(struct seen *seen)
{
	struct seen larger = *seen;

	larger.places = seen->places > 0 ? GROWTH * seen->places : PLACES_MIN;
	larger.digests = larger.places > 0 ? calloc(larger.places, sizeof *larger.digests) : NULL;
	if (!larger.digests)
		return false;
	for (uint32_t i = 0; i < seen->places; i++)
		if (seen->digests[i] != 0)
			larger.digests[place_of(&larger, seen->digests[i])] = seen->digests[i];
	free(seen->digests);
	*seen = larger;
	return true;
}

void
seen_add(struct seen *seen, uint64_t epoch, uint64_t digest)
{
	if (seen->epoch != epoch)
		seen_clear(seen);
	seen->epoch = epoch;
	if (seen->count >= seen->places / 4 * 3 && !grow(seen))
		return;
	seen->digests[place_of(seen, digest)] = digest;
	seen->count++;
}

void
seen_clear(struct seen *seen)
{
	free(seen->digests);
	*seen = (struct seen){ 0 };
}
