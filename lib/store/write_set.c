/* write_set.c - records the writes of an open set, and answers lookups from them. */
#include "store/write_set_state.h"

#include <stdlib.h>

#include "store/staged.h"

enum {
	SMALL_INDEX_SIZE = 64, /* most sets use no more of the index, so that it stays in the CPU's cache */
	RECORD_OVERHEAD = 64,  /* more than the headers of a change */
	MEMORY_PART = 4,       /* a set may hold this fraction of the shard's memory */
	GROWTH = 4,
};

struct write_set *
write_set_create(void)
{
	struct write_set *set = malloc(sizeof *set);

	if (!set)
		return NULL;
	memset(set, 0, offsetof(struct write_set, own_entries));
	set->index = set->own_index;
	set->entries = set->own_entries;
	return set;
}

void
write_set_destroy(struct write_set *set)
{
	if (set && set->entries != set->own_entries)
		free(set->entries);
	free(set);
}

void
write_set_make_long(struct write_set *set)
{
	set->is_long = true;
}

void
write_set_refuse_large(struct write_set *set)
{
	set->refuses_large = true;
}

/* Changes with every flush that may hide one of the set's keys, in whatever database. */
static uint64_t
flush_stamp(const struct write_set *set)
{
	return shard_hidden_below(set->shard, 0, set->slot) +
	    __atomic_load_n(&set->shard->fence->database_steps, __ATOMIC_ACQUIRE);
}

void
write_set_open(struct write_set *set, struct shard *shard, const struct now *now, uint16_t slot)
{
	CHECK(!shard->write_set && set->count == 0 && set->closing == CLOSING_NONE);
	shard_evict_ahead(shard, now);
	set->shard = shard;
	set->slot = slot;
	set->mask = SMALL_INDEX_SIZE - 1;
	set->usage = (struct write_set_usage){ 0 };
	set->private_bytes = set->stored_bytes = set->page_bits = 0;
	set->verdict = ROOM_PENDING;
	set->weight.count = set->flushed = 0;
	set->may_borrow = set->refuses_large = false;
	set->flush_stamp = flush_stamp(set);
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
write_set_is_flushed(const struct write_set *set)
{
	return flush_stamp(set) != set->flush_stamp;
}

void
write_set_forget_flush(struct write_set *set)
{
	set->flush_stamp = flush_stamp(set);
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

uint64_t
write_set_bytes(const struct write_set *set)
{
	return set->private_bytes;
}

/* --- recording -------------------------------------------------------------------------------- */

static bool
is_large(const struct write_set *set)
{
	return set->is_long && set->shard->step_keys_max > 0;
}

static uint32_t
keys_max(const struct write_set *set)
{
	return is_large(set) ? set->shard->step_keys_max : WRITE_SET_KEYS_MAX;
}

/* With `more` bytes of new items. */
static void
check_bounds(struct write_set *set, uint64_t keys, uint64_t more)
{
	if (set->private_bytes + more > shard_arena_limit(set->shard) / MEMORY_PART)
		write_set_exceed(set, WRITE_BOUND_MEMORY);
	else if (keys > keys_max(set))
		write_set_exceed(set, is_large(set) ? WRITE_BOUND_KEYS : WRITE_BOUND_SMALL);
	else if (set->usage.record_bytes + more > (is_large(set) ? WRITE_SET_LARGE_BYTES_MAX : WRITE_SET_BYTES_MAX))
		write_set_exceed(set, is_large(set) ? WRITE_BOUND_BYTES : WRITE_BOUND_SMALL);
	else if (set->refuses_large && set->stored_bytes + more > LARGE_WRITE_BYTES)
		write_set_exceed(set, WRITE_BOUND_UNRESERVED);
}

bool
write_set_expect(struct write_set *set, uint64_t bytes)
{
	check_bounds(set, 0, bytes);
	if (set->usage.state == WRITE_SET_OK && protection_rules_out(set->shard, set->private_bytes + bytes) &&
	    evict_has_swept(set->shard)) {
		write_set_fail(set, WRITE_SET_FULL);
		protection_count_refusal(set->shard, &(struct gain){ .bytes = (int64_t)bytes });
	}
	if (set->usage.state == WRITE_SET_OK)
		protection_want(set->shard, set->private_bytes + bytes);
	return set->usage.state == WRITE_SET_OK;
}

void
write_set_lend_reserve(struct write_set *set)
{
	set->may_borrow = true;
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
write_set_hides(const struct write_set *set, uint8_t database)
{
	return set->flushed & (1u << SCOPE_ALL | 1u << scope_of_database(database));
}

bool
write_set_find(const struct write_set *set, struct view key, uint64_t digest, struct item **item)
{
	uint32_t number = set->count > 0 ? set->index[place_of(set, key, digest)] : 0;

	if (number == 0 && (__builtin_expect(set->flushed == 0, 1) || !write_set_hides(set, key_database(key))))
		return false;
	*item = number == 0 || set->entries[number - 1].action == ACTION_REMOVE ? NULL : set->entries[number - 1].item;
	return true;
}

static uint64_t
page_bit(uint64_t id, uint32_t number)
{
	return 1ull << (id + number) % 64;
}

bool
write_set_may_have_page(const struct write_set *set, uint64_t id, uint32_t number)
{
	return set->page_bits & page_bit(id, number);
}

static uint64_t
record_len(const struct entry *entry)
{
	return RECORD_OVERHEAD + item_key_len(entry->item) +
	    (entry->action == ACTION_REMOVE ? 0 : (uint32_t)entry->item->value_len);
}

/* The entries move to memory of their own, behind which the index lies. */
static bool
move_entries(struct write_set *set, uint32_t index_size)
{
	struct entry *entries = calloc(1, index_size / 2 * sizeof *entries + index_size * sizeof *set->index);

	if (!entries)
		return false;
	memcpy(entries, set->entries, set->count * sizeof *entries);
	if (set->entries == set->own_entries)
		memset(set->own_index, 0, sizeof set->own_index);
	else
		free(set->entries);
	set->entries = entries;
	set->index = (uint32_t *)(void *)(entries + index_size / 2);
	return true;
}

/* The index is half full. Returns false if the set has failed. */
static bool __attribute__((noinline))
widen_index(struct write_set *set)
{
	const uint32_t size = set->mask < SMALL_INDEX_SIZE ? OWN_INDEX_SIZE : GROWTH * (set->mask + 1);

	if (size == OWN_INDEX_SIZE) {
		memset(set->index, 0, SMALL_INDEX_SIZE * sizeof *set->index);
	} else if (!move_entries(set, size)) {
		write_set_fail(set, WRITE_SET_NO_MEMORY);
		return false;
	}
	set->mask = size - 1;
	for (uint32_t i = 0; i < set->count; i++) {
		struct entry *entry = &set->entries[i];

		for (entry->place = entry->digest & set->mask; set->index[entry->place] != 0;)
			entry->place = (entry->place + 1) & set->mask;
		set->index[entry->place] = i + 1;
	}
	return true;
}

/* The entry of an item's key. A new one restages that item. Returns NULL if the set is full. */
static struct entry *
entry_for(struct write_set *set, struct item *item, uint64_t digest)
{
	uint32_t place;

	if (set->count > set->mask / 2 && set->count < keys_max(set) && !widen_index(set))
		return NULL;
	place = place_of(set, item_key(item), digest);
	if (set->index[place] == 0) {
		if (set->count == keys_max(set)) {
			check_bounds(set, set->count + 1, 0);
			return NULL;
		}
		set->entries[set->count] = (struct entry){ .item = item, .digest = digest, .place = place,
			.action = ACTION_RESTAGE, .keeps = ITEM_STATES };
		set->usage.record_bytes += record_len(&set->entries[set->count]);
		set->index[place] = ++set->count;
		if (item_is_page(item))
			set->page_bits |= page_bit(page_key_tree(item_key(item)).id, page_key_number(item_key(item)));
	}
	return &set->entries[set->index[place] - 1];
}

static void
change_entry(struct write_set *set, struct entry *entry, struct item *item, enum action action, uint8_t keeps)
{
	set->usage.record_bytes -= record_len(entry);
	set->stored_bytes -= entry->action == ACTION_STORE ? record_len(entry) : 0;
	entry->item = item;
	entry->action = (uint8_t)action;
	entry->keeps &= keeps;
	set->usage.record_bytes += record_len(entry);
	set->stored_bytes += action == ACTION_STORE ? record_len(entry) : 0;
}

void
write_set_note_demand(struct write_set *set, uint64_t more)
{
	uint64_t bytes = set->private_bytes + set->usage.replaced_bytes + more;

	if (bytes > set->usage.peak_bytes)
		set->usage.peak_bytes = bytes;
	check_bounds(set, 0, 0);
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
	write_set_note_demand(set, 0);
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

void
write_set_flush(struct write_set *set, uint8_t scope, bool keeps_writes)
{
	set->flushed |= 1u << scope;
	for (struct entry *entry = set->entries; entry < set->entries + set->count && !keeps_writes; entry++)
		if (scope == SCOPE_ALL || scope == scope_of_database(key_database(item_key(entry->item))))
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
	write_set_note_demand(set, bytes);
	write_set_fail(set, WRITE_SET_NO_MEMORY);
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
	if (set->count > 0 || set->flushed != 0)
		write_set_find(set, item_key(item), keymap_digest_of(set->shard->map, item), &item);
	return item;
}

/* Walks and counts leave out flushed items, and only those. */
static bool
is_listed(const struct write_set *set, const struct entry *entry)
{
	uint64_t position;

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

struct written_key
write_set_written(const struct write_set *set, const struct now *now, uint32_t index)
{
	const struct entry *entry = &set->entries[index];
	struct written_key written = { item_key(entry->item), NULL, NULL };
	const struct item *old;
	uint64_t position;

	CHECK(index < set->count);
	if (item_is_page(entry->item))
		return written;
	old = staged_find(set->shard, entry->digest, written.key, &position);
	if (old && !shard_gone(set->shard, old, now->wall_ms) && !write_set_hides(set, key_database(written.key)))
		written.before = old;
	if (entry->action != ACTION_REMOVE && !shard_gone(set->shard, entry->item, now->wall_ms))
		written.after = entry->item;
	return written;
}

int64_t
write_set_growth(const struct write_set *set, uint8_t database)
{
	const uint64_t flushed_below = shard_flushed_below(set->shard);
	int64_t growth = 0;

	for (const struct entry *entry = set->entries; entry < set->entries + set->count; entry++) {
		const struct item *old;
		uint64_t position;

		if (key_database(item_key(entry->item)) != database || item_is_page(entry->item))
			continue;
		old = write_set_hides(set, database) ? NULL :
		    staged_find(set->shard, entry->digest, item_key(entry->item), &position);
		growth += (entry->action != ACTION_REMOVE) - (old && !shard_hides(set->shard, old, flushed_below));
	}
	return growth;
}

uint64_t
write_set_version(const struct write_set *set)
{
	return set->version;
}
