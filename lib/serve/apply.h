/*
 * apply.h - applies changes (proto/peer/change.h) to a worker's shard, for replicas (repl_job.h) and logs (load.h).
 *
 * Threads: the worker's lcore, between its bursts. Memory: the shard's.
 */
#ifndef SERVE_APPLY_H
#define SERVE_APPLY_H

#include "proto/peer/change.h"
#include "proto/repl_job.h"
#include "serve/state.h"

enum { APPLY_BATCH = 32 }; /* changes whose memory is prefetched together */

struct apply_batch {
	struct change changes[APPLY_BATCH];
	uint64_t digests[APPLY_BATCH]; /* of the keys that are set or deleted */
	uint32_t count;
	bool is_load;                  /* set by the caller: most keys are new, and other workers' are left out */
};

/*
 * Whether this worker owns the change's slot. A faulty node may send a key with the wrong slot; that is skipped. A
 * single node loads a page under the slot of its head (log/strays.h).
 */
static inline bool
apply_is_own(const struct serve *serve, const struct change *change)
{
	return serve_owner(serve, change->slot) == serve->config.worker &&
	    (change->kind == CHANGE_OUTCOME || slot_of_key(change->key) == change->slot ||
	    (!serve->config.ring && key_is_page(change->key)));
}

/* Versions below this are flushed in the slot and database of a change with a key. */
static inline uint64_t
apply_hidden_below(const struct serve *serve, const struct change *change)
{
	return shard_hidden_below(serve->shard, key_database(change->key), change->slot);
}

/*
 * Parses the next changes and looks this worker's keys up together, so that the cache misses overlap. The items that
 * are found are not used, because an earlier change of the batch may replace them.
 */
void apply_prefetch(struct serve *serve, const struct now *now, struct reader *in, struct apply_batch *batch) ON_WORKER;
/*
 * Applies any change but a COMPARE. It skips the keys of other workers. A patch that does not fit removes its key.
 * Returns the PATCH_RESULTS of such a patch, and otherwise 0.
 */
uint8_t apply_change(struct serve *serve, const struct now *now, const struct repl_job *job,
    const struct change *change, uint64_t digest) ON_WORKER;
/* Removes items of `slots` from *position on, in at most `steps` steps. Returns true when the slots are empty. */
bool apply_clear(struct serve *serve, const struct slot_set *slots, uint64_t *position, uint32_t steps) ON_WORKER;
/* The item of a SET, with its expiry converted to this node's clock. */
struct store_copy apply_copy_of(const struct now *now, const struct repl_job *job, const struct change *change,
    uint64_t digest);

/* The live item of a key in this worker's shard, or NULL. */
static inline ON_WORKER const struct item *
apply_find(struct serve *serve, const struct now *now, struct view key)
{
	return shard_now(serve->shard, now, key, store_digest(serve->config.store, key));
}

#endif
