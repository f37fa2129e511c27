/*
 * chain.h - queues of small records that share one pool of chunks.
 *
 * Purpose: the store's queues (eviction, expiry, retired items) grow and shrink
 *   against each other; chunks of 256 bytes pass between them, so that memory
 *   follows what is queued. The pool's array is taken at creation, but a chunk
 *   costs memory only from its first use on, and the last one freed is used
 *   first.
 * Lanes: a record of one word may stand for a wider number. Its *lane*, the bits that do not fit, is stored once for
 *   a whole chunk. Each lane fills a chunk of its own, which has its place in the chain from its first record on. So
 *   the order is exact within a lane, and between lanes it is off by about a chunk for each lane.
 * Threads: one owner. Memory: chain_pool_init takes all.
 * Invariants: 1. a record never straddles chunks. 2. every chunk is in exactly
 *   one chain or on the free list. 3. an empty chain holds no chunk.
 */
#ifndef STORE_CHAIN_H
#define STORE_CHAIN_H

#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"

enum { CHAIN_CHUNK_WORDS = 60, CHAIN_CHUNK_BYTES = 256 };

struct chain_chunk {
	uint32_t next;
	uint32_t begin, end; /* words [begin, end) are queued */
	uint32_t lane;
	uint32_t words[CHAIN_CHUNK_WORDS];
};

_Static_assert(sizeof(struct chain_chunk) == CHAIN_CHUNK_BYTES, "four cache lines");

struct chain_pool {
	struct chain_chunk *chunks;
	uint32_t chunk_count;
	uint32_t fresh;      /* chunks from here on were never used */
	uint32_t first_free; /* list of chunks used before */
	uint32_t used;       /* in chains now */
	uint32_t record_words, lanes;
	uint32_t chains_left;
	uint32_t *open;      /* `tails` and `kept` of all chains */
};

/* Records, first in first out. */
struct chain {
	uint32_t first, last; /* chunks */
	uint32_t swept;       /* the last chunk that the sweep has passed, or none */
	bool is_round_over;   /* the sweep has taken the last chunk. It would never catch up with those added since */
	uint32_t *tails;      /* by lane: the chunk that takes new records, or none */
	uint32_t *kept;       /* by lane: the chunk that takes the records which the sweep keeps, or none */
	uint64_t count; /* records */
};

/* Room for `records` records in up to `chains` chains. `record_words` is 1 or 2. */
enum status chain_pool_init(struct chain_pool *pool, uint64_t records, uint32_t record_words, uint32_t chains,
    uint32_t lanes, struct error *error) MUST_USE;
void chain_pool_deinit(struct chain_pool *pool);
/* Bytes of chunks that were ever used: what the pool costs. */
uint64_t chain_pool_bytes(const struct chain_pool *pool);

void chain_init(struct chain_pool *pool, struct chain *chain);
/* False when the pool has no chunk left. */
bool chain_push(struct chain_pool *pool, struct chain *chain, uint32_t lane, const uint32_t *record) MUST_USE;
/* The oldest record, which stays; NULL when there is none. Dies with the next call. */
const uint32_t *chain_peek(const struct chain_pool *pool, const struct chain *chain);
/* The lane of that record, which must exist. */
uint32_t chain_peek_lane(const struct chain_pool *pool, const struct chain *chain);
/* The record that is `ahead` places behind the oldest, or NULL. For prefetching: it searches two chunks at most. */
const uint32_t *chain_peek_ahead(const struct chain_pool *pool, const struct chain *chain, uint32_t ahead);
/* Drops the oldest record. */
void chain_drop(struct chain_pool *pool, struct chain *chain);

/*
 * A sweep thins out a chain of single words, a chunk at a time, round and round. This takes the next chunk out of the
 * chain. It returns false once a round, at its end.
 */
bool chain_sweep_take(struct chain_pool *pool, struct chain *chain, struct chain_chunk *taken);
/* Puts a record in the place of that chunk. It may have another lane than before. */
void chain_sweep_keep(struct chain_pool *pool, struct chain *chain, uint32_t lane, uint32_t record);
/* The next chain_sweep_take() starts a round. */
void chain_sweep_restart(const struct chain_pool *pool, struct chain *chain);

#endif
