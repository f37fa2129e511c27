#include "store/sizing.h"

#include "base/check.h"
#include "base/table_size.h"
#include "store/arena.h"
#include "store/keymap.h"
#include "store/protection.h"

enum {
	SPARE_PERCENT = 25,       /* more items than expected, for a table that follows from the budget */
	FIRST_BUCKETS_MIN = 512,
	FIRST_BUCKETS_MAX = 1 << 20, /* keys fall on all pages of a level, so a large one would be resident at once */
	FIRST_BUDGET_PART = 128,  /* a growing table starts with at most this fraction of the budget */
	BUDGET_PER_BUCKET = 200,  /* its largest level has room for a budget that is full of the smallest items */
	TOTAL_PER_LARGEST = 5,    /* each level is at least 5/4 of the one before */
};

_Static_assert((uint64_t)KEYMAP_BUCKETS_MAX * TOTAL_PER_LARGEST * KEYMAP_BUCKET_POSITIONS + STORE_STEP_KEYS <
    1ull << KEYMAP_POSITION_BITS, "all levels have positions");

/* An empty shard only stages flushes and barriers. Pages that it does not touch cost nothing. */
enum { EMPTY_BUDGET_BYTES = 8 << 20, EMPTY_STAGED_MAX = 4096 };

uint32_t
sizing_writers(const struct store_config *config)
{
	return config->one_writer ? 1 : config->shard_count;
}

struct store_config
sizing_empty_shard(const struct store_config *config)
{
	return (struct store_config){ .shard_count = 1, .memory_bytes = EMPTY_BUDGET_BYTES, .grows = true,
		.node = config->node, .staged_max = config->staged_max > 0 ? EMPTY_STAGED_MAX : 0 };
}

uint32_t
sizing_items(uint32_t buckets, uint32_t percent)
{
	return (uint32_t)((uint64_t)buckets * KEYMAP_WAYS * percent / 100);
}

/* Machines have reserved huge pages by this rule, so it ignores the arena's two classes above powers of two. */
static uint64_t
expected_item_bytes(const struct store_config *config)
{
	uint64_t size = item_size(0, config->expected_item_size);

	if (arena_is_above_power(size))
		size = arena_rounded(size) + 1;
	return arena_rounded(size) + KEYMAP_BUCKET_BYTES / KEYMAP_WAYS;
}

static uint32_t
at_most_buckets(const struct store_config *config, uint64_t buckets)
{
	const uint32_t most = config->one_writer ? KEYMAP_BUCKETS_MAX : KEYMAP_PART_BUCKETS_MAX;

	return buckets < most ? (uint32_t)buckets : most;
}

static uint32_t
expected_buckets(const struct store_config *config)
{
	uint64_t items = config->items_max, writers = sizing_writers(config);

	if (items == 0)
		items = config->memory_bytes / expected_item_bytes(config) * (100 + SPARE_PERCENT) / 100;
	return at_most_buckets(config, keymap_buckets((items + writers - 1) / writers * 100 / SIZING_LOAD_PERCENT));
}

uint64_t
sizing_expected_positions(const struct store_config *config)
{
	return (uint64_t)expected_buckets(config) * KEYMAP_BUCKET_POSITIONS;
}

/* Further room beyond the limit of a fixed table, for a replica that may not evict. A large table has enough. */
static uint32_t
spare_keys(const struct store_config *config, uint64_t unused)
{
	return config->eviction != EVICTION_ALL && config->staged_max > 0 && unused < 2 * PROTECTION_SPARE_KEYS ?
	    PROTECTION_SPARE_KEYS : 0;
}

static struct sizing
size_rte_hash(const struct store_config *config)
{
	uint32_t entries = config->items_max > 0 ?
	    table_entries_for(sizing_items(expected_buckets(config), SIZING_LOAD_MAX_PERCENT)) :
	    table_entries_for_budget(config->memory_bytes / sizing_writers(config), expected_item_bytes(config));
	uint32_t all = entries + spare_keys(config, entries - table_items_in(entries));
	uint32_t positions = table_power_above(all);

	return (struct sizing){ .entries = all, .positions = positions, .positions_max = positions,
		.positions_total = positions, .items_limit = table_items_in(entries), .bytes = table_bytes_of(entries),
		.uncharged = { .bytes = table_bytes_of(all) - table_bytes_of(entries),
		    .positions = positions - table_power_above(entries) } };
}

bool
store_has_page_room(const struct store_config *config)
{
	return config->table && config->items_max == 0 && config->page_size > 0 &&
	    config->expected_item_size > config->page_size / 2;
}

/*
 * Each page of a collection has an entry, and a split leaves pages half full. The room for them is not charged to the
 * budget: a cache of large strings would lose an eighth, and the full log of an earlier release would not load.
 */
static struct sizing
size_rte_hash_for_pages(const struct store_config *config)
{
	const struct sizing for_keys = size_rte_hash(config);
	struct store_config of_pages = *config;
	struct sizing size;

	of_pages.expected_item_size = config->page_size / 2;
	size = size_rte_hash(&of_pages);
	CHECK(size.bytes >= for_keys.bytes && size.items_limit >= for_keys.items_limit);
	size.uncharged.bytes += size.bytes - for_keys.bytes;
	size.uncharged.positions = (uint32_t)(size.positions - (for_keys.positions - for_keys.uncharged.positions));
	size.uncharged.items = size.items_limit - for_keys.items_limit;
	size.bytes = for_keys.bytes;
	return size;
}

static struct sizing
size_compact(uint32_t buckets)
{
	uint64_t positions = (uint64_t)buckets * KEYMAP_BUCKET_POSITIONS;

	return (struct sizing){ .buckets = buckets, .buckets_total = buckets, .positions = positions,
		.positions_max = positions, .positions_total = positions,
		.items_limit = sizing_items(buckets, SIZING_LOAD_MAX_PERCENT),
		.bytes = (uint64_t)buckets * KEYMAP_BUCKET_BYTES };
}

static struct sizing
size_fixed(const struct store_config *config)
{
	const uint32_t buckets = expected_buckets(config);
	const struct sizing for_keys = size_compact(buckets);
	const uint32_t spare = spare_keys(config, (uint64_t)buckets * KEYMAP_WAYS - for_keys.items_limit);
	struct sizing size =
	    size_compact(spare == 0 ? buckets : keymap_buckets((uint64_t)buckets * KEYMAP_WAYS + spare));

	size.uncharged.bytes = size.bytes - for_keys.bytes;
	size.uncharged.positions = (uint32_t)(size.positions - for_keys.positions);
	size.bytes = for_keys.bytes;
	size.items_limit = for_keys.items_limit;
	return size;
}

static struct sizing
size_growing(const struct store_config *config)
{
	const uint64_t budget_bytes = config->memory_bytes / sizing_writers(config);
	uint64_t first = budget_bytes / FIRST_BUDGET_PART / KEYMAP_BUCKET_BYTES, total;
	struct sizing size;

	first = first < expected_buckets(config) ? first : expected_buckets(config);
	first = first < FIRST_BUCKETS_MIN ? FIRST_BUCKETS_MIN : first > FIRST_BUCKETS_MAX ? FIRST_BUCKETS_MAX : first;
	size = size_compact(keymap_buckets(first * KEYMAP_WAYS));
	size.buckets_max = at_most_buckets(config, budget_bytes / BUDGET_PER_BUCKET + size.buckets);
	total = (uint64_t)size.buckets_max * TOTAL_PER_LARGEST;
	size.buckets_total = config->one_writer ? (uint32_t)total : at_most_buckets(config, total);
	size.positions_max = (uint64_t)size.buckets_max * KEYMAP_BUCKET_POSITIONS;
	size.positions_total = (uint64_t)size.buckets_total * KEYMAP_BUCKET_POSITIONS;
	return size;
}

struct sizing
sizing_of(const struct store_config *config)
{
	if (config->table)
		return store_has_page_room(config) ? size_rte_hash_for_pages(config) : size_rte_hash(config);
	/* Every level uses up positions. A table that is expected to need most of them starts at its full size. */
	if (config->grows && config->items_max == 0 &&
	    (config->one_writer || expected_buckets(config) <= KEYMAP_PART_BUCKETS_MAX / 2))
		return size_growing(config);
	return size_fixed(config);
}

bool
sizing_is_in_kernel(const struct sizing *size)
{
	return size->buckets_max > 0 || size->buckets > KEYMAP_PART_BUCKETS_MAX;
}

enum status
store_check_config(const struct store_config *config, struct error *error)
{
	struct sizing size = sizing_of(config);
	uint64_t budget_bytes = config->memory_bytes / sizing_writers(config);

	if (size.bytes <= budget_bytes / 2)
		return STATUS_OK;
	return error_set(error, STATUS_INVALID,
	    "store: tables for %u items per shard take %llu of %llu bytes, and at most half is allowed; %s",
	    size.items_limit, (unsigned long long)size.bytes, (unsigned long long)budget_bytes,
	    config->items_max > 0 ? "lower items_max or raise memory" :
	    config->table ? "raise expected_item_size, or set items_max or table: compact" : "raise memory");
}

uint64_t
store_table_bytes(const struct store_config *config)
{
	struct sizing size = sizing_of(config);

	return sizing_is_in_kernel(&size) ? 0 : sizing_writers(config) * (size.bytes + size.uncharged.bytes);
}

bool
store_lacks_entries(const struct store_config *config)
{
	return config->table && size_rte_hash(config).entries >= TABLE_ENTRIES_MAX;
}
