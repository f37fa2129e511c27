/*
 * full_table.h - reports a hash table that evicts keys or refuses writes while memory is free.
 *
 * Purpose: to clients such a node looks like one that lacks memory, but the remedy is another setting.
 * Threads: the main thread steps, and any thread may describe. Memory: the caller's, zeroed at first.
 */
#ifndef SLIPRINGD_FULL_TABLE_H
#define SLIPRINGD_FULL_TABLE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

struct store;
struct store_config;

enum { FULL_TABLE_TEXT_SIZE = 400 };

struct full_table {
	/* main thread */
	uint64_t losses[WORKER_MAX]; /* each shard's evictions and refusals, at the last step */
	uint64_t recent_until_ms, quiet_until_ms;
	/* These describe the last shard that was found full. */
	_Atomic bool is_recent, has_evicted;
	_Atomic uint32_t memory_percent, entries, item_bytes;
};

/* Looks at the store's figures, and logs a warning every few minutes while a table is full. */
void full_table_step(struct full_table *table, struct store *store, const struct store_config *config, uint64_t now_ms);
/* Returns false unless a table was full in the last ten minutes. */
bool full_table_describe(const struct full_table *table, const struct store_config *config,
    char text[FULL_TABLE_TEXT_SIZE]);

#endif
