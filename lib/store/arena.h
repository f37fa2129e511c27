/*
 * arena.h - memory of one shard's items (leaf: jemalloc).
 *
 * Purpose: items of one owner in arenas of their own, so that "active pages"
 *   is a figure of this shard and can be held to a budget. Small items share
 *   slabs; items over ARENA_LARGE_MIN take whole pages in a second arena, so
 *   that they come and go without leaving holes between small ones.
 * Threads: arena_take and arena_give on the owner only; arena_active on any;
 *   arena_trim on a thread that may wait (never a worker).
 * How: small items that are given back wait on a list of their size class, a few words that only the owner touches, and the
 *   next item of that size takes the last one, which is still in the processor's cache. jemalloc is asked only when a list is empty
 *   or full: its own way takes some 500 instructions for both. What waits unused is given back to jemalloc, so that the
 *   pages of a size that is no longer stored come free.
 * Memory: no reservation; pages given back stay with the process ("dirty")
 *   until arena_trim, so that no worker calls madvise (but see arena_purge_early). With arena_pages, addresses are
 *   reserved, and pages taken with their first use; those stay: a device may know them by
 *   what the IOMMU was told once, and what the system put in their place later it would not see.
 */
#ifndef STORE_ARENA_H
#define STORE_ARENA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/status.h"

/* From here on jemalloc takes whole pages for an allocation. */
enum { ARENA_LARGE_MIN = 16384, ARENA_LARGE_PADDING = 4096 };
enum { ARENA_FINE_MAX = 224, ARENA_ABOVE_512 = 576, ARENA_ABOVE_1024 = 1104 };

struct arena;

/* For items that devices read where they stand. */
struct arena_pages {
	bool (*share)(void *memory, uint64_t len); /* makes pages known to the devices; false: impossible, and there is no more memory. The owner, or main */
	uint64_t bytes_max; /* as many there may be; addresses are reserved for so many */
};

/*
 * What is placed on transparent huge pages. They save TLB misses, but one written byte makes 2 MiB resident, and most
 * tables of a node are sized for the worst case and sparsely used: on huge pages an idle cluster node takes ten times
 * the memory.
 */
enum arena_huge {
	ARENA_HUGE_NOTHING = 0,
	ARENA_HUGE_ITEMS, /* arenas created from now on */
	ARENA_HUGE_ALL,   /* those, and whatever the calling thread gets from malloc from now on */
};

/* Main thread, once, before it creates the store and the workers. Arenas with arena_pages always have huge pages. */
void arena_use_huge_pages(enum arena_huge what);

/*
 * Lets owners give dirty pages back themselves, a few MiB at a time. When large items replace small ones or the
 * reverse, the pages of one kind cannot hold the other, and between two calls of arena_trim the process can grow to
 * twice its budget. Under a memory limit that would be fatal. Main thread, before the workers start.
 */
void arena_purge_early(void);

/* Gives back the free pages of what the calling thread has had from malloc(). A thread that may wait. */
void arena_purge_own(void);

/* Main thread. pages NULL: no device reads items. NULL with *error when the system refuses. */
struct arena *arena_create(const struct arena_pages *pages, struct error *error) MUST_USE;
/* Main thread. Everything taken from it is gone. */
void arena_destroy(struct arena *arena);

/* size bytes (aligned to 16 if more than 8), not cleared, or NULL when the system refuses. */
void *arena_take(struct arena *arena, size_t size) MUST_USE;
/* Whether blocks of this size wait for the next few takes. */
bool arena_has_waiting(const struct arena *arena, size_t size);
/* Gives back what arena_take(arena, size) returned. */
void arena_give(struct arena *arena, void *memory, size_t size);

/*
 * Any thread. Takes a block of at least ARENA_LARGE_MIN that does not count as active, so the owner keeps all the room
 * that it has made. NULL: the system refuses, or devices read this arena.
 */
void *arena_borrow(struct arena *arena, size_t size) MUST_USE;
/* Any thread. Frees a borrowed block. */
void arena_return(struct arena *arena, void *memory, size_t size);
/* Owner. A borrowed block is from now on as if from arena_take. */
void arena_adopt(struct arena *arena, void *memory, size_t size);

/* Values of 500, 512, 1000 and 1024 bytes are common. With header and key, jemalloc's classes would waste a fifth. */
static inline bool
arena_is_above_power(size_t size)
{
	return (size > 512 && size <= ARENA_ABOVE_512) || (size > 1024 && size <= ARENA_ABOVE_1024);
}

/*
 * The size class of a request of `size`. Classes are 16 bytes apart up to ARENA_FINE_MAX. Above that
 * they are jemalloc's, four between one power of two and the next, and two more (arena_is_above_power). Sixteen per
 * power of two were rejected: with mixed sizes, their free blocks cost as much as they save.
 */
static inline size_t
arena_rounded(size_t size)
{
	size_t step;

	if (size <= ARENA_FINE_MAX)
		return (size + 15) & ~(size_t)15;
	if (arena_is_above_power(size))
		return size <= ARENA_ABOVE_512 ? ARENA_ABOVE_512 : ARENA_ABOVE_1024;
	step = (size_t)1 << (61 - __builtin_clzll(size - 1));
	return (size + step - 1) & ~(step - 1);
}

/*
 * The active bytes that a request of `size` adds. jemalloc starts a large block at a random place in its first page, to
 * spread blocks over the cache's sets, and takes one more page for that. Version 5.3.0 ignores the option against it.
 */
static inline size_t
arena_cost(size_t size)
{
	const size_t rounded = arena_rounded(size);

	return rounded < ARENA_LARGE_MIN ? rounded : rounded + ARENA_LARGE_PADDING;
}

/* Bytes of pages that hold at least one live allocation, or are cached for the owner. */
uint64_t arena_active(const struct arena *arena);
/* Owner. The part of those bytes that no block can use: headers and ends of slabs. */
uint64_t arena_overhead(const struct arena *arena);
/* Owner. The part that is free blocks in slabs, apart from the owner's lists. */
uint64_t arena_free_bytes(const struct arena *arena);

/*
 * Draining empties slabs (defrag.h). The arena chooses evenly spaced stripes of addresses. They cover about
 * `most_bytes`, or so much less that their blocks fit into the free blocks outside. Free blocks in a stripe are then
 * withheld from use. That stops for a size class when it has no other free block. All of this is for the owner.
 */
void arena_drain_begin(struct arena *arena, uint64_t most_bytes);
bool arena_is_drained(const struct arena *arena, const void *memory);
/* Like arena_take, but only a free block outside the stripes, in a slab that is active already. */
void *arena_take_free(struct arena *arena, size_t size) MUST_USE;
/* Frees a part of the withheld blocks. Call it until it returns true. */
bool arena_drain_end(struct arena *arena);

/* Owner. Gives back what the owner's cache holds, so that pages may become free. */
void arena_flush(struct arena *arena);
/*
 * Hands unused dirty pages back to the system when they have become many (after
 * the mix of sizes shifted, or much was deleted). A few stay: a page that comes back
 * costs a worker a fault.
 */
void arena_trim(struct arena *arena);

#endif
