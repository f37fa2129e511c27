/*
 * defrag.h - turns free blocks that are scattered over a shard's slabs into free pages; private to lib/store.
 *
 * Purpose: eviction frees blocks, but a slab is free only with its last block. Once hot items and reused blocks have
 *   mixed the slabs, a full shard that needs a few pages would have to evict nearly all of its small items.
 * How: when a shard is short of pages although a sixteenth of its arena is free blocks, a pass begins.
 *   1. MOVE: the arena drains a share of its addresses (arena.h). A walk of the table copies the items that it finds
 *      there to free blocks elsewhere. A copy keeps the position and the version, so it is not a write.
 *   2. END: after the originals' grace period, the arena frees the drained slabs.
 *   Meanwhile eviction for free pages is paced by the walk. It takes a sixteenth of the arena, and what writes need.
 *   Beside a long step or a reservation it pauses.
 * Threads: the owner, in shard_tick() or a load. Elsewhere a caller may hold an item and compare its address later.
 * Bounds: staged items, held ones (hold.h) and uploads are not moved, and pinned originals stay until they are sent.
 *   Free blocks that a pass could not release do not count towards the next one.
 */
#ifndef STORE_DEFRAG_H
#define STORE_DEFRAG_H

#include "store/store.h"

enum defrag_stage { DEFRAG_IDLE = 0, DEFRAG_MOVE, DEFRAG_END };

struct defrag {
	uint8_t stage;        /* enum defrag_stage */
	uint32_t position;    /* where the walk continues */
	uint64_t first_bytes; /* of all items when the pass began, less what has left ahead of the pace */
	uint64_t floor_bytes; /* eviction for free pages stops at this size of all items; 0 between passes */
	uint64_t retired;     /* END: how many items were ever retired when the walk ended */
	uint64_t left_bytes;  /* the fewest bytes of free blocks since the last pass */
};

/* Begins a pass if that is worthwhile. Call it when no pass is running. */
void defrag_consider(struct shard *shard, bool lacks_pages);
/* The same if more than `gain` bytes of free blocks may be released. Returns whether a pass has begun. */
bool defrag_begin(struct shard *shard, uint64_t gain);
/* Continues the pass, for up to `steps` items. Returns true if more can be done at once. */
bool defrag_tick(struct shard *shard, uint32_t steps);

#endif
