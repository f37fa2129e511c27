#include "slipring/migrate/key_set.h"

#include <stdlib.h>
#include <xxhash.h>

#include "slipring/migrate/buffer.h"

struct key_digest {
	uint64_t low, high; /* high 0: the place is free */
};

static struct key_digest *
place_of(const struct key_set *set, struct key_digest digest)
{
	size_t at = digest.low & (set->places - 1);

	while (set->digests[at].high != 0 && memcmp(&set->digests[at], &digest, sizeof digest) != 0)
		at = (at + 1) & (set->places - 1);
	return &set->digests[at];
}

static void
grow(struct key_set *set)
{
	const struct key_set old = *set;

	set->places = old.places > 0 ? 2 * old.places : 1024;
	set->digests = must_allocate(set->places, sizeof *set->digests);
	for (size_t i = 0; i < old.places; i++)
		if (old.digests[i].high != 0)
			*place_of(set, old.digests[i]) = old.digests[i];
	free(old.digests);
}

static struct key_digest
digest_of(uint64_t database, struct view key)
{
	const XXH128_hash_t hash = XXH3_128bits_withSeed(key.data, key.len, database);

	return (struct key_digest){ hash.low64, hash.high64 | 1 };
}

bool
key_set_has(const struct key_set *set, uint64_t database, struct view key)
{
	return set->count > 0 && place_of(set, digest_of(database, key))->high != 0;
}

bool
key_set_add(struct key_set *set, uint64_t database, struct view key)
{
	const struct key_digest digest = digest_of(database, key);
	struct key_digest *place;

	if (set->count >= set->places / 4 * 3)
		grow(set);
	place = place_of(set, digest);
	if (place->high != 0)
		return false;
	*place = digest;
	set->count++;
	return true;
}

void
key_set_free(struct key_set *set)
{
	free(set->digests);
	*set = (struct key_set){ 0 };
}
