/*
 * wanted.h - popular collections of which a shard has only a part (trees.h).
 *
 * Purpose: a resync brings pages in any order, and the repair of a hot key (replication/hot.h) first brings only its
 *   head. Eviction would take such a part as useless, and a leader's sweep would then delete the collection at all
 *   owners. So a suspect is *wanted* if another owner has called it popular. Eviction spares it while the shard has
 *   anything else, the sweep waits for it, and the node fetches what it lacks (serve/redis/pages/fetch.h).
 * The end: it becomes whole, its head is removed or evicted as cold, or no page comes for WANTED_PATIENCE_MS.
 * Overdrafts: a replica drops copies while evicted memory awaits its grace period, and one dropped page would cost a
 *   whole collection. So heads, and the pages of popular collections, may exceed the budget by 1/WANTED_OVERDRAFT_PART.
 * Only with EVICTION_ALL, because the other policies never evict a page.
 * Threads: the shard's owner, while no write set is open. Memory: none.
 */
#ifndef STORE_WANTED_H
#define STORE_WANTED_H

#include "store/store.h"

enum { WANTED_PATIENCE_MS = 3000, WANTED_OVERDRAFT_PART = 32 };

struct tree_record;

struct wanted {
	struct tree_name name;
	uint32_t roots[2];    /* 0 if the shard has not seen a head */
	uint32_t pages;       /* that the head names */
	uint32_t page_len;    /* the mean of those that it has; 0: it has none */
	bool is_empty;        /* the shard has neither its head nor a page */
};

/* The heat of the collection of a page's key, for another owner that gets the page. */
uint8_t wanted_heat_of(const struct shard *shard, struct view page) ON_WORKER;

/* How many collections are wanted, but at most `most`. */
uint32_t wanted_count(const struct shard *shard, uint32_t most) ON_WORKER;
/* The wanted collection whose turn it is. Returns false if there is none. */
bool wanted_next(struct shard *shard, struct wanted *wanted) ON_WORKER;
/* Returns false if this one is not wanted any more. */
bool wanted_find(const struct shard *shard, const struct tree_name *name, struct wanted *wanted) ON_WORKER;
/* Other owners have been asked for all that it lacks. Gives it up if that has long been in vain. */
void wanted_note_asked(struct shard *shard, const struct now *now, const struct tree_name *name) ON_WORKER;
/* A request needs this collection, which gets the next turn. Returns false if its pages are not expected. */
bool wanted_await(struct shard *shard, const struct now *now, const struct tree_name *name) ON_WORKER;

/* For lib/store. */

/* Whether a copy from another owner may exceed the budget. */
bool wanted_may_overdraw(const struct shard *shard, const struct store_copy *copy, uint32_t value_len) ON_WORKER;
/* The collection of a head or a page in the table is popular. */
void wanted_add(struct shard *shard, const struct item *item);
/* Makes it an ordinary suspect. That may free the record. */
void wanted_drop(struct shard *shard, struct tree_record *record);

#endif
