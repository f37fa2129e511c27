#include "store/chain.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

enum { NONE = UINT32_MAX };

/*
 * A chain's first chunk may be nearly empty. So may, in each lane, the two open chunks, and those that were open when
 * the last two rounds of the sweep ended.
 */
static uint64_t
spare_chunks(uint32_t chains, uint32_t lanes)
{
	return 1 + (uint64_t)chains * (1 + 4 * lanes);
}

enum status
chain_pool_init(struct chain_pool *pool, uint64_t records, uint32_t record_words, uint32_t chains, uint32_t lanes,
    struct error *error)
{
	const uint64_t chunk_count = records * record_words / CHAIN_CHUNK_WORDS + spare_chunks(chains, lanes);

	CHECK(chunk_count < NONE && lanes > 0 && (record_words == 1 || record_words == 2));
	*pool = (struct chain_pool){ .chunk_count = (uint32_t)chunk_count, .first_free = NONE,
		.record_words = record_words, .lanes = lanes, .chains_left = chains };
	/* calloc, not malloc: untouched pages cost nothing and stay so. */
	pool->chunks = calloc(chunk_count, sizeof pool->chunks[0]);
	pool->open = calloc((size_t)2 * chains * lanes, sizeof *pool->open);
	if (!pool->chunks || !pool->open)
		return error_set(error, STATUS_NO_MEMORY, "store: no memory for queues of %llu records",
		    (unsigned long long)records);
	return STATUS_OK;
}

void
chain_pool_deinit(struct chain_pool *pool)
{
	free(pool->open);
	free(pool->chunks);
}

uint64_t
chain_pool_bytes(const struct chain_pool *pool)
{
	return (uint64_t)pool->fresh * CHAIN_CHUNK_BYTES;
}

static uint32_t *
link_behind(struct chain_pool *pool, struct chain *chain, uint32_t previous)
{
	return previous == NONE ? &chain->first : &pool->chunks[previous].next;
}

/* Adds an empty chunk behind `previous`, or at the front if that is NONE. Returns NONE if the pool has none. */
static uint32_t
link_chunk(struct chain_pool *pool, struct chain *chain, uint32_t previous, uint32_t lane)
{
	uint32_t *link = link_behind(pool, chain, previous), at = pool->first_free;
	struct chain_chunk *chunk;

	CHECK(lane < pool->lanes);
	if (at != NONE)
		pool->first_free = pool->chunks[at].next;
	else if (pool->fresh < pool->chunk_count)
		at = pool->fresh++;
	else
		return NONE;
	pool->used++;
	chunk = &pool->chunks[at];
	chunk->next = *link;
	chunk->begin = chunk->end = 0;
	chunk->lane = lane;
	if (chain->last == previous)
		chain->last = at;
	*link = at;
	return at;
}

/* Takes a chunk out of a chain; `previous` is its predecessor, NONE when it is the first. */
static void
unlink_chunk(struct chain_pool *pool, struct chain *chain, uint32_t previous, uint32_t at)
{
	struct chain_chunk *chunk = &pool->chunks[at];

	*link_behind(pool, chain, previous) = chunk->next;
	if (chain->last == at)
		chain->last = previous;
	if (chain->swept == at)
		chain->swept = previous;
	if (chain->tails[chunk->lane] == at)
		chain->tails[chunk->lane] = NONE;
	if (chain->kept[chunk->lane] == at)
		chain->kept[chunk->lane] = NONE;
	chunk->next = pool->first_free;
	pool->first_free = at;
	pool->used--;
}

void
chain_init(struct chain_pool *pool, struct chain *chain)
{
	uint32_t *open;

	CHECK(pool->chains_left > 0);
	open = pool->open + (size_t)2 * pool->lanes * --pool->chains_left;
	memset(open, 0xff, sizeof *open * 2 * pool->lanes);
	*chain = (struct chain){ .first = NONE, .last = NONE, .swept = NONE, .tails = open,
		.kept = open + pool->lanes };
}

static bool
has_room(const struct chain_pool *pool, uint32_t at)
{
	return at != NONE && pool->chunks[at].end < CHAIN_CHUNK_WORDS;
}

bool
chain_push(struct chain_pool *pool, struct chain *chain, uint32_t lane, const uint32_t *record)
{
	uint32_t *tail = &chain->tails[lane];
	struct chain_chunk *chunk;

	if (!has_room(pool, *tail) && (*tail = link_chunk(pool, chain, chain->last, lane)) == NONE)
		return false;
	chunk = &pool->chunks[*tail];
	chunk->words[chunk->end] = record[0];
	if (pool->record_words == 2)
		chunk->words[chunk->end + 1] = record[1];
	chunk->end += pool->record_words;
	chain->count++;
	return true;
}

const uint32_t *
chain_peek(const struct chain_pool *pool, const struct chain *chain)
{
	const struct chain_chunk *chunk;

	if (chain->first == NONE)
		return NULL;
	chunk = &pool->chunks[chain->first];
	return &chunk->words[chunk->begin];
}

uint32_t
chain_peek_lane(const struct chain_pool *pool, const struct chain *chain)
{
	return pool->chunks[chain->first].lane;
}

const uint32_t *
chain_peek_ahead(const struct chain_pool *pool, const struct chain *chain, uint32_t ahead)
{
	const struct chain_chunk *chunk;
	uint32_t at;

	if (chain->count <= ahead)
		return NULL;
	chunk = &pool->chunks[chain->first];
	at = chunk->begin + ahead * pool->record_words;
	if (at < chunk->end)
		return &chunk->words[at];
	at -= chunk->end;
	chunk = &pool->chunks[chunk->next];
	return chunk->begin + at < chunk->end ? &chunk->words[chunk->begin + at] : NULL;
}

void
chain_drop(struct chain_pool *pool, struct chain *chain)
{
	uint32_t at = chain->first;
	struct chain_chunk *chunk = &pool->chunks[at];

	CHECK(chain->count > 0);
	chain->count--;
	chunk->begin += pool->record_words;
	if (chunk->begin < chunk->end)
		return;
	unlink_chunk(pool, chain, NONE, at);
}

bool
chain_sweep_take(struct chain_pool *pool, struct chain *chain, struct chain_chunk *taken)
{
	const uint32_t at = *link_behind(pool, chain, chain->swept);

	CHECK(pool->record_words == 1);
	if (at == NONE || chain->is_round_over) {
		chain_sweep_restart(pool, chain);
		return false;
	}
	chain->is_round_over = at == chain->last;
	*taken = pool->chunks[at];
	chain->count -= taken->end - taken->begin;
	unlink_chunk(pool, chain, chain->swept, at);
	return true;
}

void
chain_sweep_keep(struct chain_pool *pool, struct chain *chain, uint32_t lane, uint32_t record)
{
	uint32_t *kept = &chain->kept[lane];
	struct chain_chunk *chunk;

	if (!has_room(pool, *kept)) {
		chain->swept = *kept = link_chunk(pool, chain, chain->swept, lane);
		CHECK(*kept != NONE);
	}
	chunk = &pool->chunks[*kept];
	chunk->words[chunk->end++] = record;
	chain->count++;
}

void
chain_sweep_restart(const struct chain_pool *pool, struct chain *chain)
{
	chain->swept = NONE;
	chain->is_round_over = false;
	memset(chain->kept, 0xff, sizeof *chain->kept * pool->lanes);
}
