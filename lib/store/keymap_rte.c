/* keymap_rte.c - the only file that uses rte_hash. */
#include "store/keymap_rte.h"

#include <rte_errno.h>
#include <rte_hash.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/race.h"
#include "base/table_size.h"
#include "store/chain.h"
#include "store/hugemem.h"
#include "store/reclaim.h"

enum {
	FREE_SLOTS_MIN = TABLE_SPARE_MIN / 4, /* with fewer, writes wait for a grace period */
	FREES_PER_PUT = 4,
};

_Static_assert(LOOKUP_BATCH_MAX < 64, "a bulk lookup of 64 keys can report no hits at all");

struct table {
	/* set once */
	struct rte_hash *hash;
	uint32_t entries;
	uint32_t mask, factor, inverse; /* position = slot * factor & mask */
	uint32_t ordinal_max;           /* atomic: the highest ordinal that was ever used */
	/* owner */
	uint32_t free_slots __attribute__((aligned(64)));
	uint32_t stamped;               /* number of slots in `removed` that are free once `stamp` has passed */
	uint64_t stamp;
	struct chain removed;           /* slots that wait for a grace period, oldest first */
	struct chain_pool pool;
};

/* rte_hash's hash function. Callers pass the same value as the signature. */
static uint32_t
low_half(const void *key, uint32_t key_len, uint32_t seed)
{
	(void)key_len, (void)seed;
	return load_le32(key);
}

/* rte_hash would call memcmp for 8-byte keys. */
static RACE_UNSEEN int
keys_differ(const void *a, const void *b, size_t key_len)
{
	(void)key_len;
	return *(const uint64_t *)a != *(const uint64_t *)b;
}

/* An odd factor near the golden ratio spreads consecutive slots evenly. Newton's method finds its inverse. */
static void
choose_factor(struct table *table)
{
	uint64_t positions = table_power_above(table->entries);

	table->mask = (uint32_t)positions - 1;
	table->factor = table->inverse = (uint32_t)(positions * 0x9e3779b9 >> 32) | 1;
	while (table->factor * table->inverse != 1)
		table->inverse *= 2 - table->factor * table->inverse;
}

static uint32_t
position_of(const struct table *table, int32_t slot)
{
	return (uint32_t)slot * table->factor & table->mask;
}

static uint32_t
slot_at(const struct table *table, uint32_t position)
{
	return position * table->inverse & table->mask;
}

static void
destroy_table(void *state)
{
	struct table *table = state;

	if (!table)
		return;
	if (!hugemem_is_abandoned())
		rte_hash_free(table->hash);
	chain_pool_deinit(&table->pool);
	free(table);
}

static void *
create_table(uint32_t entries, struct error *error)
{
	struct table *table = aligned_alloc(64, sizeof *table);
	char name[RTE_HASH_NAMESIZE];

	CHECK(entries <= TABLE_ENTRIES_MAX);
	if (table) {
		*table = (struct table){ .entries = entries, .free_slots = entries };
		choose_factor(table);
		snprintf(name, sizeof name, "%p", (void *)table); /* it must be unique */
		table->hash = rte_hash_create(&(struct rte_hash_parameters){ .name = name, .entries = entries,
		    .key_len = sizeof(uint64_t), .hash_func = low_half, .socket_id = SOCKET_ID_ANY,
		    .extra_flag = RTE_HASH_EXTRA_FLAGS_RW_CONCURRENCY_LF });
	}
	if (!table || !table->hash) {
		error_set(error, STATUS_NO_MEMORY, "store: an rte_hash of %u entries needs %llu MiB of DPDK memory; "
		    "reserve more huge pages, lower items_max or set table: compact", entries,
		    (unsigned long long)(table_bytes_of(entries) >> 20));
	} else if (chain_pool_init(&table->pool, entries, 1, 1, 1, error) == STATUS_OK) {
		chain_init(&table->pool, &table->removed);
		rte_hash_set_cmp_func(table->hash, keys_differ);
		return table;
	}
	destroy_table(table);
	return NULL;
}

/* The ordinal changes only the upper half, so the signature stays the same. */
static uint64_t
key_for(uint64_t digest, uint32_t ordinal)
{
	return digest + ((uint64_t)ordinal << 32);
}

/* Returns the key's slot and sets *item, or returns a negative number. */
static int32_t
look_up(const struct table *table, uint64_t key, struct item **item)
{
	int32_t slot = rte_hash_lookup_with_hash_data(table->hash, &key, (uint32_t)key, (void **)item);

	if (slot >= 0)
		RACE_ACQUIRE(*item); /* rte_hash stores the pointer with release, and loads it with acquire */
	return slot;
}

static void
guess_items(const void *state, const uint64_t *const digests[], uint32_t n, struct item *items[])
{
	const struct table *table = state;
	hash_sig_t signatures[LOOKUP_BATCH_MAX];
	struct item *missing = NULL;
	uint64_t hits = 0;

	CHECK(n > 0 && n <= LOOKUP_BATCH_MAX);
	for (uint32_t i = 0; i < n; i++)
		signatures[i] = (uint32_t)*digests[i];
	rte_hash_lookup_with_hash_bulk_data(table->hash, (const void **)(uintptr_t)digests, signatures, n, &hits,
	    (void **)items);
	if (__atomic_load_n(&table->ordinal_max, __ATOMIC_ACQUIRE) > 0)
		missing = keymap_needs_find();
	for (uint32_t i = 0; i < n; i++) {
		if (hits >> i & 1)
			RACE_ACQUIRE(items[i]);
		else
			items[i] = missing;
	}
}

static struct item *
find_item(const void *state, uint64_t digest, struct view key, uint64_t *position)
{
	const struct table *table = state;

	for (uint32_t ordinal = 0; ordinal <= __atomic_load_n(&table->ordinal_max, __ATOMIC_ACQUIRE); ordinal++) {
		struct item *item;
		int32_t slot = look_up(table, key_for(digest, ordinal), &item);

		if (slot >= 0 && item_has_key(item, key)) {
			*position = position_of(table, slot);
			return item;
		}
	}
	return NULL;
}

static void
free_removed(void *state, uint32_t limit)
{
	struct table *table = state;

	if (table->stamped > 0 && reclaim_completed() > table->stamp) {
		for (; table->stamped > 0 && limit > 0; table->stamped--, limit--) {
			int32_t slot = (int32_t)*chain_peek(&table->pool, &table->removed);

			CHECK(rte_hash_free_key_with_position(table->hash, slot) == 0);
			chain_drop(&table->pool, &table->removed);
			table->free_slots++;
		}
	}
	if (table->stamped == 0 && table->removed.count > 0) {
		table->stamped = (uint32_t)table->removed.count;
		table->stamp = reclaim_stamp();
	}
}

static uint32_t
count_room(const void *state)
{
	const struct table *table = state;

	return table->free_slots > FREE_SLOTS_MIN ? table->free_slots - FREE_SLOTS_MIN : 0;
}

/* For a key that is present, rte_hash only swaps the pointer. */
static bool
store_item(struct table *table, uint64_t key, const struct item *item)
{
	RACE_RELEASE(item);
	return rte_hash_add_key_with_hash_data(table->hash, &key, (uint32_t)key, (void *)(uintptr_t)item) == 0;
}

static bool
put_item(void *state, uint64_t digest, const struct item *item, uint64_t *position)
{
	struct table *table = state;
	struct item *present;
	uint32_t ordinal = 0;

	free_removed(table, FREES_PER_PUT);
	while (look_up(table, key_for(digest, ordinal), &present) >= 0)
		ordinal++;
	if (ordinal > table->ordinal_max)
		__atomic_store_n(&table->ordinal_max, ordinal, __ATOMIC_RELEASE);
	if (!store_item(table, key_for(digest, ordinal), item))
		return false;
	table->free_slots--;
	/* The call that stores data does not return the slot. */
	*position = position_of(table, look_up(table, key_for(digest, ordinal), &present));
	return true;
}

/* The rte_hash key at a position, or 0 if the position is free. */
static uint64_t
key_at(const struct table *table, uint32_t position)
{
	uint32_t slot = slot_at(table, position);
	void *key;

	if (slot >= table->entries || rte_hash_get_key_with_position(table->hash, (int32_t)slot, &key) != 0)
		return 0;
	return load_le64(key);
}

static void
replace_item(void *state, uint64_t position, uint64_t digest, const struct item *item)
{
	struct table *table = state;

	CHECK(store_item(table, table->ordinal_max == 0 ? digest : key_at(table, (uint32_t)position), item));
}

static void
remove_item(void *state, uint64_t position, uint64_t digest)
{
	struct table *table = state;
	uint64_t key = table->ordinal_max == 0 ? digest : key_at(table, (uint32_t)position);
	uint32_t slot = slot_at(table, (uint32_t)position);

	CHECK(rte_hash_del_key_with_hash(table->hash, &key, (uint32_t)key) == (int32_t)slot);
	CHECK(chain_push(&table->pool, &table->removed, 0, &slot));
}

static struct item *
item_at(const void *state, uint64_t position)
{
	uint64_t key = key_at(state, (uint32_t)position);
	struct item *item;

	return key != 0 && look_up(state, key, &item) >= 0 ? item : NULL;
}

const struct keymap_ops keymap_rte_hash = {
	.create = create_table, .destroy = destroy_table, .guess = guess_items, .find = find_item, .put = put_item,
	.replace = replace_item, .remove = remove_item, .at = item_at, .tick = free_removed, .room = count_room,
};
