/*
 * reap.h - frees the pages of large collections that are not whole (trees.h).
 *
 * Purpose: deleting a key takes constant time. Its pages go a few at a time, between requests.
 * Threads: the shard's owner, while no write set is open. Memory: none.
 */
#ifndef STORE_REAP_H
#define STORE_REAP_H

#include "store/store.h"

/* Whether the table has a head and all pages of a collection. True as well if it has nothing of it. */
bool shard_has_whole(const struct shard *shard, const struct tree_name *name) ON_WORKER;
/* How many pages of it the table has, with or without a head. */
uint32_t shard_tree_pages(const struct shard *shard, const struct tree_name *name) ON_WORKER;
/* The memory that a collection takes beside its head, without what an open write set changes. */
uint64_t shard_tree_bytes(const struct shard *shard, const struct tree_name *name) ON_WORKER;
/* Evicts the head of a collection that lacks a page, at `key` or at its last known key. False: there is none. */
bool shard_evict_tree(struct shard *shard, const struct now *now, const struct tree_name *name,
    struct view key) ON_WORKER;

/* The sweep, by the slot's leader. */

/* False until the shard has had a head or a page. */
bool shard_has_trees(const struct shard *shard);
/* The slot of the next collection that should go: a suspect, or one that a selective policy needs the memory of. */
bool reap_next(const struct shard *shard, uint16_t *slot) ON_WORKER;
/* Whether other owners may still complete it (wanted.h). */
bool reap_next_is_wanted(const struct shard *shard) ON_WORKER;
/* How many of `limit` background writes may be staged now. */
uint32_t reap_staging_allows(const struct shard *shard, uint32_t limit);
/* Removes up to `limit` of the next one's items. Returns its steps; 0: too many writes wait for a commit. */
uint32_t reap_some(struct shard *shard, const struct now *now, uint32_t limit) ON_WORKER;
/*
 * The same for a replica, if no head is expected any more. A leader that has evicted pages sends no deletes for
 * them. Returns 0 if they must stay.
 */
uint32_t reap_abandoned(struct shard *shard, uint32_t limit, bool is_in_sync) ON_WORKER;
/*
 * Sets it aside instead, until it changes or is recalled, and nominates it if the shard needs its memory (nominees.h).
 * Returns false if that must wait.
 */
bool reap_nominate(struct shard *shard, const struct now *now, bool is_in_sync) ON_WORKER;
void reap_recall(struct shard *shard) ON_WORKER;
/* Evicts a collection that a replica has nominated, unless it is protected by now. */
void reap_nominee(struct shard *shard, const struct now *now, const struct tree_name *name) ON_WORKER;

/* For lib/store. */

/* Whether the sweep is about to free protected memory. */
bool reap_will_free(const struct shard *shard);
/* Evicts one page of a suspect. Unless `is_urgent`, it spares those that are wanted or may still become whole. */
bool reap_evict(struct shard *shard, bool is_urgent);
bool reap_can_evict(const struct shard *shard);

#endif
