/* write_set_close.c - checks that a write set fits its shard, and publishes or discards its writes. */
#include "base/prefetch.h"
#include "store/write_set_state.h"

#include <stdlib.h>

#include "base/table_size.h"
#include "store/heat.h"
#include "store/loan.h"
#include "store/reap.h"
#include "store/snapshot.h"
#include "store/staged_patch.h"

enum {
	RETIRED_PER_WRITE = 5, /* an insertion into a full table also reclaims up to four expired items */
	WEIGHED_PER_WRITE = 2, /* entries that cost as much as one write of a slice */
	PREFETCH_AHEAD = 8,
	MAIN_PART = 16,        /* of the eviction queues, and below the small queue's share */
};

bool
write_set_needs_slices(const struct write_set *set)
{
	return set->is_long && set->count > 0 && set->count > set->shard->step_slice && set->shard->step_keys_max > 0;
}

static bool
is_large_write(const struct write_set *set)
{
	return set->stored_bytes > LARGE_WRITE_BYTES;
}

static inline __attribute__((always_inline)) void
prefetch_entry(const struct write_set *set, uint32_t index)
{
	if (index >= set->count)
		return;
	prefetch_write(set->entries[index].item);
	keymap_prefetch_home(set->shard->map, set->entries[index].digest);
	shard_prefetch_staged(set->shard, set->entries[index].digest);
}

/* --- preparing -------------------------------------------------------------------------------- */

/* An item that is gone may be reclaimed before a set in slices is committed, and its room be taken by others. */
static void
weigh_entries(struct write_set *set, const struct now *now, uint32_t end)
{
	struct weight *weight = &set->weight;
	const struct shard *shard = set->shard;
	uint64_t position;

	if (weight->count == 0)
		*weight = (struct weight){ 0 };
	for (; weight->count < end; weight->count++) {
		const struct entry *entry = &set->entries[weight->count];
		const struct item *old = staged_find(shard, entry->digest, item_key(entry->item), &position);

		prefetch_entry(set, weight->count + PREFETCH_AHEAD);
		if (old && write_set_needs_slices(set) && shard_gone(shard, old, now->wall_ms))
			old = NULL;
		weight->stores += entry->action != ACTION_REMOVE;
		weight->new_keys += entry->action == ACTION_STORE && !old;
		gain_add(&weight->gain, shard, entry->action == ACTION_REMOVE ? NULL : entry->item, 1);
		gain_add(&weight->gain, shard, old, -1);
	}
}

/* Only a reservation, protection and a table of rte_hash depend on what the set replaces. */
bool
write_set_weigh(struct write_set *set, const struct now *now)
{
	const uint32_t left = set->count - set->weight.count, most = WEIGHED_PER_WRITE * set->shard->step_slice;

	if (!is_large_write(set) && (!write_set_needs_slices(set) ||
	    (set->shard->eviction == EVICTION_ALL && keymap_room(set->shard->map) == UINT32_MAX)))
		return false;
	weigh_entries(set, now, set->weight.count + (left < most ? left : most));
	return left > most;
}

uint32_t
write_set_new_keys(const struct write_set *set)
{
	return set->weight.count > 0 ? set->weight.new_keys : 0;
}

bool
write_set_need(const struct write_set *set, struct room_need *need, bool *is_removal)
{
	const struct weight *weight = &set->weight;

	if (!is_large_write(set) || set->usage.state != WRITE_SET_OK)
		return false;
	CHECK(weight->count == set->count && set->private_bytes <= UINT32_MAX);
	*need = (struct room_need){ .item_bytes = (uint32_t)set->private_bytes, .slot = set->slot,
		.record_bytes = (uint32_t)set->usage.record_bytes, .writes = set->count, .stores = weight->stores,
		.new_keys = weight->new_keys };
	gain_describe(&weight->gain, need);
	*is_removal = need->kind == ROOM_REWRITES ? weight->gain.data < 0 :
	    need->kind == ROOM_EXCHANGES && weight->gain.bytes < weight->gain.abandoned_bytes;
	if (set->may_borrow && need->kind == ROOM_ADDS)
		need->kind = ROOM_EXCHANGES;
	return true;
}

void
write_set_note_verdict(struct write_set *set, enum room_verdict verdict)
{
	set->verdict = (uint8_t)verdict;
}

/* `soon` is the room after all pending commits and grace periods. */
static void
require(struct write_set *set, int64_t needed, int64_t at_once, int64_t soon, enum write_set_bound bound)
{
	if (needed <= at_once || set->usage.state == WRITE_SET_TOO_LARGE)
		return;
	set->usage.state = needed > soon ? WRITE_SET_TOO_LARGE : WRITE_SET_BUSY;
	set->usage.bound = bound;
}

/* The other writes of this burst were admitted already, so their entries are left free. */
static void
require_entries(struct write_set *set, const struct now *now)
{
	const struct shard *shard = set->shard;
	const struct staged *staged = shard->staging;
	int64_t retiring = (int64_t)(shard->retired.chain.count + (staged ? staged->put - staged->gone : 0));
	int64_t places = (int64_t)(shard->retired.capacity - shard->items) - BURST_REQUESTS_MAX;
	int64_t positions = keymap_room(shard->map), ring = staged ? staged->limit * 3 / 4 + staged->loan : 0;

	require(set, 1, (int64_t)shard->retired.limit - retiring, 1, WRITE_BOUND_SMALL);
	require(set, set->count + 1, places - retiring, places, WRITE_BOUND_SMALL);
	if (staged)
		require(set, set->count + 1, ring - (int64_t)(staged->put - staged->gone), ring, WRITE_BOUND_SMALL);
	if (set->count <= positions && (set->count <= shard->items_limit || shard->growth.due_at != 0))
		return;
	weigh_entries(set, now, set->count);
	require(set, set->weight.new_keys, shard->items_limit, shard->items_limit, WRITE_BOUND_TABLE);
	require(set, set->weight.new_keys, positions,
	    shard->items_limit - (int64_t)shard->items + TABLE_SPARE_MIN / 2 + shard->items_limit / 64,
	    WRITE_BOUND_TABLE);
}

/* Whether the keys that would have to leave a fixed table for so many new ones are staged, and so cannot. */
static bool
lacks_evictable_keys(const struct shard *shard, int64_t keys)
{
	const int64_t staged = shard->staging ? (int64_t)(shard->staging->put - shard->staging->gone) : 0;
	const int64_t evictable = (int64_t)shard->queue.items > staged ? (int64_t)shard->queue.items - staged : 0;

	return shard->growth.due_at == 0 && keys > 0 && (int64_t)shard->items + keys - evictable > shard->items_limit;
}

/*
 * While flushed items or pages without a key still take room, the set waits for the sweep.
 * It also waits for a full replica that may have large values evicted (nominees.h).
 */
static void
require_admission(struct write_set *set, const struct now *now)
{
	struct shard *shard = set->shard;
	const struct gain *gain = &set->weight.gain;

	if (protection_surely_admits(shard, set->count, set->private_bytes) &&
	    protection_admits_group(shard, set->count) && !lacks_evictable_keys(shard, set->count))
		return;
	weigh_entries(set, now, set->count);
	if (set->verdict != ROOM_GRANTED && !protection_admits(shard, gain, set->slot) &&
	    !(set->may_borrow && protection_lends(shard, gain))) {
		if (gain->protected_bytes > 0 && set->verdict == ROOM_PENDING)
			protection_want(shard, (uint64_t)gain->protected_bytes);
		write_set_fail(set, !evict_has_swept(shard) || reap_will_free(shard) ? WRITE_SET_BUSY :
		    protection_awaits_replica(shard, set->slot) ? WRITE_SET_NO_MEMORY : WRITE_SET_FULL);
		return;
	}
	if (set->verdict != ROOM_GRANTED && shard->staging && !protection_admits_group(shard, set->weight.stores))
		write_set_exceed(set, WRITE_BOUND_TABLE);
	else if (lacks_evictable_keys(shard, gain->keys))
		write_set_fail(set, WRITE_SET_BUSY);
}

enum write_set_state
write_set_prepare(struct write_set *set, const struct now *now)
{
	if (set->count > 0 && set->usage.state == WRITE_SET_OK) {
		write_set_note_demand(set, 0);
		if (!write_set_needs_slices(set))
			set->weight.count = 0;
		if (write_set_needs_slices(set) && !loan_take(set->shard, set->count + 1))
			write_set_fail(set, WRITE_SET_BUSY);
		else
			require_entries(set, now);
		if (set->shard->eviction != EVICTION_ALL)
			require_admission(set, now);
		if (set->verdict == ROOM_REFUSED && set->usage.state != WRITE_SET_TOO_LARGE)
			set->usage.state = WRITE_SET_FULL;
		if (set->usage.state == WRITE_SET_FULL)
			protection_count_refusal(set->shard, &set->weight.gain);
		figure_add(&set->shard->refused_table_full,
		    set->usage.state == WRITE_SET_TOO_LARGE && set->usage.bound == WRITE_BOUND_TABLE);
		set->version = shard_fresh_version(set->shard, now);
	}
	/* After the version is taken, so that a later flush hides what was computed from flushed items. */
	if (write_set_is_flushed(set))
		write_set_fail(set, WRITE_SET_BUSY);
	return set->usage.state;
}

/* --- publishing ------------------------------------------------------------------------------- */

static ON_WORKER void
commit_removal(struct shard *shard, const struct entry *entry)
{
	uint64_t position;
	struct item *present = staged_find(shard, entry->digest, item_key(entry->item), &position);

	CHECK(present || entry->is_private);
	if (present)
		shard_remove(shard, present, entry->digest);
	if (!present && shard->staging)
		staged_pass_on(shard, entry->item, entry->digest, CHANGE_DELETE);
	else if (entry->is_private)
		shard_give(shard, entry->item);
}

static ON_WORKER void
commit_store(struct write_set *set, const struct now *now, const struct entry *entry)
{
	struct shard *shard = set->shard;
	const uint8_t heat = set->heat != 0 && !item_is_page(entry->item) ? set->heat : 0;
	const struct item *old;
	uint64_t position;

	if (shard->trees.snapshots && (old = staged_find(shard, entry->digest, item_key(entry->item), &position)))
		snapshots_keep(shard, old);
	entry->item->version = set->version;
	if (!is_large_write(set)) /* the next one waits for its own room, so it needs no reserve */
		shard_count_demand(shard, item_bytes(entry->item));
	entry->item->freq |= heat & HEAT_COUNT;
	if (shard_put(shard, now, entry->item, entry->digest, entry->keeps, heat))
		return;
	CHECK(!shard_protects(shard, entry->item));
	/* The table is full and no other key can leave it, so the new one is evicted at once. */
	figure_add(&shard->evictions, 1);
	figure_add(&shard->evictions_table_full, 1);
	if (shard->staging)
		staged_pass_on(shard, entry->item, entry->digest, CHANGE_SET);
	else
		shard_give(shard, entry->item);
}

/*
 * Publishes up to `most` entries from the cursor on, each as one write. Stores have the second pass, because an
 * insertion into a full table may evict an item that the other entries refer to.
 */
static ON_WORKER uint32_t
publish_entries(struct write_set *set, const struct now *now, uint32_t most)
{
	struct shard *shard = set->shard;
	uint32_t done = 0;

	retire_overdraw(&shard->retired, RETIRED_PER_WRITE * most);
	for (; done < most && set->cursor < 2 * set->count; set->cursor++) {
		const bool stores = set->cursor >= set->count;
		const uint32_t index = stores ? set->cursor - set->count : set->cursor;
		const struct entry *entry = &set->entries[index];

		if (stores != (entry->action == ACTION_STORE))
			continue;
		prefetch_entry(set, index + PREFETCH_AHEAD);
		if (stores)
			commit_store(set, now, entry);
		else if (entry->action == ACTION_REMOVE)
			commit_removal(shard, entry);
		else
			staged_repeat(shard, entry->item, entry->digest);
		done++;
	}
	return done;
}

static ON_WORKER void
clear(struct write_set *set)
{
	write_set_free_replaced(set);
	if (set->entries != set->own_entries) {
		free(set->entries);
		set->entries = set->own_entries;
		set->index = set->own_index;
		set->count = 0;
	}
	while (set->count > 0)
		set->index[set->entries[--set->count].place] = 0;
	set->closing = CLOSING_NONE;
}

/* Other frames have begun groups of their own since the last slice. Its items raise no reserve, as in a load. */
static ON_WORKER void
install_slice(struct write_set *set, const struct now *now)
{
	struct shard *shard = set->shard;
	struct staged *staged = shard->staging;
	const uint64_t author = shard->author, group_from = staged ? staged->group_from : 0;
	uint32_t done;

	shard->author = set->author;
	if (staged)
		staged->group_from = set->group_from;
	done = publish_entries(set, now, shard->step_slice);
	if (staged) /* its end is submitted without shard_submit(), and would take too long */
		staged_patch(shard, staged->put - done);
	shard_forget_demand(shard);
	shard->author = author;
	if (staged) {
		staged->group_from = group_from;
		staged->promised -= done;
	}
	if (set->cursor < 2 * set->count)
		return;
	CHECK(!staged || staged->promised == 0);
	shard_end_step(shard);
	if (staged) /* before the core learns that the installation has ended */
		__atomic_store_n(&staged->submitted, staged->put, __ATOMIC_RELEASE);
	__atomic_store_n(&shard->is_installing, false, __ATOMIC_RELEASE);
	clear(set);
}

/* The first slice is staged at once, so that the step's outcome and reply join its group. */
static ON_WORKER void
begin_installing(struct write_set *set, const struct now *now)
{
	struct shard *shard = set->shard;

	set->closing = CLOSING_INSTALLS;
	set->author = shard->author;
	if (shard->staging) {
		set->group_from = shard->staging->group_from;
		shard->staging->promised = set->count;
	}
	__atomic_store_n(&shard->is_installing, true, __ATOMIC_RELEASE);
	install_slice(set, now);
	CHECK(shard->is_installing);
}

/*
 * The set's room is made, and must not be made again. Keys that would fill the small queue by themselves would be the
 * next to go, so they begin in the main one. Replicas learn that from their heat.
 */
static void __attribute__((noinline))
begin_large_write(struct write_set *set)
{
	struct shard *shard = set->shard;

	shard->wanted_bytes = shard->protection.wanted_until_ms = 0;
	if (set->verdict == ROOM_GRANTED)
		reservation_use_all(shard);
	if (set->private_bytes > (shard->queue.small_bytes + shard->queue.main_bytes) / MAIN_PART)
		set->heat = HEAT_MAIN | 1; /* a stale entry may give a key an early turn (s3fifo.h) */
}

/*
 * The writes need a version above the flush. Those to other databases may have been computed from stored items, so
 * they must take it before the last look for another worker's flush, as in write_set_prepare().
 */
static ON_WORKER bool
flush_databases(struct write_set *set, struct store *store, uint32_t shard, const struct now *now)
{
	const uint64_t version = store_choose_flush(store);
	struct slot_set all;

	move_clock(set->shard, version);
	set->version = shard_fresh_version(set->shard, now);
	memset(&all, 0xff, sizeof all);
	if (write_set_is_flushed(set) || !store_flush_scopes(store, shard, set->flushed, &all, version))
		return false;
	if (write_set_hides(set, 0)) /* the last flush wins */
		store_cancel_delayed_flush(store);
	return true;
}

/* Readers see a flush at once, so they must go to the owner until the writes are published too. */
bool
write_set_commit_flushes(struct write_set *set, struct store *store, uint32_t shard, const struct now *now)
{
	struct staged *staged = set->shard->staging;
	bool is_done = true;

	if (staged && !write_set_needs_slices(set) &&
	    staged->put - staged->gone + set->count + SCOPE_COUNT >= staged->limit + staged->loan)
		return false;
	shard_begin_step(set->shard);
	shard_hold_readers(set->shard);
	if (!(set->flushed & 1u << SCOPE_ALL)) {
		is_done = flush_databases(set, store, shard, now);
	} else {
		if (staged)
			is_done = store_flush_staged(store, shard, now, 0);
		else
			store_flush(store, now, 0);
		set->version = shard_fresh_version(set->shard, now);
	}
	if (!is_done)
		shard_end_step(set->shard);
	return is_done;
}

void
write_set_commit(struct write_set *set, const struct now *now)
{
	CHECK(set->usage.state == WRITE_SET_OK && (set->count == 0 || !set->shard->is_installing));
	write_set_detach(set);
	set->cursor = set->heat = 0;
	if (__builtin_expect(is_large_write(set), 0))
		begin_large_write(set);
	if (set->shard->staging && set->usage.record_bytes > STAGED_RUN_BYTES / 4)
		staged_end_run(set->shard->staging);
	if (set->count > 0 || set->flushed != 0) {
		if (set->flushed == 0) /* otherwise the flush has begun the step */
			shard_begin_step(set->shard);
		if (write_set_needs_slices(set)) {
			begin_installing(set, now);
			return;
		}
		publish_entries(set, now, set->count);
		shard_end_step(set->shard);
	}
	clear(set);
}

/* --- discarding ------------------------------------------------------------------------------- */

static ON_WORKER void
discard_entries(struct write_set *set, uint32_t most)
{
	for (; most > 0 && set->cursor < set->count; most--, set->cursor++)
		if (set->entries[set->cursor].is_private)
			shard_give(set->shard, set->entries[set->cursor].item);
	if (set->cursor == set->count)
		clear(set);
}

void
write_set_abort(struct write_set *set)
{
	if (set->closing != CLOSING_NONE) /* a deliberate bug has committed it */
		return;
	write_set_detach(set);
	set->cursor = 0;
	set->closing = CLOSING_DISCARDS;
	discard_entries(set, write_set_needs_slices(set) ? set->shard->step_slice : set->count);
}

bool
write_set_is_closing(const struct write_set *set)
{
	return set->closing != CLOSING_NONE;
}

void
write_set_close_slice(struct write_set *set, const struct now *now)
{
	if (set->closing == CLOSING_INSTALLS)
		install_slice(set, now);
	else
		discard_entries(set, set->shard->step_slice);
}
