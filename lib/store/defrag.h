/*
 * defrag.h - turns free blocks that are scattered over a shard's slabs into free pages; private to lib/store.
 *
 * Purpose: eviction frees blocks, but a slab is free only with its last block. Once hot items and reused blocks have
 *   mixed the slabs, a full shard that needs a few pages would have to evict nearly all of its small items.
 * How: when a shard is short of pages although it has many free blocks, a pass begins.
 *   1. MOVE: the arena drains a share of its addresses (arena.h). A walk of the table copies the items that it finds
 *      there to free blocks elsewhere. A copy keeps the position and the version, so it is not a write.
 *   2. END: after the originals' grace period, the arena frees the drained slabs.
 *   Writes may have to wait for the END, so a pass drains only about DEFRAG_PASS_BYTES, however large the shard is.
 *   Eviction for free pages pauses meanwhile, because scattered items free none, and would take the pass's time. When
 *   room runs short, the pass hurries, and allows a few evictions in each round: the next victims may be large.
 * Threads: the owner, in shard_tick() or a load. Elsewhere a caller may hold an item and compare its address later.
 * Bounds: staged items, held ones (hold.h) and uploads are not moved, and pinned originals stay until they are sent.
 *   After a pass that has released little, the remaining free blocks do not count towards the next one.
 */
#ifndef STORE_DEFRAG_H
#define STORE_DEFRAG_H

#include "store/store.h"

enum { DEFRAG_PASS_BYTES = 32 << 20 };

enum defrag_stage { DEFRAG_IDLE = 0, DEFRAG_MOVE, DEFRAG_END };

struct defrag {
	uint8_t stage;        /* enum defrag_stage */
	uint64_t position;    /* where the walk continues */
	uint32_t evictions;   /* for free pages, that this round still allows */
	int64_t owed_bytes;   /* of pages that the pass must still release to have been worthwhile */
	uint64_t retired;     /* END: how many items were ever retired when the walk ended */
	uint64_t left_bytes;  /* the fewest bytes of free blocks since a pass that released little, or 0 */
};

/* Begins a pass if that is worthwhile, and continues it by `steps`. Returns true if more can be done at once. */
bool defrag_tick(struct shard *shard, uint32_t steps);
/*
 * Begins a pass over about `most_bytes`, if more than `gain` bytes of free blocks may be released. Returns whether it
 * has begun. Call it when no pass is running.
 */
bool defrag_begin(struct shard *shard, uint64_t gain, uint64_t most_bytes);
/* Continues the pass for as long as `moves` copies take. Returns true if more can be done at once. */
bool defrag_continue(struct shard *shard, uint32_t moves);

#endif
