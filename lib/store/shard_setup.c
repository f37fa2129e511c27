/* shard_setup.c - creates and destroys a shard, and reports its size. */
#include "store/absences.h"
#include "store/shard.h"

#include <stdlib.h>

#include "store/loan.h"
#include "store/snapshot.h"
#include "store/staged.h"

/*
 * Of an arena that is shared with devices, beside twice the budget: small items and large ones may each have had all
 * of it in their time, and such pages do not change sides.
 */
enum { SHARED_EXTRA = 64 << 20 };

void
shard_count_tables(struct shard *shard)
{
	const struct taken charged = { .positions = shard->taken.positions - shard->uncharged_positions };
	const uint64_t bitmaps = (shard->staged ? 3 : 2) * taken_bytes(&charged);
	const uint64_t expiry = expiry_bytes(&shard->expiry) - shard->uncharged_positions; /* a byte per position */

	figure_set(&shard->table_bytes, shard->map_bytes + growth_charge(shard) + bitmaps + SLOTS_BYTES +
	    s3fifo_bytes(&shard->queue) + expiry + chain_pool_bytes(&shard->retired.pool) + shard->trees.bytes +
	    snapshots_borrowed(shard));
}

/* Everything that is indexed by position is allocated for the largest table. Untouched pages cost nothing. */
static enum status
init_bookkeeping(struct shard *shard, const struct store_config *config, const struct sizing *size,
    struct error *error)
{
	bool grows = size->buckets_max > 0;
	uint64_t all = size->positions_total, most = size->positions_max, expected = sizing_expected_positions(config);
	uint32_t items_max = grows ? sizing_items(size->buckets_max, SIZING_LOAD_MAX_PERCENT) :
	    size->items_limit - size->uncharged.items; /* pages are in no queue */
	uint32_t loan_max = LOAN_GROUPS * config->step_keys_max;

	if (retire_init(&shard->retired, expected, most, config->staged_max + loan_max, error) != STATUS_OK ||
	    s3fifo_init(&shard->queue, all, most, items_max, shard->budget_bytes, error) != STATUS_OK ||
	    expiry_init(&shard->expiry, all, grows ? 2 * most : most, error) != STATUS_OK ||
	    taken_init(&shard->taken, all, error) != STATUS_OK || taken_init(&shard->shown, all, error) != STATUS_OK ||
	    slots_init(&shard->slots, error) != STATUS_OK)
		return error->status;
	if (config->staged_max > 0) {
		shard->staged = staged_create(config->staged_max, loan_max, error);
		shard->absences = shard->staged ? absences_create(shard->staged->limit) : NULL;
		if (shard->staged && !shard->absences)
			return error_set(error, STATUS_NO_MEMORY, "store: no memory for the names of evicted keys");
		if (!shard->staged || taken_init(&shard->spared, all, error) != STATUS_OK)
			return error->status;
		shard->map_bytes += staged_bytes(shard->staged);
	}
	if (grows)
		growth_init(shard, size);
	return STATUS_OK;
}

static ON_MAIN struct keymap *
create_map(const struct store_config *config, const struct sizing *size, struct error *error)
{
	if (config->table)
		return keymap_create_other(config->table, size->entries, config->secret, error);
	if (!sizing_is_in_kernel(size))
		return keymap_create(size->buckets, config->secret, error);
	return keymap_create_growing(size->buckets, size->buckets_total, config->grows_on_huge_pages, config->secret,
	    error);
}

enum status
shard_init(struct shard *shard, const struct store_config *config, const struct flush *flush,
    struct fence *fence, struct error *error)
{
	struct sizing size = sizing_of(config);
	struct arena_pages pages;

	trees_init(&shard->trees, config->secret);
	shard->clock.node = config->node;
	shard->read_period = ITEM_READ_PERIOD;
	shard->flush = flush;
	shard->fence = fence;
	shard->extra_all = config->extra_all;
	shard->retired.may_gather = config->saves_cpu;
	shard->eviction = (uint8_t)config->eviction;
	shard->protection.loads_all = config->loads_all;
	shard->step_keys_max = config->step_keys_max;
	shard->step_slice = config->step_slice > 0 ? config->step_slice : STORE_STEP_SLICE;
	shard->reservations.overhead_max = config->overhead_max > 0 ? config->overhead_max : UINT64_MAX;
	shard->entries = size.positions;
	shard->uncharged_positions = size.uncharged.positions;
	shard->items_limit = size.items_limit;
	shard->budget_max = shard->budget_bytes = shard->budget_goal = config->memory_bytes / sizing_writers(config);
	shard->map_bytes = size.bytes;
	if (store_check_config(config, error) != STATUS_OK ||
	    init_bookkeeping(shard, config, &size, error) != STATUS_OK)
		return error->status;
	shard->events = calloc(1, sizeof *shard->events);
	if (!shard->events)
		return error_set(error, STATUS_NO_MEMORY, "store: no memory for tracking key changes");
	shard_count_tables(shard);
	shard->protection.empty_limit = shard_arena_limit(shard);
	shard->map = create_map(config, &size, error);
	if (!shard->map)
		return error->status;
	pages = (struct arena_pages){ config->share, 2 * shard->budget_bytes + SHARED_EXTRA };
	shard->arena = arena_create(config->share ? &pages : NULL, error);
	return shard->arena ? STATUS_OK : error->status;
}

/* Also of a shard whose init failed half-way. */
void
shard_deinit(struct shard *shard)
{
	if (shard->arena)
		arena_destroy(shard->arena);
	if (shard->map)
		keymap_destroy(shard->map);
	staged_destroy(shard->staged);
	free(shard->events);
	free(shard->evicted);
	free(shard->absences);
	trees_deinit(&shard->trees);
	slots_deinit(&shard->slots);
	taken_deinit(&shard->spared);
	taken_deinit(&shard->shown);
	taken_deinit(&shard->taken);
	expiry_deinit(&shard->expiry);
	s3fifo_deinit(&shard->queue);
	chain_pool_deinit(&shard->retired.pool);
}

uint64_t
shard_budget(const struct shard *shard)
{
	return figure_read(&shard->budget_bytes);
}

void
shard_stats(const struct shard *shard, struct shard_stats *stats)
{
	const uint64_t items = figure_read(&shard->items), pages = figure_read(&shard->trees.pages);

	if (!shard->has_slots) {
		*stats = (struct shard_stats){ 0 };
		return;
	}
	*stats = (struct shard_stats){
		.items = items > pages ? items - pages : 0,
		.pages = pages,
		.item_bytes = figure_read(&shard->item_bytes),
		.active_bytes = arena_active(shard->arena),
		.table_bytes = figure_read(&shard->table_bytes),
		.budget_bytes = figure_read(&shard->budget_bytes),
		.retired = figure_read(&shard->retired_count),
		.evictions = figure_read(&shard->evictions),
		.evictions_table_full = figure_read(&shard->evictions_table_full),
		.evicted_queues = figure_read(&shard->queues.evicted),
		.expired_reclaimed = figure_read(&shard->expired_reclaimed),
		.total_items = figure_read(&shard->total_items),
		.refused_memory = figure_read(&shard->refused_memory),
		.protected_bytes = figure_read(&shard->protection.bytes),
		.refused_full = figure_read(&shard->protection.refused),
		.refused_table_full = figure_read(&shard->refused_table_full),
		.tables_full = shard->protection.fills_table,
		.refused_retired = figure_read(&shard->refused_retired),
	};
}
