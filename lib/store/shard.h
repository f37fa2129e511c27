/*
 * shard.h - inside of one shard; only files of lib/store include it.
 *
 * Threads: the owner writes; `map`, `floor`, the flush and the fences are read by
 *   every worker, figures by anyone (relaxed).
 * Invariants: 1. every item in `map` came from `arena` and is in no other table.
 *   2. an item leaves `map` before it is retired, and `arena` gets it back only
 *   after a grace period with pins == 0. 3. arena_active + table_bytes <=
 *   budget_bytes, but for protected, reserved and wanted copies, and a forced growth. 4. items <= items_limit.
 *   5. items and retired items together are at most retired.capacity, but for what is staged.
 */
#ifndef STORE_SHARD_H
#define STORE_SHARD_H

#include "base/event_ring.h"
#include "base/version.h"
#include "store/arena.h"
#include "store/chain.h"
#include "store/defrag.h"
#include "store/expiry.h"
#include "store/fence.h"
#include "store/growth.h"
#include "store/keymap.h"
#include "store/nominees.h"
#include "store/protection.h"
#include "store/queues.h"
#include "store/reservation.h"
#include "store/s3fifo.h"
#include "store/sequence.h"
#include "store/slots.h"
#include "store/store.h"
#include "store/taken.h"
#include "store/trees.h"

/*
 * Items that readers may still see: unlinked, waiting for a grace period. They go in and
 * out in order, so one stamp covers a batch: a stamp costs a full fence, which would
 * make every SET wait for its own cache misses.
 */
enum { RETIRE_BATCH = 64, RETIRE_STAMPS = 64 };

struct retire_stamp {
	uint64_t upto;          /* covers the items put before this many */
	uint64_t stamp;         /* reclaim_stamp() after the last of them was unlinked */
};

struct retire_list {
	struct chain chain;     /* records: item low, item high */
	struct chain_pool pool;
	uint64_t limit;         /* replaced items; removals always find room */
	uint64_t overdraft;     /* the part of `limit` that lasts only until the next tick */
	uint64_t loan;          /* the part of `limit` and of `capacity` that a large group has borrowed (loan.h) */
	uint64_t capacity;      /* no new key is stored when there might be more items to retire than this */
	uint64_t bytes;         /* sizes as allocated, of those that were not found pinned: they will be free soon */
	uint64_t put, freed;    /* items ever */
	uint32_t first_stamp, stamp_count;
	uint64_t gathered_ns;   /* when all items last had a stamp, */
	uint64_t gathered_from; /* and what demand.taken was then */
	bool may_gather;        /* store_config.saves_cpu */
	bool is_gathering;      /* no item gets a stamp before the next tick */
	bool is_held;           /* no further item gets a stamp (hold.h) */
	struct retire_stamp stamps[RETIRE_STAMPS]; /* a ring, oldest first */
};

struct departures;
struct hold;
struct staged;
struct write_set;

struct shard {
	/* set once */
	struct keymap *map;
	struct arena *arena;
	const struct flush *flush;  /* the store's */
	struct fence *fence;        /* the store's */
	uint64_t budget_max;        /* this shard's part of the memory for which the tables were made */
	uint64_t floor; /* atomic: versions below were flushed */
	uint32_t watched; /* atomic: how many workers read `events`; 0: nothing is written there. On the cache line that every write reads */
	bool extra_all;   /* as in store_config */
	uint8_t eviction; /* enum eviction_policy */
	bool has_slots;   /* false: it stays empty (store_config.one_writer) */
	struct staged *staged; /* memory for staged writes, or NULL (staged.h) */
	struct event_ring *events; /* keys that have changed */
	struct evicted *evicted;   /* NULL: there is no log (evicted.h) */
	struct absences *absences; /* NULL: the shard cannot stage (absences.h) */
	uint8_t read_period;       /* atomic: the current ITEM_READ_PERIOD (heat.h) */
	struct sequence steps;     /* odd while a step is being published; every lookup reads it */

	/* owner */
	struct version_clock clock __attribute__((aligned(64)));
	struct staged *staging; /* `staged` while writes are staged; NULL: they are published at once */
	struct write_set *write_set; /* the open one, or NULL */
	struct hold *hold;      /* of a paused one, or NULL */
	uint64_t entries;       /* the end of the map's positions */
	uint32_t items_limit;   /* fewer than it has room for */
	struct growth growth;
	struct defrag defrag;
	struct retire_list retired;
	struct s3fifo queue;
	struct expiry expiry;
	struct demand {
		uint64_t taken;        /* bytes of items ever taken */
		uint64_t at_tick;      /* `taken` at the last tick */
		uint64_t from, period; /* what `taken` was when this grace period was the last one over */
		uint64_t reserve;      /* bytes to keep free: as many were lately taken while a grace period passed */
		uint64_t large;        /* the part of taken - from that went to items outside slabs */
		uint64_t in_slabs;     /* like `reserve`, without that part */
		uint64_t eased_ns;     /* when it last fell */
	} demand;
	uint64_t budget_bytes; /* atomic: what holds now */
	uint64_t budget_goal;  /* atomic: what is to hold; any thread writes it (store_resize) */
	uint64_t overdraft_bytes; /* that protected items take beyond their share, and so beyond the budget */
	uint64_t wanted_bytes; /* a SET found no room for these; the tick makes it */
	uint64_t wanted_until_ms;
	uint64_t freeing_ns;   /* shard_is_freeing() */
	uint64_t superseded_bytes; /* of staged items that a later staged write replaces: commits will free them */
	uint64_t stale_floor;  /* items below this version were flushed, and are not in `shown` */
	struct swept {
		uint64_t floor;    /* flushes up to this one were swept out */
		uint64_t fence;    /* and so many fences */
	} swept, sweep;        /* done; and what the sweep under way is for */
	uint64_t sweep_position;
	uint32_t looks_owed;   /* items that evictions have examined beyond their own limit (evict.c) */
	struct taken taken;    /* positions that hold an item */
	struct taken shown;    /* ... that was not flushed: what walks tell of */
	struct slot_counts slots;
	struct trees trees;
	struct taken spared;   /* hot items that eviction has passed and that await their report; only with `staged` */
	uint64_t period_from;  /* the turnover when `read_period` began */
	bool has_reads_to_list; /* atomic (heat.h) */
	uint64_t spared_position; /* where the search in `spared` continues */
	uint64_t author;       /* whose requests are run at the moment (shard_author) */
	struct departures *departures; /* NULL: nobody wants to know them (departures.h) */
	uint64_t last_step;    /* the last staged write that belongs to a step */
	uint32_t queue_rounds; /* how many sweeps of a whole queue have ended */
	uint64_t readers_held_until; /* not 0: `steps` stays odd until this staged write is published */
	uint8_t open_steps;    /* a write set may be committed within a step */
	uint32_t step_keys_max, step_slice; /* as in store_config */
	bool is_installing;    /* atomic: a large write set is being published or staged (write_set.h) */
	bool is_loading;       /* load.c makes the room */
	bool sweep_main;       /* which queue is thinned out next */
	bool cache_flushed;    /* nothing was taken since the arena's cache was emptied */
	uint32_t uncharged_positions; /* whose bookkeeping is not part of table_bytes (sizing.uncharged) */

	/* figures: owner writes, anyone reads (relaxed) */
	uint64_t last_clock __attribute__((aligned(64)));
	uint64_t items, item_bytes, map_bytes, table_bytes, retired_count;
	uint64_t evictions, evictions_table_full, refused_table_full, expired_reclaimed, total_items;
	uint64_t refused_memory, refused_retired;
	uint64_t deletes_applied;     /* items that a leader's deletes have removed */
	uint64_t evictions_inherited; /* 1 after a resync from a node that had evicted keys */
	struct protection protection;
	struct queues queues;

	/* owner, and partly the control core */
	struct reservations reservations;
	struct nominees nominees;
} __attribute__((aligned(64)));

enum status shard_init(struct shard *shard, const struct store_config *config, const struct flush *flush,
    struct fence *fence, struct error *error) MUST_USE ON_MAIN;
void shard_deinit(struct shard *shard) ON_MAIN;

struct deadlines *store_deadlines(const struct store *store);

/* Versions below this are flushed. Any thread. */
uint64_t shard_flushed_below(const struct shard *shard);

/* Owner, before it tells what there is: takes notice of a flush. */
void shard_see_flush(struct shard *shard);

/* The entry, unless the item was flushed or fenced: then readers saw nothing before. */
void shard_write_event(struct shard *shard, uint64_t digest, const struct item *item, uint64_t author) __attribute__((cold));

/*
 * Readers see another item under this key than before, or none. While nobody wants to know that costs a branch, on a cache line that is read for
 * every write anyway. author: who asked for it (shard_set_author); 0: nobody, as with an eviction.
 */
static inline void
shard_report_change(struct shard *shard, uint64_t digest, const struct item *item, uint64_t author)
{
	if (__builtin_expect(__atomic_load_n(&shard->watched, __ATOMIC_RELAXED) != 0, 0))
		shard_write_event(shard, digest, item, author);
}

/* Takes the item that the owner sees at a position out of the table and retires it. */
void shard_unlink(struct shard *shard, uint64_t position, struct item *item, uint64_t digest);

/* The two halves of shard_publish(). If shard_put() fails, the item is still the caller's. */
uint64_t shard_fresh_version(struct shard *shard, const struct now *now);

/* The shard's next versions are above this one. */
static inline void
move_clock(struct shard *shard, uint64_t version)
{
	if (shard->clock.last < version >> VERSION_NODE_BITS)
		shard->clock.last = version >> VERSION_NODE_BITS;
}

bool shard_put(struct shard *shard, const struct now *now, struct item *item, uint64_t digest, uint8_t keeps,
    uint8_t heat);
/* shard_apply(). With a `base`, the copy's value is a patch that fits this item. */
bool shard_store_copy(struct shard *shard, const struct now *now, const struct store_copy *copy, const struct item *base) ON_WORKER;
/* The version that a copy gets here. */
uint64_t shard_copy_version(struct shard *shard, const struct store_copy *copy);
/* Will too few pages be free for `more` bytes, even if retired items free all of theirs? */
bool shard_lacks_pages(const struct shard *shard, uint64_t more);
/* The bytes of free blocks that eviction keeps in the slabs on purpose. */
uint64_t shard_spare_blocks(const struct shard *shard);
/* Evicts up to `limit` items until `more` bytes have room. */
void shard_evict_for(struct shard *shard, const struct now *now, uint64_t more, uint32_t limit);
/* An item of this size has found no room. */
enum store_result shard_refuse(struct shard *shard, const struct now *now, uint64_t bytes);
/* Once a tick: fits the reserve to what writes have taken. */
void shard_follow_demand(struct shard *shard, const struct now *now);
/* Evicts as one shard_take() would. */
void shard_evict_ahead(struct shard *shard, const struct now *now);

/* An item that only has a key, and will be in no table. NULL: there is no room. */
struct item *shard_take_name(struct shard *shard, struct view key);
/* The same in the caller's memory of item_size() bytes, which is aligned to 16. */
struct item *shard_begin_name(uint8_t *memory, struct view key);

/* Evicts one item: first an expired one, or a page that is of no use. Returns the work done, in ordinary evictions; 0 if none may go. */
uint32_t evict(struct shard *shard, const struct now *now);
/* The same, but it stops at a large value if the shard will have room for `more` bytes without that. */
uint32_t evict_for_bytes(struct shard *shard, const struct now *now, uint64_t more);
/* Whether only a commit, a grace period, or the reserve for a burst of writes keeps `more` bytes from fitting. */
bool shard_lacks_briefly(const struct shard *shard, uint64_t more);
/* Like evict(), because the table is full. Returns false if nothing could go. */
bool evict_for_table(struct shard *shard, const struct now *now);
/* Evicts the item at a position. */
void evict_item(struct shard *shard, struct item *item, uint64_t position, uint64_t digest);
/* Whether evict() has anything to take. */
bool evict_is_possible(const struct shard *shard);
/* An item of this version was evicted from one of the queues. Spares those that eviction must have passed before. */
void evict_pass_survivors(struct shard *shard, bool in_main, uint64_t version);
/* Whether the tick would evict. */
bool shard_is_overfull(const struct shard *shard);
/* Takes back an item that has expired or is hidden. */
void evict_gone(struct shard *shard, struct item *item, uint64_t position);
/* Whether an item is gone, and nobody needs it any more. */
bool evict_is_due(const struct shard *shard, const struct now *now, const struct item *item);
/* Looks at up to `limit` positions whose time has come; returns how many items it took back. */
uint32_t evict_expired(struct shard *shard, const struct now *now, uint32_t limit);
/* Takes flushed and forgotten expired items back, `limit` positions a call, when there may be any. */
void evict_swept(struct shard *shard, const struct now *now, uint32_t limit);
/* Whether there are none: what has expired since then waits in the wheel. */
bool evict_has_swept(const struct shard *shard);
/* Thins one chunk of a queue out. */
void evict_sweep_queue(struct shard *shard);

/* The table is expected to have `positions`, and has at most `positions_max`. */
enum status retire_init(struct retire_list *list, uint64_t positions, uint64_t positions_max, uint64_t staged_max,
    struct error *error) MUST_USE;
/* There is room for an item that another one replaces. */
bool retire_has_room(const struct retire_list *list);
/* Raises the limit for a write set, so that it takes no room from the other writes of its burst. */
void retire_overdraw(struct retire_list *list, uint32_t items);
void retire_put(struct retire_list *list, struct item *item);
/* The next item's grace period is over. */
bool retire_has_free(struct retire_list *list);
/* Asks for a grace period for what was put since the last stamp. */
void retire_stamp(struct retire_list *list);
/* Once a poll: the same, unless the items can as well wait for more. */
void retire_tick(struct shard *shard, const struct now *now);
/* Frees up to `limit` items whose grace period is over. */
void retire_free(struct shard *shard, uint32_t limit);

static inline bool
retire_is_long(const struct retire_list *list)
{
	return list->chain.count > list->limit / 4;
}

static inline void
figure_set(uint64_t *figure, uint64_t value)
{
	__atomic_store_n(figure, value, __ATOMIC_RELAXED);
}

static inline void
figure_add(uint64_t *figure, uint64_t n)
{
	figure_set(figure, __atomic_load_n(figure, __ATOMIC_RELAXED) + n);
}

static inline uint64_t
figure_read(const uint64_t *figure)
{
	return __atomic_load_n(figure, __ATOMIC_RELAXED);
}

/* The highest version that the shard has given or followed. */
static inline uint64_t
shard_last_version(const struct shard *shard)
{
	return shard->clock.last << VERSION_NODE_BITS | shard->clock.node;
}

/* Updates table_bytes. */
void shard_count_tables(struct shard *shard);

/* The arena's active pages may reach this many bytes. */
static inline uint64_t
shard_arena_limit(const struct shard *shard)
{
	const uint64_t bytes = shard->budget_bytes + shard->overdraft_bytes;

	return bytes > shard->table_bytes ? bytes - shard->table_bytes : 0;
}

/* As the arena counts it. */
static inline uint64_t
item_bytes(const struct item *item)
{
	return arena_cost(item_taken(item));
}

/* The longest value that fits the size class of a page with this one. */
static inline uint32_t
page_class_room(uint32_t len)
{
	return (uint32_t)arena_rounded(ITEM_HEADER_LEN + PAGE_KEY_LEN + (size_t)len) - ITEM_HEADER_LEN - PAGE_KEY_LEN;
}

/* About what the pages of a head take. A sorted set has each member in two trees. */
static inline uint64_t
head_weight(const struct tree_head *head)
{
	const uint64_t len_max = 1ull << 36, page_overhead = 128; /* any protocol can forge a head */

	return (head->flat_len < len_max ? head->flat_len : len_max) * (head->roots[0] && head->roots[1] ? 2 : 1) +
	    head->pages * page_overhead;
}

/*
 * What an item counts for in the eviction queues. A head stands for its pages too. They are estimated from the head,
 * because a weight must not change while pages come and go.
 */
static inline uint64_t
item_weight(const struct item *item)
{
	struct tree_head head;

	if (!item_is_head(item))
		return item_bytes(item);
	head = item_head(item);
	return item_bytes(item) + head_weight(&head);
}

/* An item that replaces another one takes its place in the queue. A write is a use of the key like a read. */
static inline void
item_inherit_use(struct item *item, const struct item *old)
{
	const uint8_t freq =
	    __atomic_load_n(&old->freq, __ATOMIC_RELAXED) & (ITEM_READ_PERIOD | ITEM_UNREPORTED | ITEM_FREQ_MASK);

	item->freq = (uint8_t)((item->freq & ITEM_FETCHED) | (freq + ((freq & ITEM_FREQ_MASK) < S3FIFO_FREQ_MAX)));
	item->mark = (uint8_t)((item->mark & ITEM_MARK_OWN) | item_queue(old));
}

static inline void
shard_count_demand(struct shard *shard, uint64_t bytes)
{
	shard->demand.taken += bytes;
	if (bytes >= ARENA_LARGE_MIN)
		shard->demand.large += bytes;
}

/* Whether there may be one more item: each has to find a place on the retire list one day. */
static inline bool
shard_has_place(const struct shard *shard)
{
	return shard->items + shard->retired.chain.count < shard->retired.capacity;
}

/* Whether an item is never evicted. */
static inline bool
shard_protects(const struct shard *shard, const struct item *item)
{
	return eviction_covers(shard->eviction, item_protector(item));
}

/* Whether an item is in an eviction queue. */
static inline bool
shard_queues(const struct shard *shard, const struct item *item)
{
	return !shard_protects(shard, item) && !item_is_page(item);
}

static inline bool
item_expired(const struct item *item, uint64_t wall_ms)
{
	uint64_t expiry_ms = item_expiry_ms(item);

	return expiry_ms != 0 && expiry_ms <= wall_ms;
}

/* Whether it was flushed, or is behind its slot's fence. Any thread. */
static inline bool
shard_hides(const struct shard *shard, const struct item *item, uint64_t flushed_below)
{
	return item->version < flushed_below || fence_hides(shard->fence, item);
}

/* No item that is to be found: it has expired, or is hidden. Any thread. */
static inline bool
shard_gone(const struct shard *shard, const struct item *item, uint64_t wall_ms)
{
	return item_expired(item, wall_ms) || shard_hides(shard, item, shard_flushed_below(shard));
}

#endif
