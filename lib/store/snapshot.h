/*
 * snapshot.h - the pages of a large collection as they were at one moment, for a reader that takes many rounds.
 *
 * How: opening costs nothing. A page that is replaced or removed later is copied first. The sweep spares the
 *   collection meanwhile, so a DEL causes no copies.
 * Threads: the shard's owner. Memory: malloc, outside the budget.
 * Bounds: all snapshots of a shard copy an eighth of its budget at most. One that needs more loses its pages.
 *   The snapshot of a backup may copy up to half, and *borrows* what exceeds the eighth from the budget.
 */
#ifndef STORE_SNAPSHOT_H
#define STORE_SNAPSHOT_H

#include "store/store.h"

struct snapshot;

/* No write set may have changed the collection. Returns NULL if memory is short. */
struct snapshot *snapshot_open(struct shard *shard, const struct now *now, const struct tree_name *name,
    bool may_borrow) ON_WORKER;
void snapshot_close(struct shard *shard, struct snapshot *snapshot) ON_WORKER;
/* The view lasts until the shard's next write. It has no data if the page is lost. */
struct view snapshot_page(const struct shard *shard, const struct snapshot *snapshot, uint32_t number) ON_WORKER;

/* The bytes of the long replies that need no snapshot. They too borrow what exceeds an eighth of the budget. */
void snapshots_note_replies(struct shard *shard, uint64_t bytes) ON_WORKER;

/* For lib/store, while the shard has snapshots. */

/* An item, which may be a page, is about to leave the table. */
void snapshots_keep(struct shard *shard, const struct item *item);
bool snapshots_read(const struct shard *shard, const struct tree_name *name);
/* The bytes that count among the shard's tables. */
uint64_t snapshots_borrowed(const struct shard *shard);

#endif
