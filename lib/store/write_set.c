#include "store/write_set.h"

#include <stdlib.h>

#include "base/table_size.h"
#include "store/reap.h"
#include "store/snapshot.h"
#include "store/staged.h"

enum {
	INDEX_SIZE = 2 * WRITE_SET_KEYS_MAX,
	SMALL_INDEX_SIZE = 64, /* most sets use no more of the index, so that it stays in the CPU's cache */
	RECORD_OVERHEAD = 64, /* more than the headers of a change */
	RETIRED_PER_WRITE = 5, /* an insertion into a full table also reclaims up to four expired items */
	MEMORY_PART = 4,      /* a set may hold this fraction of the shard's memory */
};

enum action { ACTION_RESTAGE, ACTION_STORE, ACTION_REMOVE };

struct entry {
	struct item *item; /* of a removal: any item with the key */
	uint64_t digest;
	uint16_t place;    /* in the index */
	uint8_t action;
	uint8_t keeps;     /* item_keep_state() */
	bool is_private;   /* the set owns the item */
};

struct write_set {
	struct shard *shard;
	struct write_set_usage usage;
	uint64_t private_bytes; /* without those of replaced items */
	uint64_t flush_stamp;   /* when it was opened */
	struct demand demand;   /* when it was attached */
	uint64_t version;       /* of all its items, once it is prepared */
	uint32_t count, replaced_count;
	uint32_t mask;          /* of the part of the index that is used */
	uint16_t slot;
	struct item *replaced[FRAME_OPS_MAX];
	uint16_t index[INDEX_SIZE]; /* linear probing; an entry's number plus 1 */
	struct entry entries[WRITE_SET_KEYS_MAX];
};

struct write_set *
write_set_create(void)
{
	struct write_set *set = malloc(sizeof *set);

	if (set)
		memset(set, 0, offsetof(struct write_set, entries));
	return set;
}

void
write_set_destroy(struct write_set *set)
{
	free(set);
}

/* Changes with every flush that may hide one of the set's keys, in whatever database. */
static uint64_t
flush_stamp(const struct write_set *set, const struct now *now)
{
	return shard_hidden_below(set->shard, now, 0, set->slot) +
	    __atomic_load_n(&set->shard->fence->database_steps, __ATOMIC_ACQUIRE);
}

void
write_set_open(struct write_set *set, struct shard *shard, const struct now *now, uint16_t slot)
{
	CHECK(!shard->write_set && set->count == 0);
	shard_evict_ahead(shard, now);
	set->shard = shard;
	set->slot = slot;
	set->mask = SMALL_INDEX_SIZE - 1;
	set->usage = (struct write_set_usage){ 0 };
	set->private_bytes = 0;
	set->flush_stamp = flush_stamp(set, now);
	write_set_attach(set);
}

void
write_set_attach(struct write_set *set)
{
	set->demand = set->shard->demand;
	set->shard->write_set = set;
}

/* Items that are never published must not raise the reserve that eviction keeps. */
void
write_set_detach(struct write_set *set)
{
	set->shard->write_set = NULL;
	set->shard->demand = set->demand;
}

bool
write_set_is_flushed(const struct write_set *set, const struct now *now)
{
	return flush_stamp(set, now) != set->flush_stamp;
}

void
write_set_forget_flush(struct write_set *set, const struct now *now)
{
	set->flush_stamp = flush_stamp(set, now);
}

const struct write_set_usage *
write_set_usage(const struct write_set *set)
{
	return &set->usage;
}

uint32_t
write_set_count(const struct write_set *set)
{
	return set->count;
}

/* --- recording -------------------------------------------------------------------------------- */

static void
fail(struct write_set *set, enum write_set_state state)
{
	if (set->usage.state == WRITE_SET_OK)
		set->usage.state = state;
}

/* The key's place in the index, or the free place that it would get. */
static uint32_t
place_of(const struct write_set *set, struct view key, uint64_t digest)
{
	uint32_t place = digest & set->mask;

	for (; set->index[place] != 0; place = (place + 1) & set->mask) {
		const struct entry *entry = &set->entries[set->index[place] - 1];

		if (entry->digest == digest && item_has_key(entry->item, key))
			break;
	}
	return place;
}

bool
write_set_find(const struct write_set *set, struct view key, uint64_t digest, struct item **item)
{
	uint32_t number = set->count > 0 ? set->index[place_of(set, key, digest)] : 0;

	if (number != 0)
		*item = set->entries[number - 1].action == ACTION_REMOVE ? NULL : set->entries[number - 1].item;
	return number != 0;
}

static uint64_t
record_len(const struct entry *entry)
{
	return RECORD_OVERHEAD + item_key_len(entry->item) +
	    (entry->action == ACTION_REMOVE ? 0 : (uint32_t)entry->item->value_len);
}

static void __attribute__((noinline))
widen_index(struct write_set *set)
{
	memset(set->index, 0, SMALL_INDEX_SIZE * sizeof *set->index);
	set->mask = INDEX_SIZE - 1;
	for (uint32_t i = 0; i < set->count; i++) {
		struct entry *entry = &set->entries[i];

		entry->place = (uint16_t)place_of(set, item_key(entry->item), entry->digest);
		set->index[entry->place] = (uint16_t)(i + 1);
	}
}

/* The entry of an item's key. A new one restages that item. Returns NULL if the set is full. */
static struct entry *
entry_for(struct write_set *set, struct item *item, uint64_t digest)
{
	uint32_t place;

	if (set->count == SMALL_INDEX_SIZE / 2 && set->mask < SMALL_INDEX_SIZE)
		widen_index(set);
	place = place_of(set, item_key(item), digest);
	if (set->index[place] == 0) {
		if (set->count == WRITE_SET_KEYS_MAX) {
			fail(set, WRITE_SET_TOO_LARGE);
			return NULL;
		}
		set->entries[set->count] = (struct entry){ .item = item, .digest = digest, .place = (uint16_t)place,
			.action = ACTION_RESTAGE, .keeps = ITEM_STATES };
		set->usage.record_bytes += record_len(&set->entries[set->count]);
		set->index[place] = (uint16_t)++set->count;
	}
	return &set->entries[set->index[place] - 1];
}

static void
change_entry(struct write_set *set, struct entry *entry, struct item *item, enum action action, uint8_t keeps)
{
	set->usage.record_bytes -= record_len(entry);
	entry->item = item;
	entry->action = (uint8_t)action;
	entry->keeps &= keeps;
	set->usage.record_bytes += record_len(entry);
}

static void
note_demand(struct write_set *set, uint64_t more)
{
	uint64_t bytes = set->private_bytes + set->usage.replaced_bytes + more;

	if (bytes > set->usage.peak_bytes)
		set->usage.peak_bytes = bytes;
	if (set->usage.record_bytes > WRITE_SET_BYTES_MAX ||
	    set->private_bytes > shard_arena_limit(set->shard) / MEMORY_PART)
		fail(set, WRITE_SET_TOO_LARGE);
}

/* The set takes an unpublished item, or gives it back and returns false. */
static ON_WORKER bool
put_private(struct write_set *set, struct item *item, uint64_t digest, enum action action, uint8_t keeps)
{
	struct entry *entry = entry_for(set, item, digest);
	struct item *unused = NULL;

	if (!entry) {
		shard_give(set->shard, item);
		return false;
	}
	if (entry->is_private && item_is_page(entry->item)) { /* no response refers to a page */
		set->private_bytes -= item_bytes(entry->item);
		unused = entry->item;
	} else if (entry->is_private) {
		CHECK(set->replaced_count < FRAME_OPS_MAX);
		set->replaced[set->replaced_count++] = entry->item;
		set->usage.replaced_bytes += item_bytes(entry->item);
		set->private_bytes -= item_bytes(entry->item);
	}
	change_entry(set, entry, item, action, keeps);
	if (unused)
		shard_give(set->shard, unused);
	entry->is_private = true;
	set->private_bytes += item_bytes(item);
	note_demand(set, 0);
	return true;
}

enum store_result
write_set_publish(struct write_set *set, const struct now *now, struct item *item, uint64_t digest)
{
	uint8_t keeps = (uint8_t)item->version;

	item->version = shard_fresh_version(set->shard, now); /* guards compare it */
	return put_private(set, item, digest, ACTION_STORE, keeps) ? STORE_OK : STORE_NO_MEMORY;
}

void
write_set_remove(struct write_set *set, struct item *item, uint64_t digest)
{
	struct entry *entry = entry_for(set, item, digest);

	if (entry)
		change_entry(set, entry, entry->item, ACTION_REMOVE, 0);
}

bool
write_set_remove_absent(struct write_set *set, struct view key, uint64_t digest)
{
	struct item *name;

	if (write_set_find(set, key, digest, &name))
		return true;
	name = shard_take_name(set->shard, key);
	if (!name)
		write_set_refuse(set, item_size(key.len, 0));
	return name && put_private(set, name, digest, ACTION_REMOVE, 0);
}

bool
write_set_restage(struct write_set *set, struct item *item, uint64_t digest)
{
	return entry_for(set, item, digest) != NULL;
}

enum store_result
write_set_refuse(struct write_set *set, uint64_t bytes)
{
	note_demand(set, bytes);
	fail(set, WRITE_SET_NO_MEMORY);
	return STORE_NO_MEMORY;
}

void
write_set_free_replaced(struct write_set *set)
{
	while (set->replaced_count > 0)
		shard_give(set->shard, set->replaced[--set->replaced_count]);
	set->usage.replaced_bytes = 0;
}

/* --- listing ---------------------------------------------------------------------------------- */

struct item *
write_set_newest(const struct write_set *set, struct item *item)
{
	if (set->count > 0)
		write_set_find(set, item_key(item), keymap_digest_of(set->shard->map, item), &item);
	return item;
}

/* Walks and counts leave out flushed items, and only those. */
static bool
is_listed(const struct write_set *set, const struct entry *entry)
{
	uint32_t position;

	return staged_find(set->shard, entry->digest, item_key(entry->item), &position) &&
	    taken_next(&set->shard->shown, position) == position;
}

struct item *
write_set_added(const struct write_set *set, uint32_t index)
{
	const struct entry *entry = &set->entries[index];

	CHECK(index < set->count);
	return entry->action == ACTION_STORE && !is_listed(set, entry) ? entry->item : NULL;
}

int64_t
write_set_growth(const struct write_set *set, const struct now *now, uint8_t database)
{
	const uint64_t flushed_below = shard_flushed_below(set->shard, now->wall_ms);
	int64_t growth = 0;

	for (const struct entry *entry = set->entries; entry < set->entries + set->count; entry++) {
		const struct item *old;
		uint32_t position;

		if (key_database(item_key(entry->item)) != database || item_is_page(entry->item))
			continue;
		old = staged_find(set->shard, entry->digest, item_key(entry->item), &position);
		growth += (entry->action != ACTION_REMOVE) - (old && !shard_hides(set->shard, old, flushed_below));
	}
	return growth;
}

/* --- preparing -------------------------------------------------------------------------------- */

/* `soon` is the room after all pending commits and grace periods. */
static void
require(struct write_set *set, int64_t needed, int64_t at_once, int64_t soon)
{
	if (needed > at_once && set->usage.state != WRITE_SET_TOO_LARGE)
		set->usage.state = needed > soon ? WRITE_SET_TOO_LARGE : WRITE_SET_BUSY;
}

static uint32_t
count_new_keys(const struct write_set *set)
{
	uint32_t count = 0, position;

	for (const struct entry *entry = set->entries; entry < set->entries + set->count; entry++)
		count += entry->action == ACTION_STORE &&
		    !staged_find(set->shard, entry->digest, item_key(entry->item), &position);
	return count;
}

/* The other writes of this burst were admitted already, so their entries are left free. */
static void
require_entries(struct write_set *set)
{
	const struct shard *shard = set->shard;
	const struct staged *staged = shard->staging;
	int64_t retiring = (int64_t)(shard->retired.chain.count + (staged ? staged->put - staged->gone : 0));
	int64_t places = (int64_t)(shard->retired.capacity - shard->items) - BURST_REQUESTS_MAX;
	int64_t positions = keymap_room(shard->map);

	require(set, 1, (int64_t)shard->retired.limit - retiring, 1);
	require(set, set->count + 1, places - retiring, places);
	if (staged)
		require(set, set->count + 1, staged->limit * 3 / 4 - (int64_t)(staged->put - staged->gone),
		    staged->limit * 3 / 4);
	if (set->count > positions)
		require(set, count_new_keys(set), positions,
		    shard->items_limit - (int64_t)shard->items + TABLE_SPARE_MIN / 2 + shard->items_limit / 64);
}

/* While flushed items or pages without a key still take room, the set waits for the sweep. */
static void
require_admission(struct write_set *set, const struct now *now)
{
	struct shard *shard = set->shard;
	const int64_t staged = shard->staging ? (int64_t)(shard->staging->put - shard->staging->gone) : 0;
	const int64_t evictable = (int64_t)shard->queue.items > staged ? (int64_t)shard->queue.items - staged : 0;
	struct gain gain = { 0 };
	uint32_t position;

	for (const struct entry *entry = set->entries; entry < set->entries + set->count; entry++) {
		gain_add(&gain, shard, entry->action == ACTION_REMOVE ? NULL : entry->item, 1);
		gain_add(&gain, shard, staged_find(shard, entry->digest, item_key(entry->item), &position), -1);
	}
	if (!protection_admits(shard, &gain, set->slot))
		fail(set, evict_has_swept(shard, now) && !reap_will_free(shard) ? WRITE_SET_FULL : WRITE_SET_BUSY);
	else if (shard->growth.due_at == 0 && gain.keys > 0 &&
	    (int64_t)shard->items + gain.keys - evictable > shard->items_limit)
		fail(set, WRITE_SET_BUSY); /* the keys that must leave the table are staged */
	figure_add(&shard->protection.refused, set->usage.state == WRITE_SET_FULL);
}

enum write_set_state
write_set_prepare(struct write_set *set, const struct now *now)
{
	if (set->count > 0 && set->usage.state == WRITE_SET_OK) {
		note_demand(set, 0);
		require_entries(set);
		if (set->shard->eviction != EVICTION_ALL)
			require_admission(set, now);
		set->version = shard_fresh_version(set->shard, now);
	}
	/* After the version is taken, so that a later flush hides what was computed from flushed items. */
	if (write_set_is_flushed(set, now))
		fail(set, WRITE_SET_BUSY);
	return set->usage.state;
}

/* --- closing ---------------------------------------------------------------------------------- */

static ON_WORKER void
commit_removal(struct shard *shard, const struct entry *entry)
{
	uint32_t position;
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
	const struct item *old;
	uint32_t position;

	if (shard->trees.snapshots && (old = staged_find(shard, entry->digest, item_key(entry->item), &position)))
		snapshots_keep(shard, old);
	entry->item->version = set->version;
	shard_count_demand(shard, item_bytes(entry->item));
	if (shard_put(shard, now, entry->item, entry->digest, entry->keeps))
		return;
	CHECK(!shard_protects(shard, item_expiry_ms(entry->item)));
	/* The table is full and no other key can leave it, so the new one is evicted at once. */
	figure_add(&shard->evictions, 1);
	figure_add(&shard->evictions_table_full, 1);
	if (shard->staging)
		staged_pass_on(shard, entry->item, entry->digest, CHANGE_SET);
	else
		shard_give(shard, entry->item);
}

static ON_WORKER void
publish_entries(struct write_set *set, const struct now *now)
{
	const struct entry *end = set->entries + set->count;
	struct shard *shard = set->shard;

	retire_overdraw(&shard->retired, RETIRED_PER_WRITE * set->count);
	shard_begin_step(shard);
	for (const struct entry *entry = set->entries; entry < end; entry++) {
		if (entry->action == ACTION_REMOVE)
			commit_removal(shard, entry);
		else if (entry->action == ACTION_RESTAGE)
			staged_repeat(shard, entry->item, entry->digest);
	}
	/* Last, because an insertion into a full table may evict an item that the other entries refer to. */
	for (const struct entry *entry = set->entries; entry < end; entry++)
		if (entry->action == ACTION_STORE)
			commit_store(set, now, entry);
	shard_end_step(shard);
}

static ON_WORKER void
clear(struct write_set *set)
{
	write_set_free_replaced(set);
	while (set->count > 0)
		set->index[set->entries[--set->count].place] = 0;
}

void
write_set_commit(struct write_set *set, const struct now *now)
{
	CHECK(set->usage.state == WRITE_SET_OK);
	write_set_detach(set);
	if (set->count > 0)
		publish_entries(set, now);
	clear(set);
}

void
write_set_abort(struct write_set *set)
{
	write_set_detach(set);
	for (uint32_t i = 0; i < set->count; i++)
		if (set->entries[i].is_private)
			shard_give(set->shard, set->entries[i].item);
	clear(set);
}
