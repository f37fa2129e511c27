#include "slipringd/full_table.h"

#include <stdio.h>

#include "slipringd/log.h"
#include "store/store.h"

enum {
	RECENT_MS = 10 * 60 * 1000,
	ENTRIES_MAX = 180000000, /* about the most that the table of one of several writers holds */
	SIZE_MIN = 16,           /* of the setting expected_item_size */
};

#define ONE_WRITER_ENTRIES_MAX 4000000000u

void
full_table_step(struct full_table *table, struct store *store, const struct store_config *config, uint64_t now_ms)
{
	char text[FULL_TABLE_TEXT_SIZE];
	bool is_full = false;

	for (uint32_t i = 0; i < store_shard_count(store); i++) {
		struct shard_stats stats;

		shard_stats(store_shard(store, i), &stats);
		const uint64_t losses = stats.evictions_table_full + stats.refused_table_full;
		const uint64_t entries = stats.items + stats.pages;

		if (losses == table->losses[i] && stats.tables_full == 0)
			continue;
		table->losses[i] = losses;
		table->has_evicted = stats.evictions_table_full > 0;
		table->memory_percent =
		    (uint32_t)(100 * (stats.item_bytes + stats.table_bytes) / (stats.budget_bytes + 1));
		table->entries = (uint32_t)entries;
		table->item_bytes = (uint32_t)(stats.item_bytes / (entries + 1));
		table->recent_until_ms = now_ms + RECENT_MS;
		is_full = true;
	}
	table->is_recent = now_ms < table->recent_until_ms;
	if (is_full && now_ms >= table->quiet_until_ms && full_table_describe(table, config, text)) {
		log_warn("%s", text);
		table->quiet_until_ms = now_ms + RECENT_MS;
	}
}

static void
print_remedy(const struct full_table *table, const struct store_config *config, char *text, size_t size)
{
	const uint32_t bytes = table->item_bytes, header = (uint32_t)item_size(0, 0);
	const uint32_t mean = bytes > header + SIZE_MIN ? bytes - header : SIZE_MIN;

	if (config->one_writer && config->table && table->entries >= ENTRIES_MAX)
		snprintf(text, size, "No rte_hash is larger, so set table: compact");
	else if (table->entries >= (config->one_writer ? ONE_WRITER_ENTRIES_MAX : ENTRIES_MAX))
		snprintf(text, size, config->one_writer ? "No table is larger, so share the keys among nodes" :
		    "No table is larger, so raise workers");
	else if (config->items_max > 0)
		snprintf(text, size, "Raise items_max, which also counts the pages of large values");
	else if (config->grows || mean >= config->expected_item_size)
		snprintf(text, size, "Set items_max to the number of keys and pages that the node must hold");
	else
		snprintf(text, size, "Lower expected_item_size from %u to about %u, or set table: compact",
		    config->expected_item_size, mean);
}

bool
full_table_describe(const struct full_table *table, const struct store_config *config, char text[FULL_TABLE_TEXT_SIZE])
{
	char remedy[100];

	if (!table->is_recent)
		return false;
	print_remedy(table, config, remedy, sizeof remedy);
	snprintf(text, FULL_TABLE_TEXT_SIZE, "A worker's hash table has run out of room at %u %% of its memory, with "
	    "%u keys and pages. %s. %s, and restart the node.", table->memory_percent, table->entries,
	    table->has_evicted ? "Keys were evicted for that" : "Writes that do not fit are refused", remedy);
	return true;
}
