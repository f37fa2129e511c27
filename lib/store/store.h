/*
 * store.h - the shards of a node: tables, memory, eviction, expiry.
 *
 * Purpose: any worker reads any shard under RCU; the owner alone writes it.
 * Threads: "owner" functions only on the shard's owner lcore; "reader"
 *   functions on any registered RCU reader (reclaim.h), and what they return
 *   lives until that reader's next quiescent state. No locks.
 * Memory: every item comes from its shard's arena; the budget bounds arenas'
 *   active pages + tables + uploads (items taken and not yet published).
 */
#ifndef STORE_STORE_H
#define STORE_STORE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/database.h"
#include "base/event_ring.h"
#include "base/eviction_policy.h"
#include "base/now.h"
#include "base/outcome.h"
#include "base/progress.h"
#include "base/roles.h"
#include "base/status.h"
#include "ring/slot.h"
#include "store/flush.h"
#include "store/item.h"

struct keymap_ops;

enum { STORE_STEP_KEYS = 1 << 20, STORE_STEP_SLICE = 1024 };

struct store_config {
	const struct keymap_ops *table; /* &keymap_rte_hash, or NULL for the compact table */
	uint32_t shard_count;        /* 1..WORKER_MAX */
	bool one_writer;             /* shard 0 has all slots and the whole budget, and the others stay empty */
	uint64_t memory_bytes;       /* budget of all shards together */
	uint64_t items_max;          /* all shards; 0: from memory and expected_item_size */
	uint32_t expected_item_size; /* bytes of key + value, for sizing tables */
	uint32_t page_size;          /* of collections, which an rte_hash without items_max has room for; 0: none */
	bool grows;                  /* a compact table without items_max starts small and grows (growth.h) */
	bool grows_on_huge_pages;    /* transparent ones */
	bool saves_cpu;              /* a few retired items may wait some milliseconds for others (retire_tick) */
	enum eviction_policy eviction;
	bool loads_all; /* the log may be of a weaker policy, so a load keeps protected items beyond the budget */
	uint16_t node;               /* node index in versions, 0..1023 */
	[[gnu::nonstring]] uint8_t secret[16]; /* of the keyed hash; random per process */
	bool extra_all;              /* every item has a struct item_extra, so that its reads can be noted */
	uint32_t staged_max;         /* writes of a shard that may be staged at once; 0: there are no replicas to wait for */
	uint32_t step_keys_max;      /* of a large write set (write_set.h), at most STORE_STEP_KEYS; 0: none */
	uint32_t step_slice;         /* for tests: its keys that one round handles; 0: STORE_STEP_SLICE */
	uint64_t overhead_max;       /* bytes that large writes may take beside the budget (reservation.h); 0: any */
	bool (*share)(void *memory, uint64_t len); /* makes items' pages known to devices (arena.h); NULL: none reads items */
	void (*before_shard)(void *context, uint32_t shard); /* may choose the socket of its memory; or NULL */
	void *context;
};

struct store;
struct shard;

enum { SHARD_EVICT_MAX = 64 }; /* evictions of one call; a SET that needs more waits for the next rounds (shard_make_room) */

enum store_result {
	STORE_OK = 0,
	STORE_NO_MEMORY, /* even after the evictions allowed */
	STORE_TOO_LARGE,
};

/* Whether the tables fit the budget, as store_create() requires. Any thread. */
enum status store_check_config(const struct store_config *config, struct error *error) MUST_USE;
/* Creates all shards, or NULL with *error. Main thread, after EAL start. */
struct store *store_create(const struct store_config *config, struct error *error) MUST_USE ON_MAIN;
/* No reader or owner may be left. */
void store_destroy(struct store *store) ON_MAIN;
struct shard *store_shard(struct store *store, uint32_t index);
uint32_t store_shard_count(const struct store *store);
/* How many shards hold keys: all, or only the first. */
uint32_t store_writer_count(const struct store *store);
/* The lowest slot of a shard, or SLOT_COUNT if it has none. Its slots are store_writer_count() apart. */
uint32_t store_first_slot(const struct store *store, uint32_t shard);

/* Of the node's large groups. Any thread. */
struct group_progress *store_progress(struct store *store);

/* Bytes of DPDK memory that store_create needs for its tables, to size EAL's with. */
uint64_t store_table_bytes(const struct store_config *config);
/* Whether its tables are rte_hashes, which cannot be as large as the configuration asks for. */
bool store_lacks_entries(const struct store_config *config);
/* Whether the pages of collections make the tables larger than expected_item_size does. */
bool store_has_page_room(const struct store_config *config);

/* Keyed digest of a key (SipHash-1-3 under the secret). Any thread. */
uint64_t store_digest(const struct store *store, struct view key);
/* The same for four keys, which is faster than one by one. */
void store_digest_four(const struct store *store, const struct view keys[4], uint64_t digests[4]);

/* A key to look up; shard = slot mod store_writer_count(). */
struct lookup {
	struct view key;
	uint64_t digest;
	uint32_t shard;
	bool is_hint; /* only its cache lines are wanted, so nobody waits for the item, and it counts as missing */
};

/*
 * Reader. Looks up n <= LOOKUP_BATCH_MAX keys at once with prefetching;
 * items[i] is the live item (full key compared, not expired at now, neither
 * flushed nor fenced) or NULL; *expired gets bit i when a miss was an expired item.
 * Returns bit s if the lookups in shard s may have seen a part of a step (shard_begin_step).
 */
uint32_t store_find(const struct store *store, const struct now *now, const struct lookup *lookups,
    uint32_t n, const struct item **items, uint64_t *expired) ON_WORKER;

/* Reader. Counts a read for eviction: one relaxed store below saturation, else nothing. */
void item_read(const struct item *item) ON_WORKER;

/*
 * Any thread. With a when_ms of 0, or in the past, whatever was stored before the call is gone when it returns, and
 * whatever is stored after it stays, though the workers' clocks may differ. A later when_ms is a delayed flush.
 */
void store_flush(struct store *store, const struct now *now, uint64_t when_ms);
/* Any thread, before it reads. Carries the delayed flush out in this scope, if that is due. */
bool store_flush_is_due(const struct store *store, const struct now *now);
void store_run_delayed_flush(struct store *store, const struct now *now, uint8_t scope);
/* Any thread. Also the node's deadline (deadline.h). */
void store_cancel_delayed_flush(struct store *store);
/*
 * Owner of this shard, which stages. The same as a write of the shard, for a log. That write's version is the new
 * floor, or the word of a delayed flush, whose item has an expiry. Returns false if there is no room for it.
 */
bool store_flush_staged(struct store *store, uint32_t shard, const struct now *now, uint64_t when_ms) ON_WORKER;
/* Any thread. The effect of all store_flush() calls so far. */
struct flush store_flush_state(const struct store *store);
/* Gives an empty store the flushes of an earlier one. */
void store_restore_flush(struct store *store, struct flush flush);

/*
 * One thread, which sees to it that no owner stores under keys of these slots meanwhile: what is stored there is gone when it
 * returns (fence.h), what is stored there afterwards stays.
 */
void store_fence(struct store *store, const struct slot_set *slots);

/* Owner. The live item of a key, or NULL. */
struct item *shard_find(struct shard *shard, const struct now *now, struct view key, uint64_t digest) ON_WORKER;

/*
 * Owner. Takes memory for an unpublished item with key copied in, evicting
 * (expired first) while over budget. The caller fills value, flags and expiry.
 */
enum store_result shard_take(struct shard *shard, const struct now *now, struct view key,
    uint32_t value_len, struct item **item) MUST_USE ON_WORKER;
/* The same for an item that will have neither an expiry nor client flags. It is 12 bytes smaller. */
enum store_result shard_take_plain(struct shard *shard, const struct now *now, struct view key,
    uint32_t value_len, struct item **item) MUST_USE ON_WORKER;
/* Like shard_take, with a struct item_extra that has this CAS value. */
enum store_result shard_take_extra(struct shard *shard, const struct now *now, struct view key, uint32_t value_len, uint64_t cas,
    struct item **item) MUST_USE ON_WORKER;
/*
 * Owner. How many bytes may be taken at once for the items of a frame. What is evicted for more is free only after a grace
 * period, in a later round.
 */
uint64_t shard_room(const struct shard *shard);
/*
 * Owner. Evicts for so many bytes, rounded as arenas do, and a part at a time. False: not all of it is free yet, so a SET
 * that can wait asks again in the next round.
 */
bool shard_make_room(struct shard *shard, const struct now *now, uint64_t bytes) MUST_USE ON_WORKER;
/* The same for so many new keys, in a table whose positions are free only after a grace period. */
bool shard_make_places(struct shard *shard, const struct now *now, uint32_t keys) MUST_USE ON_WORKER;
/* Frees some positions for a leader's group that waits for them (protection.h). False: it has freed none. */
bool shard_evict_for_group(struct shard *shard, const struct now *now, uint32_t steps) ON_WORKER;
/* Whether eviction, a sweep, a commit or a grace period may still free memory. */
bool shard_may_gain_room(const struct shard *shard) ON_WORKER;
/* Whether it has just been defragmenting, sweeping evicted pages, or evicting for a write that still has to wait. */
bool shard_is_freeing(const struct shard *shard, const struct now *now) ON_WORKER;
/* Owner, after a part of a bulk load. Its rate is not to raise the reserve that eviction keeps for SETs. */
void shard_forget_demand(struct shard *shard) ON_WORKER;
/* Owner. Gives an unpublished item back. */
void shard_give(struct shard *shard, struct item *item) ON_WORKER;

/* Any worker. Like shard_take for a large item, but outside the budget (arena_borrow). NULL: the owner must take it. */
struct item *shard_borrow(struct shard *shard, struct view key, uint32_t value_len) MUST_USE;
/* Any worker. Frees a borrowed item that the owner has not adopted. */
void shard_return(struct shard *shard, struct item *item);
/* Owner. Makes room for a borrowed item, which is then as if from shard_take. After a failure it is still borrowed. */
enum store_result shard_adopt(struct shard *shard, const struct now *now, struct item *item) MUST_USE ON_WORKER;
/* Owner. The same after a grace period, so it can be read and pinned in this burst. False: there is no room. */
bool shard_retire(struct shard *shard, struct item *item) MUST_USE ON_WORKER;

/*
 * Owner. Publishes an item under its key, replacing and retiring the present one, with a
 * fresh version (returned in item->version). A full table evicts first and counts it.
 * Fails only with STORE_NO_MEMORY, also if the shard is full (protection.h); the item is then given back.
 */
enum store_result shard_publish(struct shard *shard, const struct now *now, struct item *item,
    uint64_t digest) MUST_USE ON_WORKER;
/*
 * Owner, without a write set. The same for an item that was computed from `old`, which shard_find() has returned in
 * this burst, and which may be NULL. Also fails if a flush has hidden `old` since. No failure counts as a refusal.
 */
bool shard_publish_successor(struct shard *shard, const struct now *now, struct item *item, uint64_t digest,
    const struct item *old) MUST_USE ON_WORKER;

/* Owner. Removes and retires an item found by shard_find. While writes are staged: only if shard_can_write(). */
void shard_remove(struct shard *shard, struct item *item, uint64_t digest) ON_WORKER;

/*
 * Owner. The writes between these calls are one step: store_find() reports lookups that overlap their publication.
 * If they are staged, they must be committed together.
 */
void shard_begin_step(struct shard *shard) ON_WORKER;
void shard_end_step(struct shard *shard) ON_WORKER;

/*
 * Staging: with replicas a write may be read only when all of them have it. Until then it is staged.
 *   - The owner's functions (shard_...) see the newest write of each key, staged or not. So INCR, CAS, GUARD, walks and counts
 *     work as without replicas, but what they answer must wait until what they saw is committed.
 *   - Readers (store_find) see the committed item. An owner that reads its own shard with store_find asks shard_is_staged, too.
 *   - Every write has a number in its shard. Numbers grow by one, and writes are committed in their order.
 *   - A commit cannot fail: memory and a place in the table are taken when a write is staged. When too many writes are staged,
 *     shard_room is 0. At last shard_can_write says no: then nothing may be written, removed or flushed before the next commit.
 *   - Eviction takes only keys without staged writes. Until the commit, the old and the new item count against the budget.
 *   - Flushes and fences take effect at once for everybody, like an eviction. They hide exactly the writes that were made
 *     before them: one that is committed later stays hidden. An item that expires while it is staged is removed by its commit.
 *     No answer may show a flush before its commit, though: see store_flushes_staged().
 *   - An upload is no write before it is published.
 * While staging is off, nothing is staged or numbered.
 */
/* Owner. Turns staging on (staged_max is not 0 then) or off. All writes are committed at that moment. */
void shard_stage(struct shard *shard, bool on) ON_WORKER;
/* Owner. Ends a group of writes, and perhaps begins the next. Writes in one slot that follow each other in a group reach a replica together or not at all. */
void shard_group(struct shard *shard, bool begins) ON_WORKER;
/* Owner. The number of the last write: SETs that were stored, removals, and flushes; also those being installed. */
uint64_t shard_written(const struct shard *shard);
/* Owner. Whether there is room to stage one more write. While staging is off, only an installation takes it. */
bool shard_can_write(const struct shard *shard);
/*
 * Owner. The removal of a key that is not here, which is a write all the same: replicas may still have the key. False: there is no room. While
 * staging is off, nothing happens.
 */
bool shard_remove_absent(struct shard *shard, struct view key, uint64_t digest) ON_WORKER;
/*
 * Owner. Writes what a key has now once more, or that it is missing, so that all replicas come to have the same. Nothing
 * changes here. False: there is no room. While staging is off, nothing happens.
 */
bool shard_restage(struct shard *shard, const struct now *now, struct view key, uint64_t digest) MUST_USE ON_WORKER;
/* Owner. The same for a new leader, whose writes form one group: it borrows room. */
bool shard_restage_tail(struct shard *shard, const struct now *now, struct view key,
    uint64_t digest) MUST_USE ON_WORKER;
/* Versions below this are flushed in a database and a slot. Any thread. */
uint64_t shard_hidden_below(const struct shard *shard, uint8_t database, uint16_t slot);
/* Any thread. How many items a shard has evicted. */
uint64_t store_evictions(const struct store *store, uint32_t shard);
/* The same, and those that it has deleted for a leader, which may have evicted them. */
uint64_t store_turnover(const struct store *store, uint32_t shard);
/*
 * Whether a key may be missing here that nobody has removed: something was evicted, or found no room under a policy
 * that evicts. Any thread.
 */
bool shard_has_lost(const struct shard *shard);
/* Owner. The shard was resynced from a node that had evicted keys, so shard_has_lost() is true from now on. */
void shard_inherit_evictions(struct shard *shard) ON_WORKER;
/* Owner. What a key has now, committed or not; NULL: nothing. */
const struct item *shard_now(const struct shard *shard, const struct now *now, struct view key, uint64_t digest) ON_WORKER;
/*
 * Owner. Whether the key's newest write may be staged, so that store_find does not tell it, or its eviction may be
 * uncommitted (absences.h). False: neither is so.
 */
bool shard_is_staged(const struct shard *shard, uint64_t digest);
/* Owner. Prefetches what that question and a write of the key read. */
void shard_prefetch_staged(const struct shard *shard, uint64_t digest);
/*
 * Owner. Publishes all writes up to this number, which is at most shard_written(). A large group takes several calls,
 * during which shard_is_committing(), and the number is ignored.
 */
void shard_commit(struct shard *shard, uint64_t number) ON_WORKER;
bool shard_is_committing(const struct shard *shard);
/* Whether a shard is in the middle of installing a large write set (write_set.h). Any thread. */
bool shard_is_installing(const struct shard *shard);
bool store_is_installing(const struct store *store);
/* Any thread. The number of the last committed write: whoever reads it finds that write with store_find. */
uint64_t store_committed(const struct store *store, uint32_t shard);

/*
 * What the control core reads of a shard that stages, to tell it to replicas. Each numbered write is one change.
 */
struct store_change {
	const struct item *item; /* SET: with its value; DELETE: with the key at least; FLUSH: NULL. It stays until the write is committed */
	uint64_t version;        /* SET: the item's; FLUSH: versions below it are gone; DELETE: the last one that the shard gave */
	uint16_t slot;           /* but for FLUSH */
	uint8_t kind;            /* enum change_kind */
	uint8_t scope;           /* of a FLUSH */
	bool joined;             /* it is in one group with the change before it (shard_group) */
	bool is_eviction;        /* DELETE: no client has asked for this change (absences.h) */
	const struct outcome *outcome; /* of the numbered write that made the change; NULL: it had no number. OUTCOME: that is all there is to tell */
	const struct patch_recipe *recipe; /* SET: how the value follows from the key's previous one; or NULL */
};
/* Owner, right after a write: what became of it, if its client has numbered it. */
void shard_outcome(struct shard *shard, const struct outcome *outcome) ON_WORKER;
/* Owner. Tells replicas an outcome by itself, which is a write as any. False: there is no room. While staging is off, nothing happens. */
bool shard_stage_outcome(struct shard *shard, uint16_t slot, const struct outcome *outcome) MUST_USE ON_WORKER;
/*
 * Owner, if shard_can_write(). Stages an outcome whose `item` has a reply as its value, and a key of the slot.
 * shard_outcome() must follow. The commit retires the item.
 */
void shard_stage_reply(struct shard *shard, struct item *reply) ON_WORKER;
/* Owner, which stages. Stages a write without effect, for an answer to wait for. False: there is no room. */
bool shard_stage_barrier(struct shard *shard) MUST_USE ON_WORKER;
/* Owner, once a round: writes so far may be looked at by the core. */
void shard_submit(struct shard *shard) ON_WORKER;
/* The core. Number of the last write that it may look at. */
uint64_t store_submitted(const struct store *store, uint32_t shard);
/*
 * The core. A write that was told: number <= store_submitted(). NOTHING: it is committed already, though the core has not said so. The worker does that under a
 * table without copies, when nobody is to be told.
 */
void store_change(const struct store *store, uint32_t shard, uint64_t number, struct store_change *change);

/*
 * Changes, for workers whose clients cache values (serve/notify/track.h).
 *   - Each key that readers find changed is an entry of its shard's event ring: stored, removed, expired, evicted, or told by another node. `about` is the
 *     key's digest, `by` the author. It is written when readers see the change, so who reads the entry and then the key has the new value, or a newer one.
 *   - Flushes and fences name no keys. They change store_flush_stamp() or store_move_stamp(), unless they
 *     only concern slots of which this node is a replica.
 *   - The entries of one author's frame, and those of one commit, become readable together.
 * Owners that are at work when store_watch(true) is called may not know of it until a grace period is over (reclaim.h).
 */
/* Any thread. One worker more, or one less, that reads the events. While there is none, nothing is written there. */
void store_watch(struct store *store, bool on);
/* Any thread. */
const struct event_ring *store_events(const struct store *store, uint32_t shard);
/* Any thread. These numbers change when a flush, or store_fence(), hides items that this node leads. */
uint64_t store_flush_stamp(const struct store *store);
uint64_t store_move_stamp(const struct store *store);
/* Any thread. Whether somebody reads a shard's event ring. */
bool shard_is_watched(const struct shard *shard);
/* Owner. Who asks for the writes that follow; 0: nobody in particular. */
void shard_set_author(struct shard *shard, uint64_t author);

/*
 * What a replica does: the slot's leader tells it. Nothing of this is staged or numbered, as nobody reads it here.
 */
struct store_copy {
	struct view key, value;
	uint64_t digest;       /* store_digest(key) */
	uint64_t version;
	uint64_t cas;          /* item_own_cas() */
	uint64_t expiry_ms;    /* by this node's clock; 0: never */
	uint32_t client_flags;
	uint16_t slot;         /* slot_of_key(key) */
	uint8_t state;         /* enum item_state */
	uint8_t heat;          /* item_heat() at the sender; used if the key is new here (heat.h) */
};
/*
 * Owner. Stores an item under the leader's version; later versions of this shard are above it. If something that was flushed here hides that
 * version, the item gets the lowest that is seen. False: there is no room, and the key is gone, with its old value.
 * A protected item always has room (protection.h).
 */
bool shard_apply(struct shard *shard, const struct now *now, const struct store_copy *copy) ON_WORKER;
/* Owner. The same for a copy whose value is a patch (base/patch.h). False: it does not fit, and nothing has changed. */
bool shard_apply_patch(struct shard *shard, const struct now *now, const struct store_copy *copy) MUST_USE ON_WORKER;
/* Whether the shard never evicts such an item. */
bool shard_is_protected(const struct shard *shard, struct view key, uint32_t client_flags, uint64_t expiry_ms);
/* Owner. Starts to load what shard_apply() reads for a key, except for the table. */
void shard_prefetch_apply(const struct shard *shard, uint64_t digest, uint16_t slot) ON_WORKER;
/*
 * Owner. Stores what a replica still has of a key that was missing here, unless it was written since write `after`, or flushed. Replicas are not told. False:
 * nothing was stored.
 */
bool shard_repair(struct shard *shard, const struct now *now, const struct store_copy *copy, uint64_t after) ON_WORKER;
/* Owner. Removes a key if it is here. */
void shard_apply_delete(struct shard *shard, struct view key, uint64_t digest, uint64_t version) ON_WORKER;
/* Owner. Later versions of this shard are above this one. */
void shard_follow(struct shard *shard, uint64_t version) ON_WORKER;
/* Owner. Removes all items of some slots, a part a call as in the walks below; returns how many. */
uint32_t shard_clear(struct shard *shard, const struct slot_set *slots, uint64_t *position, uint32_t *steps) ON_WORKER;

/*
 * Flushes of one database, and all flushes when nodes hold copies. store_flush() is not for the latter: it hides what
 * is older than a moment by this node's clock, and another node's clock may be behind.
 */
/*
 * Owner of this shard. What these slots have in a scope is gone; if the shard stages, that is one of its writes.
 * version: only what is below it, for a flush that some owners may have missed; 0: everything. False: there is no room for it now.
 */
bool store_flush_slots(struct store *store, uint32_t shard, uint8_t scope, const struct slot_set *slots,
    uint64_t version) ON_WORKER;
/* The same for all or none of several scopes, which are bits. `version` is not 0. */
bool store_flush_scopes(struct store *store, uint32_t shard, uint32_t scopes, const struct slot_set *slots,
    uint64_t version) ON_WORKER;
/* Any thread. What is in these slots below a version is gone, says their leader. */
void store_fence_below(struct store *store, uint8_t scope, const struct slot_set *slots, uint64_t version);
/* No slot hides this version or a higher one. 0: there has been no fence. */
uint64_t store_highest_fence(const struct store *store);
/* Any thread. A version above that of every item, fence and deadline. */
uint64_t store_next_fence(const struct store *store);
/* Any thread. The same, for a flush. */
uint64_t store_choose_flush(struct store *store);
/* Any thread. A bit for each scope that has had a fence, and for each database but 0 that has had a key. */
uint32_t store_scopes(const struct store *store);
/* Any thread. A slot's fence in one scope, its highest one, and a number that changes when any fence is raised. */
uint64_t store_fence_of(const struct store *store, uint8_t scope, uint16_t slot);
uint64_t store_last_fence_of(const struct store *store, uint16_t slot);
uint64_t store_fence_stamp(const struct store *store);
/* Owner of the slot's items, which were all removed: items may come with any version. */
void store_unfence(struct store *store, uint16_t slot);
/*
 * Any thread. How many flushes and deadlines (deadline.h) were staged in all shards. A flush hides items at once, so a
 * reader asks this after reading. If the number has grown, its answer must wait until each shard may commit the
 * write that store_last_flush() names.
 */
uint64_t store_flushes_staged(const struct store *store);
uint64_t store_last_flush(const struct store *store, uint32_t shard);
/* Any thread. Replication begins: a delayed store_flush() becomes the node's deadline. */
void store_flush_by_slots(struct store *store, const struct now *now);
/* Any thread. Replication ends, and this node has the slots in `own`: their deadline becomes a store_flush(). */
void store_flush_as_whole(struct store *store, const struct now *now, uint8_t scope, const struct slot_set *own);

/*
 * Owner. Walks of all items, a part a call: a position belongs to one key from its first store
 * until it is removed, so who goes through all positions sees every key that was there all
 * the time. *position is where to go on, 0 at first, shard_positions() at the end; at most
 * *steps items are looked at, and *steps is what is left of them. Positions without an item cost nothing.
 */
uint64_t shard_positions(const struct shard *shard);
/*
 * Owner. While the table grows, keys move to higher positions and shard_positions() rises, so a walk may see a key
 * twice. This postpones such moves for some seconds, unless the table is about to be full.
 */
void shard_hold_positions(struct shard *shard, const struct now *now) ON_WORKER;
/* Owner. The keys of all lower positions have moved. This rises with every move. */
uint64_t shard_moved_below(const struct shard *shard) ON_WORKER;
/* Owner. Maps a random number to a position that may hold an item. */
uint64_t shard_random_position(const struct shard *shard, uint64_t random) ON_WORKER;
/* Owner. The first position from here on that holds an item not flushed, if only one that has expired; shard_positions(): there is none. */
uint64_t shard_walk_from(const struct shard *shard, uint64_t position) ON_WORKER;
/* Owner. The keys of a database. Those that have expired count until they are taken back. */
uint64_t shard_live(struct shard *shard, uint8_t database) ON_WORKER;
/* ... and of these the ones whose keys are in a slot. */
uint32_t shard_live_in(struct shard *shard, uint8_t database, uint16_t slot) ON_WORKER;
/* Owner. A walk finds at most this many items of a scope. */
uint64_t shard_held(const struct shard *shard, uint8_t scope) ON_WORKER;
/* The next live item, or NULL when steps or positions are used up. */
const struct item *shard_walk(struct shard *shard, const struct now *now, uint64_t *position,
    uint32_t *steps) ON_WORKER;
/* Takes back what has expired, was flushed or fenced; returns how many items. */
uint32_t shard_expire(struct shard *shard, const struct now *now, uint64_t *position, uint32_t *steps) ON_WORKER;
/* Owner. Evicts up to count (at most SHARD_EVICT_MAX) items by the store's own rule; returns how many. */
uint32_t shard_evict(struct shard *shard, const struct now *now, uint32_t count) ON_WORKER;

/*
 * Owner. Background work bounded by `steps`: frees what the grace period let
 * go, sweeps expired and flushed items. Call once a poll with a small budget, more when idle.
 * True: there is more of it to do, so this is no time to sleep.
 */
bool shard_tick(struct shard *shard, const struct now *now, uint32_t steps) ON_WORKER;

/*
 * Sets the budget of all shards together. Returns false and changes nothing if it is more than the store was created
 * with, less than twice its tables, or a reduction that leaves less than a quarter of it for items or too little for
 * the protected ones. Shards follow in
 * their ticks; for a smaller budget they evict items, while writes go on. Any thread.
 */
bool store_resize(struct store *store, uint64_t memory_bytes);

/*
 * Hands pages that hold no item back to the system when they are many. Items come and go without
 * it, inside the budget; the process only looks larger. Any thread that may wait for
 * some milliseconds, never a worker: the main thread calls it at every step of its watchdog.
 */
void shard_trim(struct shard *shard);

/* Any thread; figures are relaxed snapshots. Sizes in bytes; figure.def tells what each is. */
struct shard_stats {
#define FIGURE(name, metric, type, text) uint64_t name;
#include "store/figure.def"
#undef FIGURE
};
void shard_stats(const struct shard *shard, struct shard_stats *stats);
/* Only its budget_bytes. */
uint64_t shard_budget(const struct shard *shard);
/* All shards together. Any thread. */
void store_stats(struct store *store, struct shard_stats *sum);

struct store_keys {
	uint64_t keys, expiring; /* `expiring` of the keys have an expiry */
};
/* Counts a database's keys of some slots (NULL: all). An expired key counts until it is reclaimed. Any thread. */
struct store_keys store_count_keys(struct store *store, uint8_t database,
    const struct slot_set *slots);

#endif
