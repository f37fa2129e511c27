/*
 * trees.h - which heads and pages of large collections (base/tree_format.h) a shard has.
 *
 * Purpose: a collection is *whole* if the shard has its head, and as many pages as that names. Any other is a
 *   *suspect*: its key was deleted, replaced, evicted or has expired, or a resync has brought only a part so far. The
 *   records follow the table, so nothing of them is logged or replicated.
 * Directory: a record's groups have the addresses of its pages as the owner sees them, staged or not (page_items.h).
 * Who frees pages: the slot's leader sweeps suspects away with ordinary deletes (reap.h). A replica must not, because a
 *   resync may bring pages first, and a takeover may undo a DEL.
 * Eviction: pages are in no queue. The head has their weight (item_weight), and a collection leaves when its head does.
 *   With EVICTION_ALL a shard that is short of memory first takes the pages of suspects, also as a replica, but spares
 *   the popular ones (wanted.h). Under the other policies pages are protected (nominees.h).
 * Dropping: a load and a resync bring the pages of all collections mixed. So a shard remembers the collections that it
 *   has begun to evict, and their later pages go first. Otherwise it would end with a part of each, and no whole one.
 * Threads: the shard's owner.
 * Memory: malloc, counted in the shard's tables; about 200 bytes for each collection, and 9 for each page.
 */
#ifndef STORE_TREES_H
#define STORE_TREES_H

#include "store/calendar.h"
#include "store/page_items.h"

enum { TREE_GROUP_PAGES = 64, TREES_RECENT = 1024 };

/* A circular list; a link that is in none points to itself. */
struct tree_link {
	struct tree_link *next, *previous;
};

struct page_count {
	uint64_t pages, bytes;
};

/* The pages of one collection that have the same number / TREE_GROUP_PAGES. */
struct tree_group {
	struct tree_group *next; /* in the bucket */
	struct tree_record *record;
	struct tree_link link;   /* in the record's `groups`, while it has pages */
	uint64_t present;
	uint64_t *pages;         /* page_word() for each bit of `present`, so that a group with few pages is small */
	uint32_t index;
};

struct tree_record {
	struct tree_group first;  /* index 0; the record is found by it */
	struct tree_name name;
	struct tree_link groups;
	struct tree_link duty;    /* in `suspects`, `expiring` or `parked` */
	struct tree_link victim;  /* in `victims` or `wanted` */
	uint64_t changed_ms;      /* when it last got a page or a head as a suspect */
	uint64_t asked_ms;        /* since when other owners have been asked for its pages in vain; 0: they have not */
	uint64_t leaving_ms;      /* when it last began to leave, or lost a page */
	uint64_t bytes;           /* of its pages, as allocated */
	uint64_t first_ms;        /* of the last head, like the next three; 0: none of its fields expires */
	uint32_t roots[2];
	uint8_t *key;             /* NULL: it has had no head */
	uint32_t key_len;
	uint32_t heads, pages, named_pages;
	uint32_t calendar_place;  /* 0: none */
	bool is_evictable;        /* its last head was not protected */
	bool is_wanted;           /* wanted.h */
	bool is_leaving, is_passing; /* it counts in `leaving`, and in `passing` */
	bool is_doomed;           /* no head is expected any more */
	bool owes_removal;        /* its head has left without a write, so replicas may still have it */
};

/* A page that was looked up lately. That takes one load, and the way through its group takes four. */
struct recent_page {
	uint64_t id;
	uint64_t rest;     /* number, tag and database; 0: the entry is empty */
	struct item *page;
};

struct trees {
	struct recent_page *recent;  /* TREES_RECENT, with the buckets */
	struct tree_group **buckets; /* NULL before the first collection */
	uint32_t *dropped;           /* a fingerprint for each bucket, or 0; a newer one replaces an older one */
	uint32_t mask;
	uint8_t secret[16];
	struct tree_link suspects;
	struct tree_link expiring; /* whole ones that a selective policy may evict, by their last writes */
	struct tree_link parked;   /* of those two and the calendar, the ones that must wait, as for another leader */
	struct tree_link victims;  /* suspects with pages: first the doomed ones, then by `changed_ms` */
	struct tree_link wanted;   /* the popular suspects instead */
	struct calendar calendar;
	struct snapshot *snapshots; /* snapshot.h */
	uint64_t kept_bytes;        /* by those */
	uint64_t reply_bytes;       /* snapshots_note_replies() */
	struct page_count leaving;  /* with a selective policy: what the sweep is about to free */
	struct page_count passing;  /* what the sweep can free: it has no head, or one that is not protected */
	uint64_t queued_heads;      /* in the eviction queues */
	uint64_t now_ms;           /* of the last tick */
	uint64_t bytes;
	uint64_t pages;            /* figure */
};

#define TREE_OF(link, type, member) ((type *)(void *)((char *)(link) - offsetof(type, member)))

static inline bool
tree_link_is_alone(const struct tree_link *link)
{
	return link->next == link;
}

/* Moves a link in front of another one. That is the end of a list, if the other one is the list itself. */
void tree_link_move(struct tree_link *link, struct tree_link *next);

void trees_init(struct trees *trees, const uint8_t secret[16]);
void trees_deinit(struct trees *trees);

/* A page or a head has entered the table, or left it. `is_popular`: another owner says so of its collection. */
void trees_add(struct shard *shard, const struct item *item, bool is_popular);
void trees_remove(struct shard *shard, const struct item *item);
/* Both items are pages, or either may be a head. */
void trees_replace(struct shard *shard, const struct item *old, const struct item *item);
/* A head is about to leave without a write. */
void trees_doom(struct shard *shard, const struct item *head);
/* Eviction has given a collection up, until it is whole or wanted again; and whether it has. */
void trees_set_dropped(struct trees *trees, const struct tree_name *name, bool is_dropped);
bool trees_is_dropped(const struct trees *trees, const struct tree_name *name);

/* The slow path of trees_page(). */
struct item *trees_load_page(const struct trees *trees, const struct tree_name *name, uint32_t number);

static inline struct recent_page *
trees_recent(const struct trees *trees, uint64_t id, uint32_t number)
{
	return &trees->recent[(id + number) % TREES_RECENT];
}

static inline uint64_t
recent_page_rest(const struct tree_name *name, uint32_t number)
{
	return 1ull << 63 | (uint64_t)name->database << 48 | (uint64_t)name->tag << 32 | number;
}

/* NULL: the page was not looked up lately. */
static inline struct item *
trees_recent_page(const struct trees *trees, const struct tree_name *name, uint32_t number)
{
	const struct recent_page *recent = trees_recent(trees, name->id, number);

	return recent->id == name->id && recent->rest == recent_page_rest(name, number) ? recent->page : NULL;
}

/* NULL: the shard lacks the page. Starts to load one that was not looked up lately. */
static inline struct item *
trees_page(const struct trees *trees, const struct tree_name *name, uint32_t number)
{
	struct item *page = trees->recent ? trees_recent_page(trees, name, number) : NULL;

	return page || !trees->recent ? page : trees_load_page(trees, name, number);
}

/* The same for several, in a shard that has had a head. */
void trees_load_pages(const struct trees *trees, struct page_wish *wishes, uint32_t count);
/* Of a record that has pages. */
struct item *trees_any_page(const struct tree_record *record);
struct tree_record *trees_find(const struct trees *trees, const struct tree_name *name);
/* Adds a record's pages to `leaving`, or takes them out. */
void trees_set_leaving(struct trees *trees, struct tree_record *record, bool is_leaving);
/* Puts a record on the lists that its state asks for, and frees it if nothing is left. */
void trees_file(struct shard *shard, struct tree_record *record);

static inline bool
tree_is_whole(const struct tree_record *record)
{
	return record->heads > 0 && record->pages == record->named_pages;
}

#endif
