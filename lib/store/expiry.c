#include "store/expiry.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/now.h"

/* Slots that can be named from a level's present one on: all but the one behind it, being emptied. */
enum { NOWHERE = 0, REACH = EXPIRY_BUCKETS - 1 };

_Static_assert(EXPIRY_LEVELS * EXPIRY_BUCKETS < 256, "waits is a byte");

/* A record has the low half of a position, and the high half is its lane. */
enum status
expiry_init(struct expiry *expiry, uint64_t positions, uint64_t records, struct error *error)
{
	const uint32_t lanes = (uint32_t)((positions - 1) >> 32) + 1;

	*expiry = (struct expiry){ .positions = positions, .waits = calloc(positions, 1) };
	if (!expiry->waits)
		return error_set(error, STATUS_NO_MEMORY, "store: no memory for %llu expiries",
		    (unsigned long long)positions);
	if (chain_pool_init(&expiry->pool, records, 1, EXPIRY_LEVELS * EXPIRY_BUCKETS, lanes, error) != STATUS_OK)
		return error->status;
	for (uint32_t level = 0; level < EXPIRY_LEVELS; level++)
		for (uint32_t bucket = 0; bucket < EXPIRY_BUCKETS; bucket++)
			chain_init(&expiry->pool, &expiry->buckets[level][bucket]);
	return STATUS_OK;
}

void
expiry_deinit(struct expiry *expiry)
{
	free(expiry->waits);
	chain_pool_deinit(&expiry->pool);
}

uint64_t
expiry_bytes(const struct expiry *expiry)
{
	return expiry->positions + chain_pool_bytes(&expiry->pool);
}

static uint64_t
bucket_at(uint32_t level, uint64_t ms)
{
	return (ms / MS_PER_SEC) >> (level * EXPIRY_BUCKET_BITS);
}

/* A bucket of level 0 is due when it is over, a higher one (to be looked at again) when it begins. */
static uint64_t
due_ms(uint32_t level, uint64_t bucket)
{
	return ((bucket + (level == 0)) << (level * EXPIRY_BUCKET_BITS)) * MS_PER_SEC;
}

/* The first bucket from the level's present one on that stands at `index`. */
static uint64_t
bucket_from_index(const struct expiry *expiry, uint32_t level, uint32_t index)
{
	uint64_t now = expiry->now[level];

	return now + ((index - now) & (EXPIRY_BUCKETS - 1));
}

static uint64_t
waits_until_ms(const struct expiry *expiry, uint64_t position)
{
	uint32_t at = expiry->waits[position] - 1u;
	uint32_t level = at / EXPIRY_BUCKETS;

	return due_ms(level, bucket_from_index(expiry, level, at % EXPIRY_BUCKETS));
}

/* The bucket that comes to its turn at wall_ms or last before it. */
static uint64_t
bucket_due(uint32_t level, uint64_t wall_ms)
{
	return level == 0 ? bucket_at(0, wall_ms) - (wall_ms >= MS_PER_SEC) : bucket_at(level, wall_ms);
}

/* Levels need not walk through time in which nothing waited, nor round their buckets twice. */
static void
catch_up(struct expiry *expiry, uint64_t wall_ms)
{
	for (uint32_t level = 0; level < EXPIRY_LEVELS; level++) {
		uint64_t due = bucket_due(level, wall_ms);

		if (expiry->pool.used == 0 && expiry->now[level] <= due)
			expiry->now[level] = due + 1;
		else if (expiry->now[level] + EXPIRY_BUCKETS <= due)
			expiry->now[level] = due + 1 - EXPIRY_BUCKETS;
	}
}

/* The latest bucket that can be named and does not come after the expiry's own. */
static uint64_t
bucket_for(const struct expiry *expiry, uint64_t expiry_ms, uint32_t *level)
{
	uint64_t bucket = bucket_at(0, expiry_ms);

	*level = 0;
	if (bucket < expiry->now[0])
		return expiry->now[0]; /* in the past: the very next */
	while (bucket >= expiry->now[*level] + REACH) {
		uint64_t last = expiry->now[*level] + REACH - 1;

		if (*level == EXPIRY_LEVELS - 1 || bucket_at(*level + 1, expiry_ms) < expiry->now[*level + 1])
			return last; /* beyond the horizon, or this level lags behind the next */
		bucket = bucket_at(++*level, expiry_ms);
	}
	return bucket;
}

void
expiry_put(struct expiry *expiry, uint64_t position, uint64_t expiry_ms, uint64_t wall_ms)
{
	uint32_t level;
	uint64_t bucket;

	catch_up(expiry, wall_ms);
	bucket = bucket_for(expiry, expiry_ms, &level);
	if (expiry->waits[position] != NOWHERE && waits_until_ms(expiry, position) <= due_ms(level, bucket))
		return;
	if (!chain_push(&expiry->pool, &expiry->buckets[level][bucket % EXPIRY_BUCKETS], (uint32_t)(position >> 32),
	    &(uint32_t){ (uint32_t)position })) {
		expiry->missed++;
		return;
	}
	expiry->waits[position] = (uint8_t)(1 + level * EXPIRY_BUCKETS + bucket % EXPIRY_BUCKETS);
}

/* The next valid record of a bucket that is due; false when the bucket is empty. */
static bool
bucket_pop(struct expiry *expiry, uint32_t level, uint32_t index, uint64_t *position)
{
	struct chain *chain = &expiry->buckets[level][index];

	while (chain->count > 0) {
		*position = (uint64_t)chain_peek_lane(&expiry->pool, chain) << 32 | *chain_peek(&expiry->pool, chain);
		chain_drop(&expiry->pool, chain);
		if (expiry->waits[*position] == 1 + level * EXPIRY_BUCKETS + index) {
			expiry->waits[*position] = NOWHERE;
			return true;
		}
	}
	return false;
}

bool
expiry_next(struct expiry *expiry, uint64_t wall_ms, uint64_t *position)
{
	catch_up(expiry, wall_ms);
	/* From the top, so that what moves down is found on the lower level in its turn. */
	for (uint32_t level = EXPIRY_LEVELS; level-- > 0;) {
		for (;;) {
			if (bucket_pop(expiry, level, (expiry->now[level] - 1) % EXPIRY_BUCKETS, position))
				return true;
			if (due_ms(level, expiry->now[level]) > wall_ms)
				break;
			expiry->now[level]++;
		}
	}
	return false;
}

bool
expiry_may_be_over(const struct expiry *expiry, uint64_t position, uint64_t wall_ms)
{
	uint32_t at = expiry->waits[position] - 1u, level = at / EXPIRY_BUCKETS;

	if (expiry->waits[position] == NOWHERE)
		return false;
	/* The bucket before the present one is being emptied; a bucket of level 0 is due a second after it began. */
	return at % EXPIRY_BUCKETS == (expiry->now[level] - 1) % EXPIRY_BUCKETS ||
	    waits_until_ms(expiry, position) <= wall_ms + MS_PER_SEC;
}

bool
expiry_drop_below(struct expiry *expiry, uint64_t position, uint64_t *cursor)
{
	for (; *cursor < EXPIRY_LEVELS * EXPIRY_BUCKETS; ++*cursor) {
		struct chain *chain = &expiry->buckets[*cursor / EXPIRY_BUCKETS][*cursor % EXPIRY_BUCKETS];
		struct chain_chunk chunk;

		if (!chain_sweep_take(&expiry->pool, chain, &chunk))
			continue;
		for (uint32_t i = chunk.begin; i < chunk.end; i++)
			if (((uint64_t)chunk.lane << 32 | chunk.words[i]) >= position)
				chain_sweep_keep(&expiry->pool, chain, chunk.lane, chunk.words[i]);
		return true;
	}
	return false;
}
