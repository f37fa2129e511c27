/*
 * page_items.h - the owner finds the pages of large collections (base/tree_format.h), and changes them in place.
 *
 * Purpose: no client can name a page, and no response refers to one. So the owner needs no digest to find a page, and
 *   mostly no new item to change it.
 * How: a page is found in its collection's directory (trees.h). Its item may have spare bytes behind the value, so that
 *   the next changes fit. shard_may_rewrite() and shard_may_patch_page() decide whether anybody could notice.
 * Threads: the shard's owner. Memory: at most PAGE_SPARE_MAX bytes for each page, beyond its size class.
 */
#ifndef STORE_PAGE_ITEMS_H
#define STORE_PAGE_ITEMS_H

#include "store/store.h"

enum { PAGE_SPARE_MAX = 128, PAGE_WISHES_MAX = 128 };

struct page_wish {
	struct tree_name name;
	uint32_t number;         /* 0: none is wanted */
	const struct item *page; /* the result; NULL: there is none */
};

/* As shard_find(). Also starts to load the page's bytes. */
struct item *shard_find_page(const struct shard *shard, const struct tree_name *name, uint32_t number) ON_WORKER;
/* Only starts to load pages, without regard to flushes and write sets. Needs shard_has_trees(). */
void shard_load_pages(const struct shard *shard, struct page_wish *wishes, uint32_t count) ON_WORKER;
/* Starts to load what the commit of a page's item will read. */
void shard_prefetch_write(const struct shard *shard, uint64_t digest) ON_WORKER;
/* As shard_take_plain(), with room for at least `spare` more bytes. */
enum store_result shard_take_page(struct shard *shard, const struct now *now, struct view key, uint32_t len,
    uint32_t spare, struct item **page) MUST_USE ON_WORKER;

static inline struct view
page_value(const struct item *page)
{
	return view_of(page->bytes + PAGE_KEY_LEN, page->value_len);
}

static inline struct item *
page_of_value(const uint8_t *value)
{
	return (struct item *)(uintptr_t)(value - PAGE_KEY_LEN - ITEM_HEADER_LEN);
}

/* Whether a collection's pages may change in place, until the owner begins another command. */
bool shard_may_rewrite(const struct shard *shard, const struct tree_name *name) ON_WORKER;
/* The same for one page, and a patch that is not staged: from a leader, or from the log. */
bool shard_may_patch_page(const struct shard *shard, const struct tree_name *name, uint64_t digest) ON_WORKER;
/*
 * With staged writes, a page may change in place while its write is *open*: nobody else has seen that write, and the
 * next one will be in its run (staged.h). So the pages near a tree's root are staged once in a round, instead of once
 * for each command. Returns the number of the open write, or 0.
 */
uint64_t shard_find_open_page(const struct shard *shard, const struct tree_name *name,
    const struct item *page) ON_WORKER;
/* Whether that write is still open. The command's head must then be published at once, without evicting anything. */
bool shard_is_open(const struct shard *shard, uint64_t write) ON_WORKER;
/* Right after that head: makes it one group with the open write, so that no replica applies only one of them. */
void shard_join_open(struct shard *shard, uint64_t write) ON_WORKER;
/* Whether the item has room for a value of this length. One of a lower size class may leave `spare` bytes. */
bool page_fits(const struct item *page, uint32_t len, uint32_t spare);
/*
 * As shard_publish_successor(), for a head whose pages all stay in place. Also fails if `old` has left the table, or
 * has other roots.
 */
bool shard_update_head(struct shard *shard, const struct now *now, struct item *old, uint64_t digest,
    const struct tree_head *head) MUST_USE ON_WORKER;
/* Right after a head was published: returns its version, which each page that changes in place must get. */
uint64_t shard_begin_rewrites(const struct shard *shard, const struct tree_name *name) ON_WORKER;
/* Gives a page a value that fits. */
void page_rewrite(struct item *page, struct view value, uint64_t version) ON_WORKER;

#endif
