/*
 * table_size.h - how large an rte_hash is for a number of items.
 *
 * Purpose: the store sizes its tables by these rules, and `slipring nic use` reserves huge pages by them.
 * How: rte_hash has a 16-byte slot for each entry. Its buckets (8 bytes) and its ring of free slots (4 bytes) have the
 *   next power of two as their length. A tenth of the entries stays spare: the slot of a removed key is reused only
 *   after a grace period, and cuckoo insertion becomes slow in buckets that are fuller.
 */
#ifndef BASE_TABLE_SIZE_H
#define BASE_TABLE_SIZE_H

#include <stdint.h>

enum {
	TABLE_SPARE_MIN = 4096,
	TABLE_ENTRIES_MAX = (1 << 28) - 1, /* DPDK 22.11 computes the offset of a slot in 32 bits */
};

/* DPDK maps at most 64 GiB of huge pages at one socket. Beyond this sum, `table: auto` chooses compact tables. */
#define TABLES_BYTES_MAX (56ull << 30)

/* The lowest power of two above `entries`, which must not be 0. */
static inline uint32_t
table_power_above(uint32_t entries)
{
	return 2u << (31 - __builtin_clz(entries));
}

static inline uint32_t
table_entries_for(uint64_t items)
{
	uint64_t entries = items + (items / 9 > TABLE_SPARE_MIN ? items / 9 : TABLE_SPARE_MIN);

	return entries < TABLE_ENTRIES_MAX ? (uint32_t)entries : TABLE_ENTRIES_MAX;
}

static inline uint32_t
table_items_in(uint32_t entries)
{
	return entries - (entries / 10 > TABLE_SPARE_MIN ? entries / 10 : TABLE_SPARE_MIN);
}

/*
 * Entries for a budget that is full of items of `item_bytes`, and for a third more, as items may be smaller. Up to a
 * sixth of the entries is given up if that halves the buckets.
 */
static inline uint32_t
table_entries_for_budget(uint64_t budget_bytes, uint64_t item_bytes)
{
	uint32_t entries = table_entries_for(budget_bytes / item_bytes * 4 / 3 + 1);
	uint32_t fewer = table_power_above(entries) / 2 - 1;

	return fewer >= 10 * TABLE_SPARE_MIN && entries <= fewer + fewer / 5 ? fewer : entries;
}

static inline uint64_t
table_bytes_of(uint32_t entries)
{
	return 16 * ((uint64_t)entries + 1) + 12 * (uint64_t)table_power_above(entries);
}

#endif
