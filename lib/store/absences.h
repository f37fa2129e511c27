/*
 * absences.h - a leader replicates its evictions as deletes, because its replicas answer reads.
 *
 * Purpose: a key that only the leader has evicted would be missing there, and present at a replica. It would also
 *   survive a client that lists the keys and deletes them.
 * How: eviction never waits, and may happen in the middle of a write. So it only records the key's name in a ring.
 *   At the end of a burst the owner stages a delete for each name. The names since the last complete staging form a
 *   numbered *round*. A table of cells, by digest, has the last round that has evicted one of a cell's keys. An answer
 *   that shows such a key as missing must wait until the round is committed.
 * Gaps: when the ring is full, the round's names are dropped. The owner counts that as a *gap*, and stages one write
 *   without effect. The control core commits that write only when no replica reads any more
 *   (replication/read_grants.h).
 * Not covered: heads and pages of large values, which no replica returns.
 * Threads: the shard's owner, unless a function says otherwise. The core reads the names of staged deletes.
 * Memory: 34 bytes for each write that may be staged, outside the budget. It is touched only by evictions.
 */
#ifndef STORE_ABSENCES_H
#define STORE_ABSENCES_H

#include "store/store.h"

struct absences;

/* `writes_max` is a power of two. Returns NULL if memory is short. Release the result with free(). */
struct absences *absences_create(uint32_t writes_max);
/* Call before an evicted item leaves the table. */
void absences_note(struct shard *shard, const struct item *item, uint64_t digest);

/* From now on, evictions in these slots are replicated. The shard stages its writes unless the set is empty. */
void shard_replicate_evictions(struct shard *shard, const struct slot_set *slots);
/*
 * Stages the deletes, as far as there is room. Unless they are `urgent`, they wait a moment for other writes, so that
 * they need no message of their own. Call it outside any group.
 */
void shard_stage_absences(struct shard *shard, const struct now *now, bool is_urgent) ON_WORKER;
/* The round that still lacks some of its deletes, or 0. */
uint64_t shard_unstaged_absences(const struct shard *shard);
/* Call after shard_commit(). Returns the last round that is committed. */
uint64_t shard_commit_absences(struct shard *shard);

/* Any thread, after a miss. Whether the key may have been evicted in a round that is not committed. */
bool shard_absence_is_in_doubt(const struct shard *shard, uint64_t digest);
/* Any thread. The gaps so far, at least those before the last submitted write. */
uint64_t store_absence_gaps(struct store *store, uint32_t shard);

#endif
