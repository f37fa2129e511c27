#include "tests/sim/checkers/mirror.h"

#include <xxhash.h>

#include "serve/state.h"
#include "store/evicted.h"
#include "store/reap.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"
#include "tests/sim/nodes/storage.h"

enum { SKEW_MS = 1000 }; /* between the clocks of two processes */

static uint64_t
digest_of(const struct item *item)
{
	return XXH3_64bits_withSeed(item_value(item).data, item->value_len,
	    item_client_flags(item) ^ item_expiry_ms(item));
}

static bool
has_logged_all(const struct recorder *recorder)
{
	if (!(recorder->writer.attached || (recorder->writer.manifest.flags & LOG_STOPPED)))
		return false;
	for (uint32_t w = 0; w < recorder->worker_count; w++)
		if (recorder->shards[w].logged.write != shard_written(store_shard(recorder->config.store, w)) ||
		    recorder->shards[w].logged.job != recorder->config.state->journal->shards[w].count)
			return false;
	return true;
}

/* The log leaves out a group of which a worker has applied only a part. Nobody has acknowledged that group. */
static bool
is_within_group(const struct process *process)
{
	for (uint32_t w = 0; w < process->workers.count; w++)
		if (process->workers.at[w]->s.serve->jobs.mails.first)
			return true;
	return false;
}

/* The page of a deleted key, which the sweep has yet to free. A load need not keep it. */
static bool
is_orphan(const struct shard *shard, struct view key)
{
	struct tree_name name;

	if (!key_is_page(key))
		return false;
	name = page_key_tree(key);
	return !shard_has_whole(shard, &name);
}

/* The head of a collection that has lost pages by eviction. No client can read that collection here. */
static bool
lacks_pages(const struct shard *shard, const struct item *item)
{
	struct tree_name name;

	if (!item_is_head(item))
		return false;
	name = item_head(item).name;
	return !shard_has_whole(shard, &name);
}

static void
record_shard(struct mirror *mirror, struct shard *shard, const struct log_slots *slots, struct now now)
{
	uint64_t position = 0;
	uint32_t steps = UINT32_MAX;
	const struct item *item;

	while (mirror->count < MIRROR_ITEMS && (item = shard_walk(shard, &now, &position, &steps)) != NULL) {
		struct mirror_item *copy = &mirror->items[mirror->count];

		*copy = (struct mirror_item){ .digest = digest_of(item), .expiry_ms = item_expiry_ms(item),
			.key_len = (uint8_t)item_key_len(item), .len = (uint32_t)item_len(item),
			.lacks_pages = lacks_pages(shard, item) };
		if (item_key_len(item) > sizeof copy->key)
			continue;
		memcpy(copy->key, item->bytes, item_key_len(item));
		mirror->count += slots->states[slot_of_key(item_key(item))].grade != SLOT_UNUSABLE &&
		    !is_orphan(shard, item_key(item));
	}
}

void
mirror_record(struct sim *sim, uint16_t node, struct mirror *mirror)
{
	const struct storage *storage = stack_process(sim, node)->config.storage;
	const struct recorder *recorder = storage ? storage->process.recorder : NULL;
	bool has_evictions;

	mirror->count = 0;
	if (!recorder || !has_logged_all(recorder) || is_within_group(stack_process(sim, node)))
		return;
	has_evictions = recorder->load_evictions == 0 && recorder->phase == RECORDER_IDLE;
	for (uint32_t w = 0; w < recorder->worker_count; w++) {
		record_shard(mirror, store_shard(recorder->config.store, w), storage->config.slots, sim_now(sim, node));
		has_evictions &= evicted_missed(store_shard(recorder->config.store, w)) == 0;
	}
	mirror->worker_count = has_evictions ? recorder->worker_count : 0;
}

void
mirror_check(struct sim *sim, uint16_t node, const struct mirror *mirror)
{
	const struct process *process = stack_process(sim, node);
	const struct storage *storage = process->config.storage;
	struct shard_stats stats;
	uint64_t bytes = 0, missing_bytes = 0; /* beside large values, many small keys are little memory */
	uint32_t missing = 0;

	if (!storage || storage->process.startup.damaged || storage->process.startup.downtime_unknown)
		return;
	store_stats(process->workers.store, &stats);
	for (const struct mirror_item *copy = mirror->items; copy < mirror->items + mirror->count; copy++) {
		const struct view key = view_of(copy->key, copy->key_len), name = key_name(key);
		const struct item *item = stack_item(sim, node, key);

		if (item && digest_of(item) != copy->digest)
			sim_fail(sim, "n%u has loaded another item for %.*s than it had", node + 1u, (int)name.len,
			    name.data);
		bytes += copy->len;
		/* One eviction takes all pages of a collection. */
		if ((key_is_page(key) || copy->lacks_pages) && stats.evictions > 0)
			continue;
		if (item || (copy->expiry_ms != 0 && copy->expiry_ms <= sim_now(sim, node).wall_ms + SKEW_MS))
			continue;
		missing++;
		missing_bytes += copy->len;
	}
	if (missing > stats.evictions || (process->workers.count == mirror->worker_count &&
	    missing > 4 + mirror->count / 16 && missing_bytes > bytes / 32))
		sim_fail(sim, "n%u has not loaded %u of the %u items that it had", node + 1u, missing, mirror->count);
}
