/*
 * protection.h - keys that are never evicted, and what a shard does when they fill it.
 *
 * Purpose: the policy says which items are *protected* (base/eviction_policy.h), and they are
 *   in no eviction queue. They may take the shard's memory and table except for a *reserve*, which is used in steps:
 *     none of it       beyond this the shard is *full*. It refuses writes that add data, and says so to leaders
 *     a quarter        the end of writes that put something smaller in the place of a large collection, and of
 *                      deliveries to the consumers of a stream
 *     half             the end of a resync, and of writes that add only an expiry
 *     three quarters   the end of a leader's changes, which were on their way when it learned that
 *   The rest is for pops, which copy their item, and for replies.
 * Replicas: a protected copy is never refused, and may exceed the budget. Instead the control core holds changes back
 *   while store_copy_room() has no room for them (replication/fullness.c), so they are not acknowledged.
 * Over the budget: a load, a takeover, or the writes of several leaders can exceed all these marks. The shard then has
 *   its whole reserve on top of its protected items, so that pops and other removals go on. It stays full meanwhile.
 * Threads: the shard's owner, except where noted. Memory: part of the shard.
 * Invariants: 1. A table has room for PROTECTION_SPARE_KEYS more than its limit, or can grow. That is one group of
 *   changes; a larger one needs store_takes_group(). 2. If a protected copy still cannot be stored, the process ends; a
 *   load fails instead.
 */
#ifndef STORE_PROTECTION_H
#define STORE_PROTECTION_H

#include "base/room_need.h"
#include "store/trees.h"

enum { PROTECTION_SPARE_KEYS = 20 << 10 };

enum fullness { FULLNESS_NONE, FULLNESS_NEARLY, FULLNESS_FULL, FULLNESS_NO_RESYNC };

struct protection {
	uint64_t items, bytes;         /* figures */
	uint64_t evictable_bytes;      /* figure: the part of `bytes` that is pages of evictable keys */
	uint64_t padding;              /* the part of `bytes` that is ARENA_LARGE_PADDING */
	uint64_t empty_limit;          /* of the arena, before the tables had grown */
	uint64_t excess;               /* bytes by which the marks within the reserve are raised */
	uint64_t loaded_excess;        /* the same after the load; a resync may bring as much back */
	uint64_t refused;              /* figure: writes */
	uint64_t wanted_bytes, wanted_keys, wanted_until_ms; /* see protection_want() */
	bool has_lost;                 /* a load could not store a protected item */
	bool loads_all;                /* store_config.loads_all */
	bool overdraws;                /* the item that is being taken may exceed the budget */
	/* for the control core, as of protection_publish() */
	_Atomic int64_t room[2];       /* for changes, and for pages of a resync */
	_Atomic int64_t keys_room;     /* for the items of one group */
	_Atomic int64_t keys_room_max; /* the same once all keys that may be evicted are gone */
	_Atomic uint8_t fullness;
	_Atomic bool fills_table;      /* the table causes that fullness, and not memory */
	_Atomic bool stays_full;       /* no eviction of large values would end that */
	/* from it */
	_Atomic int64_t group_items;   /* of the largest group that waits for keys_room; 0: none does */
	_Atomic bool replicas_sweep;   /* no replica stays full */
	_Atomic bool has_full_slots;
	struct slot_set full_slots;    /* atomic words */
};

/* What some writes would add. */
struct gain {
	int64_t keys, bytes, data;     /* data: the lengths of keys and values */
	int64_t protected_bytes, protected_data;
	int64_t abandoned_pages, abandoned_bytes; /* of collections that lose their heads; the sweep frees them later */
};

/* `sign` is 1 for a new item, and -1 for one that is replaced or removed. `item` may be NULL. */
void gain_add(struct gain *gain, const struct shard *shard, const struct item *item, int sign);
/* Fills in the kind and the gains of a need. */
void gain_describe(const struct gain *gain, struct room_need *need);
/* The bytes and the positions that must be freed before a large write is admitted. */
struct page_count protection_lack(const struct shard *shard, const struct room_need *need, uint64_t overhead);
/* Whether a replica of the slot is full, but only until its nominees are evicted (nominees.h). */
bool protection_awaits_replica(const struct shard *shard, uint16_t slot);
bool protection_admits(const struct shard *shard, const struct gain *gain, uint16_t slot);
/* Whether so many items are admitted even if they replace nothing. That spares the search for what they replace. */
bool protection_surely_admits(const struct shard *shard, uint32_t keys, uint64_t bytes);
/* Counts writes that were not admitted, and whether only the table lacked room for them. */
void protection_count_refusal(struct shard *shard, const struct gain *gain);
/* Whether they fit into the first quarter of the reserve. */
bool protection_lends(const struct shard *shard, const struct gain *gain);
/* Whether a replica like this shard would take a group that stores so many items. */
bool protection_admits_group(const struct shard *shard, uint32_t stores);
/* The same for one item. */
bool protection_has_room_for(struct shard *shard, const struct item *item, uint64_t digest);
/* Likewise, but it may first reclaim what was flushed, and counts a refusal. */
bool protection_admits_item(struct shard *shard, const struct now *now, const struct item *item, uint64_t digest);
/* Whether evictions would be in vain, because so many bytes do not fit beside the protected keys. */
bool protection_rules_out(const struct shard *shard, uint64_t bytes);
/* The most bytes that a step may put in the place of a large collection. */
uint64_t protection_exchange_room(const struct shard *shard);
bool protection_is_nearly_full(const struct shard *shard);
/*
 * Pages are protected, and leave only with their heads. So a large write may lack room long before the shard is nearly
 * full. For a moment after this call, protection_lacks_room() is true while it does.
 */
void protection_want(struct shard *shard, uint64_t bytes);
void protection_want_freed(struct shard *shard, struct page_count lack);
bool protection_lacks_room(const struct shard *shard);
/* False: a small write is surely admitted. */
bool protection_may_refuse(const struct shard *shard);
/* The most that protected items may take before the shard is full, under this limit of the arena. */
uint64_t protection_bytes_max(uint64_t limit);
/* Whether the table may take so much more memory. */
bool protection_lets_grow(const struct shard *shard, int64_t bytes);

/* These three keep the queues and the figures. A replacement has taken the old item's mark. */
void protection_add(struct shard *shard, const struct item *item, int sign);
void protection_replace(struct shard *shard, uint64_t position, const struct item *old, struct item *item,
    uint64_t digest);
void protection_publish(struct shard *shard);
/* Updates the excess, and the shard's overdraft. protection_publish() includes that. */
void protection_follow_excess(struct shard *shard);
/* A replica in sync has applied a part of a large group. Its leaders stage no further one once it is full. */
void protection_follow_group(struct shard *shard);

/* --- any thread ------------------------------------------------------------------------------- */

enum eviction_policy store_eviction(struct store *store);
/* Of the fullest shard. One that is still reclaiming flushed items does not count. */
enum fullness store_fullness(struct store *store);
/* Whether a shard is full even without the large values that may be evicted. */
bool store_stays_full(struct store *store);
/* How many bytes of changes may be on their way to a shard when it gets one more group. Negative: it takes none. */
int64_t store_copy_room(struct store *store, uint32_t shard, bool is_resync);
/* Whether that group may store so many items and bytes. Any of its items may be new. */
bool store_takes_group(struct store *store, uint32_t shard, uint64_t items, uint64_t bytes);
/* Whether evictions can make room in the table for a group of so many items. */
bool store_may_take_group(struct store *store, uint32_t shard, uint64_t items);
/* One thread. Has shard_evict_for_group() make that room, until the next call. */
void store_want_group(struct store *store, uint32_t shard, uint64_t items);
/* One thread. The slots that have a full replica; writes that add data to them are refused. */
void store_set_full_slots(struct store *store, const struct slot_set *slots, bool replicas_sweep);

#endif
