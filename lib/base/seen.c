#include "base/seen.h"

#include <stdlib.h>

enum { PLACES_MIN = 64 };

static uint32_t
part_of(uint64_t digest)
{
	return (uint32_t)(digest >> 32) % SEEN_PARTS;
}

/* Returns the index of the entry with this digest, or of the free entry where it belongs. */
static uint32_t
place_of(const struct seen_part *part, uint64_t digest)
{
	uint32_t place = (uint32_t)digest & (part->places - 1);

	while (part->digests[place] != 0 && part->digests[place] != digest)
		place = (place + 1) & (part->places - 1);
	return place;
}

bool
seen_has(const struct seen *seen, uint64_t epoch, uint64_t digest)
{
	const struct seen_part *part = &seen->parts[part_of(digest)];

	return seen->epoch == epoch && part->count > 0 && part->digests[place_of(part, digest)] != 0;
}

static bool
grow(struct seen_part *part)
{
	struct seen_part larger = *part;

	larger.places = part->places > 0 ? 2 * part->places : PLACES_MIN;
	larger.digests = larger.places > 0 ? calloc(larger.places, sizeof *larger.digests) : NULL;
	if (!larger.digests)
		return false;
	for (uint32_t i = 0; i < part->places; i++)
		if (part->digests[i] != 0)
			larger.digests[place_of(&larger, part->digests[i])] = part->digests[i];
	free(part->digests);
	*part = larger;
	return true;
}

void
seen_add(struct seen *seen, uint64_t epoch, uint64_t digest)
{
	struct seen_part *part = &seen->parts[part_of(digest)];

	if (seen->epoch != epoch)
		seen_clear(seen);
	seen->epoch = epoch;
	if (part->count >= part->places / 4 * 3 && !grow(part))
		return;
	part->digests[place_of(part, digest)] = digest;
	part->count++;
	seen->count++;
}

void
seen_clear(struct seen *seen)
{
	for (uint32_t i = 0; i < SEEN_PARTS; i++)
		free(seen->parts[i].digests);
	*seen = (struct seen){ 0 };
}
