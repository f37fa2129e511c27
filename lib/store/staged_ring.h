/*
 * staged_ring.h - where staged writes (staged.h) lie, and how their ring grows for a large group.
 *
 * How: a table leads from a write's number to its *chunk*. A chunk whose writes are committed moves to the table's far
 *   end. A *loan* adds chunks there, so no write moves while the core may read it. The hash tables are the owner's
 *   alone, and are rebuilt.
 * Threads: the shard's owner; the core calls staged_write_at() for submitted writes. Memory: malloc.
 */
#ifndef STORE_STAGED_RING_H
#define STORE_STAGED_RING_H

#include "base/patch.h"
#include "store/staged.h"

enum { STAGED_CHUNK_WRITES = 256 };

struct staged_chunk {
	struct staged_write writes[STAGED_CHUNK_WRITES];
	struct outcome outcomes[STAGED_CHUNK_WRITES]; /* same index */
	struct patch_recipe recipes[STAGED_CHUNK_WRITES];
};

static inline struct staged_chunk *
staged_chunk_of(const struct staged *staged, uint64_t number)
{
	return staged->chunks[number / STAGED_CHUNK_WRITES & staged->chunk_mask];
}

static inline struct staged_write *
staged_write_at(const struct staged *staged, uint64_t number)
{
	return &staged_chunk_of(staged, number)->writes[number % STAGED_CHUNK_WRITES];
}

static inline struct outcome *
staged_outcome_at(const struct staged *staged, uint64_t number)
{
	return &staged_chunk_of(staged, number)->outcomes[number % STAGED_CHUNK_WRITES];
}

static inline struct patch_recipe *
staged_recipe_at(const struct staged *staged, uint64_t number)
{
	return &staged_chunk_of(staged, number)->recipes[number % STAGED_CHUNK_WRITES];
}

static inline uint64_t *
staged_key_head(const struct staged *staged, uint64_t digest)
{
	return &staged->heads.by_key[digest & staged->heads.key_mask];
}

static inline uint64_t *
staged_position_head(const struct staged *staged, uint64_t position)
{
	return &staged->heads.by_position[position & staged->heads.position_mask];
}

/* Makes a write the newest one of its two chains. */
static inline void
staged_link(struct staged *staged, struct staged_write *write, uint64_t number)
{
	uint64_t *by_key = staged_key_head(staged, write->digest);
	uint64_t *by_position = staged_position_head(staged, write->position);

	write->older_by_key = *by_key;
	write->older_by_position = *by_position;
	*by_key = *by_position = number;
}

/* Call after a commit, with the value that `gone` had before it. */
void staged_pass_chunks(struct staged *staged, uint64_t from);
/* Lets the ring hold so many more writes. Returns false if memory is short. */
bool staged_borrow(struct staged *staged, uint32_t writes) MUST_USE;
/* Gives back what the staged writes no longer need of the loan. */
void staged_repay(struct staged *staged);

#endif
