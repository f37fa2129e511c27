/* shard.c - what the owner of a shard does to it. */
#include "store/shard.h"

#include "base/check.h"
#include "base/patch.h"
#include "store/departures.h"
#include "store/evicted.h"
#include "store/flush.h"
#include "store/heat.h"
#include "store/hold.h"
#include "store/loan.h"
#include "store/page_items.h"
#include "store/reap.h"
#include "store/reclaim.h"
#include "store/snapshot.h"
#include "store/staged.h"
#include "store/wanted.h"
#include "store/write_set.h"

/* For each step of the tick so many positions are swept, and items freed, after a flush: a worker at work does 16 a round. */
enum { SWEEPS_PER_STEP = 4, RETIRE_MANY = 1024 };

/* Positions of removed keys that one step of the tick frees. */
enum { FREES_PER_STEP = 16 };

/* While the budget shrinks, it is so small a part above what is in use: less than short_of() wants to be free. */
enum { SHRINK_PART = 64 };

uint64_t
shard_flushed_below(const struct shard *shard)
{
	return __atomic_load_n(&shard->flush->floor, __ATOMIC_ACQUIRE);
}

struct item *
shard_find(struct shard *shard, const struct now *now, struct view key, uint64_t digest)
{
	uint64_t position;
	struct item *item;

	if (__builtin_expect(!shard->write_set, 1) || !write_set_find(shard->write_set, key, digest, &item))
		item = staged_find(shard, digest, key, &position);
	if (!item || shard_gone(shard, item, now->wall_ms))
		return NULL;
	return item;
}

/* Writes the options, the header and the key of an item into memory that was just taken. */
static inline struct item *
begin_item(uint8_t *memory, bool has_options, struct view key, uint32_t value_len)
{
	struct item_options *options = (struct item_options *)(void *)memory;
	struct item *item = (struct item *)(void *)(memory + (has_options ? ITEM_OPTIONS_LEN : 0));

	if (has_options)
		*options = (struct item_options){ .key_len_high = key.len / ITEM_LONG_KEY };
	*item = (struct item){ .value_len = value_len,
		.key_code = key.len < ITEM_LONG_KEY ? key.len : ITEM_LONG_KEY + key.len % ITEM_LONG_KEY };
	memcpy(item->bytes, key.data, key.len);
	return item;
}

struct item *
shard_begin_name(uint8_t *memory, struct view key)
{
	return begin_item(memory, true, key, 0);
}

struct item *
shard_take_name(struct shard *shard, struct view key)
{
	size_t size = item_size(key.len, 0);
	uint8_t *memory;

	if (!shard_has_place(shard) ||
	    (arena_active(shard->arena) + arena_cost(size) > shard_arena_limit(shard) && !shard->protection.overdraws))
		return NULL;
	memory = arena_take(shard->arena, size);
	return memory ? shard_begin_name(memory, key) : NULL;
}

/* Frees and evicts until the budget has room for a block of this size. */
static inline __attribute__((always_inline)) enum store_result
make_room(struct shard *shard, const struct now *now, size_t size)
{
	const uint64_t rounded = arena_cost(size), limit = shard_arena_limit(shard);
	/* The reserve is a quarter at most (short_of): while more than that is free, there is room. */
	const bool is_roomy = arena_active(shard->arena) + rounded <= limit - limit / 4;

	/* Freeing faster than SETs take would overflow the arena's lists, and send each block through jemalloc. */
	if ((!is_roomy || !arena_has_waiting(shard->arena, size) || retire_is_long(&shard->retired)) &&
	    retire_has_free(&shard->retired))
		retire_free(shard, SHARD_EVICT_MAX);
	if (!is_roomy && arena_active(shard->arena) + rounded > limit - limit / 4) {
		if (!shard->is_loading && !shard->write_set)
			shard_evict_for(shard, now, rounded, SHARD_EVICT_MAX);
		if (arena_active(shard->arena) + rounded > limit && !shard->protection.overdraws)
			return shard_refuse(shard, now, rounded);
	}
	return STORE_OK;
}

static inline void
count_taken(struct shard *shard, size_t size)
{
	const uint64_t rounded = arena_cost(size);

	shard_count_demand(shard, rounded);
	if (rounded >= shard->wanted_bytes)
		shard->wanted_bytes = 0;
	shard->cache_flushed = false;
}

static inline __attribute__((always_inline)) enum store_result
take_item(struct shard *shard, const struct now *now, struct view key, uint32_t value_len, bool has_options,
    uint32_t extra_size, struct item **item)
{
	const size_t size = item_size(key.len, value_len) - (has_options ? 0 : ITEM_OPTIONS_LEN) + extra_size;
	const enum store_result result = value_len > VALUE_LEN_MAX ? STORE_TOO_LARGE : make_room(shard, now, size);
	uint8_t *memory;

	*item = NULL;
	if (result != STORE_OK)
		return result;
	memory = arena_take(shard->arena, size);
	if (!memory)
		return STORE_NO_MEMORY;
	*item = begin_item(memory, has_options, key, value_len);
	count_taken(shard, size);
	return STORE_OK;
}

static void
begin_extra(struct item *item, uint64_t cas)
{
	item->mark = ITEM_EXTRA;
	store_le64(item_extra(item)->cas, cas);
	item_extra(item)->read_s = 0;
}

enum store_result
shard_take_extra(struct shard *shard, const struct now *now, struct view key, uint32_t value_len, uint64_t cas, struct item **item)
{
	enum store_result result = take_item(shard, now, key, value_len, true, ITEM_EXTRA_SIZE, item);

	if (result == STORE_OK)
		begin_extra(*item, cas);
	return result;
}

struct item *
shard_borrow(struct shard *shard, struct view key, uint32_t value_len)
{
	const size_t size = item_size(key.len, value_len) + (shard->extra_all ? ITEM_EXTRA_SIZE : 0);
	uint8_t *memory = arena_borrow(shard->arena, size);
	struct item *item = memory ? begin_item(memory, true, key, value_len) : NULL;

	CHECK(value_len <= VALUE_LEN_MAX);
	if (item && shard->extra_all)
		begin_extra(item, 0);
	return item;
}

void
shard_return(struct shard *shard, struct item *item)
{
	arena_return(shard->arena, item_memory(item), item_taken(item));
}

enum store_result
shard_adopt(struct shard *shard, const struct now *now, struct item *item)
{
	const size_t size = item_taken(item);
	const enum store_result result = make_room(shard, now, size);

	if (result != STORE_OK)
		return result;
	arena_adopt(shard->arena, item_memory(item), size);
	count_taken(shard, size);
	return STORE_OK;
}

enum store_result
shard_take(struct shard *shard, const struct now *now, struct view key, uint32_t value_len, struct item **item)
{
	if (__builtin_expect(shard->extra_all, 0))
		return shard_take_extra(shard, now, key, value_len, 0, item);
	return take_item(shard, now, key, value_len, true, 0, item);
}

enum store_result
shard_take_plain(struct shard *shard, const struct now *now, struct view key, uint32_t value_len, struct item **item)
{
	if (__builtin_expect(shard->extra_all || key.len >= ITEM_LONG_KEY, 0))
		return shard_take(shard, now, key, value_len, item);
	return take_item(shard, now, key, value_len, false, 0, item);
}

/* No client reads a page, so a page needs no extra. */
enum store_result
shard_take_page(struct shard *shard, const struct now *now, struct view key, uint32_t len, uint32_t spare,
    struct item **page)
{
	const uint32_t unused = page_class_room(len + spare) - len, noted = unused <= PAGE_NOTE_SPARE ? unused : 0;
	const enum store_result result = take_item(shard, now, key, len, false, noted, page);

	if (result == STORE_OK)
		page_set_len(*page, len, noted);
	return result;
}

void
shard_give(struct shard *shard, struct item *item)
{
	arena_give(shard->arena, item_memory(item), item_taken(item));
}

/* Every flush is seen here before anything is stored behind it: so all that is there then was flushed by it. */
static void
hide_flushed(struct shard *shard, uint64_t flushed_below)
{
	if (flushed_below <= shard->stale_floor || shard->is_installing) /* the rest of the set is flushed too */
		return;
	shard->stale_floor = flushed_below;
	slots_flush(&shard->slots, flushed_below);
	taken_clear(&shard->shown);
}

bool
shard_is_installing(const struct shard *shard)
{
	return __atomic_load_n(&shard->is_installing, __ATOMIC_ACQUIRE);
}

bool
shard_is_watched(const struct shard *shard)
{
	return __atomic_load_n(&shard->watched, __ATOMIC_RELAXED) != 0;
}

void
shard_write_event(struct shard *shard, uint64_t digest, const struct item *item, uint64_t author)
{
	if (!shard_hides(shard, item, figure_read(&shard->floor)) && !item_is_page(item))
		event_ring_put(shard->events, digest, author, item_key(item));
}

void
shard_set_author(struct shard *shard, uint64_t author)
{
	shard->author = author;
	event_ring_group(shard->events, author != 0);
}

void
shard_see_flush(struct shard *shard)
{
	hide_flushed(shard, shard_flushed_below(shard));
}

uint64_t
shard_live(struct shard *shard, uint8_t database)
{
	const int64_t growth = shard->write_set ? write_set_growth(shard->write_set, database) : 0;
	uint64_t visible;

	if (shard->write_set && write_set_hides(shard->write_set, database))
		return (uint64_t)growth;
	shard_see_flush(shard);
	visible = slots_count(&shard->slots, shard->fence, database)->total;
	return (int64_t)visible + growth > 0 ? visible + (uint64_t)growth : 0; /* an estimate during a sweep */
}

uint32_t
shard_live_in(struct shard *shard, uint8_t database, uint16_t slot)
{
	shard_see_flush(shard);
	return slots_count(&shard->slots, shard->fence, database)->visible[slot];
}

uint64_t
shard_held(const struct shard *shard, uint8_t scope)
{
	const uint64_t pending = shard->write_set ? write_set_count(shard->write_set) : 0;

	return pending + (scope == SCOPE_ALL ? shard->items : shard->slots.in[scope - 1].items);
}

/* Every worker reads this cache line for every lookup. A store would take it from them, even of the same value. */
static inline void
set_floor(struct shard *shard, uint64_t below)
{
	if (below != figure_read(&shard->floor))
		figure_set(&shard->floor, below);
}

/* Takes notice of a flush before something is stored. Items below the version that it returns were flushed. */
static inline uint64_t
settle_flush(struct shard *shard)
{
	uint64_t below = shard_flushed_below(shard);

	set_floor(shard, below);
	hide_flushed(shard, below);
	return below;
}

/* A version above every one this shard gave before, above a flush in effect and above all fences. */
static inline __attribute__((always_inline)) uint64_t
fresh_version(struct shard *shard, const struct now *now)
{
	uint64_t below = settle_flush(shard), fence = fence_newest(shard->fence), version;

	move_clock(shard, fence > below ? fence : below);
	version = version_next(&shard->clock, now->wall_ms);
	figure_set(&shard->last_clock, shard->clock.last);
	return version;
}

uint64_t
shard_fresh_version(struct shard *shard, const struct now *now)
{
	return fresh_version(shard, now);
}

static void
count_items(struct shard *shard, int64_t items, int64_t bytes)
{
	figure_set(&shard->items, shard->items + (uint64_t)items);
	figure_set(&shard->item_bytes, shard->item_bytes + (uint64_t)bytes);
}

/* This and insert() are compiled into each of the two that call them: a SET is not to pay for the other way to store. */
static inline __attribute__((always_inline)) bool
replace(struct shard *shard, uint64_t position, struct item *old, struct item *item, uint64_t digest, uint8_t keeps)
{
	const bool is_of_tree = item_is_head(item) || item_is_head(old) || item_is_page(item);
	const bool was_protected = shard_protects(shard, old);

	item_inherit_use(item, old);
	/* An item that loses its protection needs a place in the queue. */
	if (was_protected && s3fifo_sweep_due(&shard->queue))
		evict_sweep_queue(shard);
	if (!staged_replace(shard, position, old, item, digest, keeps))
		return false;
	if (was_protected || shard_protects(shard, item)) {
		protection_replace(shard, position, old, item, digest);
		count_items(shard, 0, (int64_t)item_bytes(item) - (int64_t)item_bytes(old));
	} else if (is_of_tree || !item_has_size_of(item, old)) {
		if (!item_is_page(item))
			s3fifo_resize(&shard->queue, item_queue(item), item_weight(old), item_weight(item));
		count_items(shard, 0, (int64_t)item_bytes(item) - (int64_t)item_bytes(old));
	}
	if (is_of_tree)
		trees_replace(shard, old, item);
	if (old->version < shard->stale_floor)
		taken_add(&shard->shown, position);
	slots_replace(&shard->slots, shard->fence, old, item);
	return true;
}

/* Makes room for one more key in the table and in the eviction queue. */
static void
make_place(struct shard *shard, const struct now *now)
{
	if (shard->growth.due_at != 0 || shard->growth.stage != GROWTH_IDLE)
		growth_on_insert(shard, now);
	if (shard->items >= shard->items_limit &&
	    (growth_is_cheap(shard) || (!evict_for_table(shard, now) && shard->eviction != EVICTION_ALL)))
		growth_force(shard, now);
	if (s3fifo_sweep_due(&shard->queue))
		evict_sweep_queue(shard);
}

/* The queue is read by nobody but the owner, so it may be set after the item is published. */
static inline __attribute__((always_inline)) bool
insert(struct shard *shard, struct item *item, uint64_t digest, uint8_t keeps, uint8_t heat, uint64_t *position)
{
	uint64_t bytes = item_bytes(item), weight = item_weight(item);

	if (!shard_has_place(shard) || !staged_put(shard, item, digest, keeps, position))
		return false;
	taken_add(&shard->taken, *position);
	taken_add(&shard->shown, *position);
	slots_add(&shard->slots, shard->fence, item);
	if (shard_protects(shard, item))
		protection_add(shard, item, 1);
	else if (!item_is_page(item))
		item_set_queue(item, heat_is_popular(heat) ? s3fifo_insert_main(&shard->queue, *position, weight) :
		    s3fifo_insert(&shard->queue, *position, digest, weight));
	count_items(shard, 1, (int64_t)bytes);
	if (item_is_page(item) || item_is_head(item))
		trees_add(shard, item, heat_is_popular(heat));
	return true;
}

static inline __attribute__((always_inline)) bool
put(struct shard *shard, const struct now *now, struct item *item, uint64_t digest, uint8_t keeps, uint8_t heat)
{
	uint64_t position;
	struct item *old = staged_find(shard, digest, item_key(item), &position);
	bool done = false;

	if (!old) {
		make_place(shard, now);
		done = insert(shard, item, digest, keeps, heat, &position);
	} else if (retire_has_room(&shard->retired)) {
		done = replace(shard, position, old, item, digest, keeps);
	}
	if (!done)
		return false;
	if (item_expiry_ms(item) != 0)
		expiry_put(&shard->expiry, position, item_expiry_ms(item), now->wall_ms);
	figure_add(&shard->total_items, 1);
	return true;
}

bool
shard_put(struct shard *shard, const struct now *now, struct item *item, uint64_t digest, uint8_t keeps, uint8_t heat)
{
	return put(shard, now, item, digest, keeps, heat);
}

enum store_result
shard_publish(struct shard *shard, const struct now *now, struct item *item, uint64_t digest)
{
	uint8_t keeps = (uint8_t)item->version;

	if (__builtin_expect(shard->write_set != NULL, 0))
		return write_set_publish(shard->write_set, now, item, digest);
	item->version = fresh_version(shard, now); /* first, as it takes notice of a flush */
	if (shard->eviction != EVICTION_ALL && !protection_admits_item(shard, now, item, digest)) {
		shard_give(shard, item);
		return STORE_NO_MEMORY;
	}
	if (put(shard, now, item, digest, keeps, 0))
		return STORE_OK;
	/* No room on the retire list. */
	figure_add(&shard->refused_retired, 1);
	shard_give(shard, item);
	return STORE_NO_MEMORY;
}

bool
shard_publish_successor(struct shard *shard, const struct now *now, struct item *item, uint64_t digest,
    const struct item *old)
{
	CHECK(!shard->write_set);
	item->version = shard_fresh_version(shard, now);
	/* After the version is taken, so that a later flush hides what was computed from a flushed item. */
	if ((!old || !shard_hides(shard, old, shard_flushed_below(shard))) &&
	    (shard->eviction == EVICTION_ALL || protection_has_room_for(shard, item, digest)) &&
	    shard_put(shard, now, item, digest, 0, 0))
		return true;
	shard_give(shard, item);
	return false;
}

/* The item that the owner saw at a position is gone. */
static void
count_out(struct shard *shard, uint64_t position, const struct item *item)
{
	uint64_t bytes = item_bytes(item);

	if (__builtin_expect(shard->hold != NULL, 0))
		hold_note_removal(shard->hold, item);
	if (shard_protects(shard, item))
		protection_add(shard, item, -1);
	else if (!item_is_page(item))
		s3fifo_remove(&shard->queue, item_queue(item), item_weight(item));
	if (item_is_page(item) || item_is_head(item))
		trees_remove(shard, item);
	taken_remove(&shard->taken, position);
	taken_remove(&shard->shown, position);
	slots_remove(&shard->slots, shard->fence, item);
	count_items(shard, -1, -(int64_t)bytes);
}

void
shard_unlink(struct shard *shard, uint64_t position, struct item *item, uint64_t digest)
{
	count_out(shard, position, item);
	staged_unlink(shard, position, item, digest, false);
}

void
shard_remove(struct shard *shard, struct item *item, uint64_t digest)
{
	uint64_t position;

	if (__builtin_expect(shard->write_set != NULL, 0)) {
		write_set_remove(shard->write_set, item, digest);
	} else if (staged_find(shard, digest, item_key(item), &position) != item) {
		/* It was evicted since it was found. */
		shard_remove_absent(shard, item_key(item), digest);
	} else if (__builtin_expect(shard->staging != NULL, 0)) {
		count_out(shard, position, item);
		staged_remove(shard, position, item, digest);
	} else {
		count_out(shard, position, item);
		staged_unlink(shard, position, item, digest, true);
	}
}

/* --- what another node tells ---------------------------------------------------------------------- */

/*
 * Writes of the key that are still staged come from the time when this node led the slot. What the leader tells takes their place,
 * as it knows what became of them.
 */
static void
forget_staged(struct shard *shard, struct view key, uint64_t digest)
{
	uint64_t position;
	struct item *item;

	if (!shard_is_staged(shard, digest))
		return;
	item = staged_find(shard, digest, key, &position);
	if (staged_forget(shard, digest, key) && item)
		count_out(shard, position, item);
}

/* Puts an item into the table at once, also while writes are staged; none of its key is. */
static bool
put_unstaged(struct shard *shard, struct item *item, uint64_t digest, uint8_t heat, uint64_t *position)
{
	struct staged *staging = shard->staging;
	struct item *old;
	bool done;

	shard->staging = NULL;
	old = keymap_find(shard->map, digest, item_key(item), position);
	if (old && shard->trees.snapshots) /* this node may lead the slot again before their readers go on */
		snapshots_keep(shard, old);
	if (old)
		done = shard_has_place(shard) && replace(shard, *position, old, item, digest, 0);
	else
		done = insert(shard, item, digest, 0, heat, position);
	shard->staging = staging;
	return done;
}

/*
 * The leader's version, unless something here would hide it: clocks differ. But a leader's flush may come before what it hides, as another worker
 * of the leader told of that.
 */
uint64_t
shard_copy_version(struct shard *shard, const struct store_copy *copy)
{
	const struct fence *fence = shard->fence;
	const uint8_t database = key_database(copy->key);
	uint64_t below = settle_flush(shard), since = fence_below(fence, database, copy->slot);

	if (copy->version < fence_higher(fence, fence->told, database, copy->slot))
		return copy->version;
	below = since > below ? since : below;
	return copy->version > below ? copy->version : below;
}

static bool
shard_protects_copy(const struct shard *shard, const struct store_copy *copy)
{
	return shard_is_protected(shard, copy->key, copy->client_flags, copy->expiry_ms);
}

static ON_WORKER enum store_result
take_for_copy(struct shard *shard, const struct now *now, const struct store_copy *copy, uint32_t len,
    struct item **item)
{
	const size_t size = item_size(copy->key.len, len) - (copy->expiry_ms != 0 ? 0 : ITEM_OPTIONS_LEN);
	const bool is_reserved = shard->reservations.held != 0 && reservation_use(shard, copy->slot, arena_cost(size));
	enum store_result result;

	shard->protection.overdraws = is_reserved || shard_protects_copy(shard, copy) ||
	    (arena_active(shard->arena) + 2 * (item_size(copy->key.len, len) + ITEM_EXTRA_SIZE) >
	    shard_arena_limit(shard) && wanted_may_overdraw(shard, copy, len));
	if (copy->cas != 0)
		result = shard_take_extra(shard, now, copy->key, len, copy->cas, item);
	else if (copy->expiry_ms != 0 || copy->client_flags != 0)
		result = shard_take(shard, now, copy->key, len, item);
	else if (key_is_page(copy->key))
		result = shard_take_page(shard, now, copy->key, len, 0, item);
	else
		result = shard_take_plain(shard, now, copy->key, len, item);
	shard->protection.overdraws = false;
	if (is_reserved) /* the room was made before, so the copy says nothing about the reserve for other writes */
		shard_forget_demand(shard);
	return result;
}

static ON_WORKER bool
refuse_copy(struct shard *shard, const struct store_copy *copy)
{
	shard->protection.has_lost |= shard_protects_copy(shard, copy);
	CHECK(!shard->protection.has_lost || shard->is_loading); /* a replica would acknowledge the write */
	if (!shard_protects_copy(shard, copy))
		shard_inherit_evictions(shard); /* as a later leader, this node must know that it may lack keys */
	shard_apply_delete(shard, copy->key, copy->digest, copy->version);
	evicted_count_missed(shard);
	return false;
}

/* Eviction may retire the base, but cannot free it yet. */
bool
shard_store_copy(struct shard *shard, const struct now *now, const struct store_copy *copy, const struct item *base)
{
	struct item *item;
	uint64_t position;

	if (__builtin_expect(shard->hold != NULL, 0))
		hold_note_change(shard->hold, copy->key);
	if (take_for_copy(shard, now, copy, base ? patch_result_len(copy->value) : copy->value.len, &item) != STORE_OK)
		return refuse_copy(shard, copy);
	/* An evicted base takes the result with it: the log has the eviction first, so a load would lack the key. */
	if (base && !key_is_page(copy->key) && !staged_find(shard, copy->digest, copy->key, &position) &&
	    !shard_protects_copy(shard, copy)) {
		shard_give(shard, item);
		shard_apply_delete(shard, copy->key, copy->digest, copy->version);
		return false;
	}
	if (base)
		patch_apply(copy->value, item_value(base), item_value_room(item));
	else if (copy->value.len > 0)
		memcpy(item_value_room(item), copy->value.data, copy->value.len);
	item_set_client_flags(item, copy->client_flags);
	item_set_expiry_ms(item, copy->expiry_ms);
	item->freq = copy->heat & HEAT_COUNT;
	item_set_state(item, copy->state & ITEM_STATES);
	item->version = shard_copy_version(shard, copy);
	shard_follow(shard, item->version);
	forget_staged(shard, copy->key, copy->digest);
	if (shard->items < shard->items_limit || !staged_find(shard, copy->digest, copy->key, &position))
		make_place(shard, now);
	if (!put_unstaged(shard, item, copy->digest, copy->heat, &position)) {
		shard_give(shard, item);
		return refuse_copy(shard, copy);
	}
	if (copy->expiry_ms != 0)
		expiry_put(&shard->expiry, position, copy->expiry_ms, now->wall_ms);
	figure_add(&shard->total_items, 1);
	return true;
}

bool
shard_repair(struct shard *shard, const struct now *now, const struct store_copy *copy, uint64_t after)
{
	const uint64_t floor = settle_flush(shard);
	const uint64_t since = fence_below(shard->fence, key_database(copy->key), copy->slot);
	const struct item *item;

	if (!shard->staging || staged_last(shard->staging, copy->digest) > after || copy->version < floor || copy->version < since ||
	    shard_now(shard, now, copy->key, copy->digest))
		return false;
	if (!shard_store_copy(shard, now, copy, NULL))
		return false;
	/* A head alone would be swept away, and the other owners' collection with it. */
	item = shard_now(shard, now, copy->key, copy->digest);
	if (item && item_is_head(item))
		wanted_add(shard, item);
	return true;
}

void
shard_apply_delete(struct shard *shard, struct view key, uint64_t digest, uint64_t version)
{
	uint64_t position;
	struct item *item;

	if (__builtin_expect(shard->hold != NULL, 0))
		hold_note_change(shard->hold, key);
	shard_follow(shard, version);
	forget_staged(shard, key, digest);
	item = keymap_find(shard->map, digest, key, &position);
	if (!item)
		return;
	figure_add(&shard->deletes_applied, 1);
	count_out(shard, position, item);
	keymap_remove(shard->map, position, digest);
	shard_report_change(shard, digest, item, 0);
	retire_put(&shard->retired, item);
}

void
shard_follow(struct shard *shard, uint64_t version)
{
	move_clock(shard, version);
	figure_set(&shard->last_clock, shard->clock.last);
}

/* --- background ------------------------------------------------------------------------------------- */

/* An empty shard holds no memory: not even what the arena caches for its owner. */
static void
flush_cache(struct shard *shard)
{
	if (shard->cache_flushed || shard->items > 0 || shard->retired.chain.count > 0)
		return;
	arena_flush(shard->arena);
	shard->cache_flushed = true;
}

/*
 * Follows another budget. A smaller one comes as fast as items go. Until then the limit is so little above what is in use that the tick goes on evicting
 * (short_of), and writes still find room. True: there is more to do.
 */
static bool
follow_budget(struct shard *shard)
{
	uint64_t goal = figure_read(&shard->budget_goal), active, next;

	if (__builtin_expect(shard->budget_bytes == goal, 1))
		return false;
	active = arena_active(shard->arena);
	next = shard->table_bytes + active + active / SHRINK_PART;
	if (goal > shard->budget_bytes || next < goal)
		next = goal;
	if (goal > shard->budget_bytes || next < shard->budget_bytes)
		figure_set(&shard->budget_bytes, next);
	return shard->budget_bytes != goal && shard->retired.chain.count > 0;
}

/* A flush retires many items at once. Those that writes have replaced are left for the next writes. */
static uint32_t
frees_of_tick(struct shard *shard, uint32_t steps)
{
	bool has_written = shard->demand.taken != shard->demand.at_tick;

	shard->demand.at_tick = shard->demand.taken;
	if (shard->retired.chain.count <= RETIRE_MANY || (has_written && shard->sweep_position == 0))
		return steps;
	return SWEEPS_PER_STEP * steps;
}

bool
shard_tick(struct shard *shard, const struct now *now, uint32_t steps)
{
	bool due, moves, shrinks = follow_budget(shard);
	bool grows = shard->growth.stage != GROWTH_IDLE && !(shard->hold && shard->hold->has_listed) &&
	    growth_tick(shard, now, steps);

	CHECK(!shard->is_installing);
	set_floor(shard, shard_flushed_below(shard));
	shard_count_tables(shard);
	shard->trees.now_ms = now->wall_ms;
	shard->retired.limit -= shard->retired.overdraft;
	shard->retired.overdraft = 0;
	if (__builtin_expect(shard->retired.loan > 0, 0))
		loan_repay(shard);
	retire_tick(shard, now);
	retire_free(shard, frees_of_tick(shard, steps));
	keymap_tick(shard->map, FREES_PER_STEP * steps);
	shard_follow_demand(shard, now);
	if (!shard->departures || !shard->departures->is_paused)
		evict_expired(shard, now, steps);
	if (now->wall_ms > shard->wanted_until_ms)
		shard->wanted_bytes = 0;
	moves = defrag_tick(shard, steps);
	if (moves || shard->trees.leaving.pages > 0)
		shard->freeing_ns = now->mono_ns;
	shard_evict_for(shard, now, shard->wanted_bytes, steps);
	due = s3fifo_sweep_due(&shard->queue);
	for (uint32_t chunks = 0; due && chunks <= steps / 16; chunks++)
		evict_sweep_queue(shard);
	evict_swept(shard, now, SWEEPS_PER_STEP * steps);
	flush_cache(shard);
	if (shard->staging)
		heat_follow_turnover(shard);
	protection_publish(shard);
	return due || moves || shrinks || grows || shard->sweep_position > 0 || retire_has_free(&shard->retired) ||
	    shard_is_committing(shard);
}
