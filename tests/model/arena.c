/*
 * Model of the arena leaf: malloc, with sizes counted as jemalloc rounds them.
 * It has no fragmentation: active bytes are the sum of live sizes.
 */
#include "store/arena.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/check.h"

struct block {
	struct block *next, *previous;
	size_t size;
	size_t pad;
};

struct arena {
	struct block all; /* ring of live blocks, for arena_destroy */
	_Atomic uint64_t active;
};

struct arena *
arena_create(const struct arena_pages *pages, struct error *error)
{
	struct arena *arena = calloc(1, sizeof *arena);

	CHECK(!pages); /* no device reads malloc's */
	if (!arena) {
		error_set(error, STATUS_NO_MEMORY, "store: no memory for an arena");
		return NULL;
	}
	arena->all.next = arena->all.previous = &arena->all;
	return arena;
}

static void
give_block(struct arena *arena, struct block *block)
{
	block->next->previous = block->previous;
	block->previous->next = block->next;
	atomic_fetch_sub_explicit(&arena->active, arena_cost(block->size), memory_order_relaxed);
	free(block);
}

void
arena_destroy(struct arena *arena)
{
	while (arena->all.next != &arena->all)
		give_block(arena, arena->all.next);
	free(arena);
}

bool
arena_has_waiting(const struct arena *arena, size_t size)
{
	(void)arena, (void)size;
	return false;
}

void *
arena_borrow(struct arena *arena, size_t size)
{
	struct block *block = malloc(sizeof *block + size);

	(void)arena;
	return block ? block + 1 : NULL;
}

void
arena_return(struct arena *arena, void *memory, size_t size)
{
	(void)arena, (void)size;
	free((struct block *)memory - 1);
}

void
arena_adopt(struct arena *arena, void *memory, size_t size)
{
	struct block *block = (struct block *)memory - 1;

	*block = (struct block){ arena->all.next, &arena->all, size, 0 };
	block->next->previous = block;
	arena->all.next = block;
	atomic_fetch_add_explicit(&arena->active, arena_cost(size), memory_order_relaxed);
}

void *
arena_take(struct arena *arena, size_t size)
{
	void *memory = arena_borrow(arena, size);

	if (memory)
		arena_adopt(arena, memory, size);
	return memory;
}

void
arena_give(struct arena *arena, void *memory, size_t size)
{
	struct block *block = (struct block *)memory - 1;

	CHECK(block->size == size);
	give_block(arena, block);
}

uint64_t
arena_active(const struct arena *arena)
{
	return atomic_load_explicit(&arena->active, memory_order_relaxed);
}

uint64_t
arena_overhead(const struct arena *arena)
{
	(void)arena;
	return 0;
}

uint64_t
arena_free_bytes(const struct arena *arena)
{
	(void)arena;
	return 0;
}

/* Without slabs there is nothing to drain. */
void
arena_drain_begin(struct arena *arena, uint64_t most_bytes)
{
	(void)arena;
	(void)most_bytes;
}

bool
arena_is_drained(const struct arena *arena, const void *memory)
{
	(void)arena, (void)memory;
	return false;
}

void *
arena_take_free(struct arena *arena, size_t size)
{
	(void)arena, (void)size;
	return NULL;
}

bool
arena_drain_end(struct arena *arena)
{
	(void)arena;
	return true;
}

void
arena_flush(struct arena *arena)
{
	(void)arena;
}

void
arena_trim(struct arena *arena)
{
	(void)arena;
}

/* malloc decides which pages it takes and when it returns them. */
void
arena_use_huge_pages(enum arena_huge what)
{
	(void)what;
}

void
arena_purge_early(void)
{
}

void
arena_purge_own(void)
{
}
