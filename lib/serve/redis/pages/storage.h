/*
 * storage.h - connects large collections (collection/paged.h) and strings (string.h) with the shard of their owner.
 *
 * Purpose: reads their pages, and writes the changed ones into the open write set, or back to their own items.
 * A collection that lacks a page counts as evicted. The command that finds this gets FAULT_MISSING, and is aborted.
 *   storage_evict_missing() then removes the head, and the command runs again. fetch.h has the exception.
 * Threads: the owner. Memory: part of the attempt.
 */
#ifndef SERVE_REDIS_PAGES_STORAGE_H
#define SERVE_REDIS_PAGES_STORAGE_H

#include "collection/paged.h"
#include "serve/state.h"
#include "store/write_set.h"

struct storage {
	struct page_source source;
	struct serve *serve;
	const struct now *now;
	struct write_set *writes;
	struct tree_name name;           /* of the last collection that was opened, or lacked a page */
	uint32_t key_len;
	uint64_t open_write;             /* the first one of the open pages that stay in place; 0: none does */
	struct page_undo undo;
	uint8_t key[STORED_KEY_LEN_MAX]; /* of the last one that was opened */
};

struct page_source storage_source(const struct serve *serve);
/* Call it at the start of each attempt. `writes` is NULL if no set is open. */
void storage_begin(struct storage *storage, struct serve *serve, const struct now *now, struct write_set *writes);
/* An empty workspace in `region` for one command. */
struct workspace storage_workspace(struct storage *storage, struct writer region, struct allowance *allowance);

/* The head in the value of `key`. Fails the workspace if the shard lacks some of its pages. */
struct tree_head storage_head(struct workspace *space, struct view key, struct view value) ON_WORKER;
/*
 * Writes the changed pages of a collection, and returns the value of its head. The caller stores that under `key`,
 * unless no element is left. After a fault the write set must be aborted; with FAULT_CALLER its state says why.
 */
struct view storage_write(struct paged *paged, struct view key, uint8_t room[TREE_HEAD_LEN_MAX]) ON_WORKER;

/* For string.c. These fail the workspace. */
bool storage_admits_string(struct workspace *space, uint64_t bytes);
struct tree_name storage_new_name(struct workspace *space, struct view key);
struct item *storage_take_page(struct workspace *space, const struct tree_name *name, uint32_t number,
    uint32_t len) ON_WORKER;
void storage_put_page(struct workspace *space, struct item *page) ON_WORKER;

/*
 * For a command that changes one collection and nothing else. If the shard allows changes in place
 * (store/page_items.h), the command must end with storage_rewrite() or with pages_undo() of `undo`.
 */
void storage_allow_rewrites(struct storage *storage, const struct tree_name *name) ON_WORKER;
/* Chooses the changed pages that keep their items. storage_write() leaves those out. Returns whether all do. */
bool storage_plan_rewrites(struct paged *paged) ON_WORKER;
/* Copies them back, right after the new head was published. */
void storage_rewrite(const struct paged *paged) ON_WORKER;

/* While no write set is open. Returns whether the request should run again. */
bool storage_evict_missing(struct storage *storage) ON_WORKER;

/* Whether the formats of feature level 11 may be stored. */
bool storage_has_level_11(const struct serve *serve);

#endif
