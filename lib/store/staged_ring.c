#include "store/staged_ring.h"

#include <stdlib.h>

#include "base/check.h"

enum {
	/* A position is known too late to prefetch its chain's head, so the heads must stay in the CPU's cache. */
	POSITION_HEADS_MAX = 2048,
	HEADS_GROWTH = 4, /* a loan that grows write by write rebuilds the hash tables only a few times */
};

static uint32_t
power_of_two(uint64_t least)
{
	uint32_t power = 1;

	while (power < least && power < 1u << 31)
		power *= 2;
	return power;
}

/* --- chunks ----------------------------------------------------------------------------------- */

/* The oldest write, and the one that is prefetched, may each have a chunk to themselves. */
static uint32_t
chunks_for(uint64_t writes)
{
	return (uint32_t)(writes / STAGED_CHUNK_WRITES) + 3;
}

static struct staged_chunk **
chunk_behind(const struct staged *staged, uint64_t number, uint32_t chunks)
{
	return &staged->chunks[(number / STAGED_CHUNK_WRITES + chunks) & staged->chunk_mask];
}

static bool
add_chunks(struct staged *staged, uint64_t writes)
{
	CHECK(chunks_for(writes) <= staged->chunk_mask);
	for (; staged->chunk_count < chunks_for(writes); staged->chunk_count++)
		if (!(*chunk_behind(staged, staged->gone, staged->chunk_count) = malloc(sizeof(struct staged_chunk))))
			return false;
	return true;
}

void
staged_pass_chunks(struct staged *staged, uint64_t from)
{
	for (; from / STAGED_CHUNK_WRITES < staged->gone / STAGED_CHUNK_WRITES; from += STAGED_CHUNK_WRITES)
		*chunk_behind(staged, from, staged->chunk_count) = *chunk_behind(staged, from, 0);
}

static void
drop_chunks(struct staged *staged, uint32_t kept)
{
	while (staged->chunk_count > kept)
		free(*chunk_behind(staged, staged->gone, --staged->chunk_count));
}

/* --- hash tables ------------------------------------------------------------------------------ */

static struct staged_heads
heads_create(uint32_t keys, uint32_t positions)
{
	uint64_t *all = calloc((size_t)keys + positions, sizeof *all);

	return (struct staged_heads){ all, all ? all + keys : NULL, keys - 1, positions - 1 };
}

/* The new heads must name no uncommitted write. */
static void
use_heads(struct staged *staged, struct staged_heads heads)
{
	if (staged->heads.by_key != staged->own_heads.by_key)
		free(staged->heads.by_key);
	staged->heads = heads;
	staged->heads_from = staged->gone;
	for (uint64_t number = staged->gone + 1; number <= staged->put; number++)
		staged_link(staged, staged_write_at(staged, number), number);
}

static bool
widen_heads(struct staged *staged, uint64_t writes)
{
	const uint64_t least = HEADS_GROWTH * (staged->heads.position_mask + 1ull);
	const uint32_t count = power_of_two(writes > least ? writes : least);
	struct staged_heads heads;

	if (writes <= staged->heads.position_mask + 1ull)
		return true;
	heads = heads_create(count, count);
	if (heads.by_key)
		use_heads(staged, heads);
	return heads.by_key != NULL;
}

/* --- loans ------------------------------------------------------------------------------------ */

bool
staged_borrow(struct staged *staged, uint32_t writes)
{
	const uint64_t all = (uint64_t)staged->limit + staged->loan + writes;

	if (!add_chunks(staged, all) || !widen_heads(staged, all))
		return false;
	staged->loan += writes;
	return true;
}

void
staged_repay(struct staged *staged)
{
	const uint64_t count = staged->put - staged->gone;
	const struct staged_heads *own = &staged->own_heads;

	if (count < staged->loan || count <= staged->limit / 2)
		staged->loan = count <= staged->limit / 2 ? 0 : (uint32_t)count;
	drop_chunks(staged, chunks_for((uint64_t)staged->limit + staged->loan));
	if (staged->loan > 0 || staged->heads.by_key == own->by_key)
		return;
	memset(own->by_key, 0, ((size_t)own->key_mask + own->position_mask + 2) * sizeof *own->by_key);
	use_heads(staged, *own);
}

/* --- setup ------------------------------------------------------------------------------------ */

struct staged *
staged_create(uint32_t writes_max, uint32_t loan_max, struct error *error)
{
	struct staged *staged = aligned_alloc(64, (sizeof *staged + 63) & ~(size_t)63);
	const uint32_t limit = power_of_two(writes_max);
	const uint32_t places = power_of_two(chunks_for((uint64_t)limit + loan_max) + 1);

	if (staged) {
		*staged = (struct staged){ .limit = limit, .group_from = UINT64_MAX, .chunk_mask = places - 1,
			.chunks = calloc(places, sizeof(struct staged_chunk *)) };
		staged->heads = staged->own_heads =
		    heads_create(limit, limit < POSITION_HEADS_MAX ? limit : POSITION_HEADS_MAX);
	}
	if (staged && staged->chunks && staged->heads.by_key && add_chunks(staged, limit))
		return staged;
	staged_destroy(staged);
	error_set(error, STATUS_NO_MEMORY, "store: no memory to stage %u writes", limit);
	return NULL;
}

void
staged_destroy(struct staged *staged)
{
	if (!staged)
		return;
	drop_chunks(staged, 0);
	if (staged->heads.by_key != staged->own_heads.by_key)
		free(staged->heads.by_key);
	free(staged->own_heads.by_key);
	free(staged->chunks);
	free(staged);
}

uint64_t
staged_bytes(const struct staged *staged)
{
	if (!staged)
		return 0;
	return sizeof *staged + (staged->own_heads.position_mask + 1ull) * sizeof(uint64_t) +
	    (uint64_t)staged->limit * (sizeof(struct staged_write) + sizeof(struct outcome) + sizeof(uint64_t));
}
