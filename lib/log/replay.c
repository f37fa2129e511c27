#include "log/replay.h"

#include "serve/load.h"
#include "store/load.h"
#include "store/reap.h"

enum { STEP_BYTES = 64 << 10 };

static ON_WORKER void
begin(struct log_replay *replay)
{
	store_restore_flush(replay->store, replay->startup->reader.stamp.flush);
	for (uint32_t w = 0; w < store_shard_count(replay->store); w++)
		shard_load_begin(store_shard(replay->store, w));
}

/* Returns false if a protected key is lost, because the log lacks the base of its patch. */
static ON_WORKER bool
load_block(struct log_replay *replay, const struct log_block *block)
{
	const struct log_startup *startup = replay->startup;
	bool lacks_base = false;

	for (uint32_t w = 0; w < store_shard_count(replay->store); w++) {
		struct serve_load load = { .changes = block->body,
			.cleared = startup->has_cleared ? &startup->cleared : NULL,
			.expiries_passed = block->number < startup->reader.manifest.expired_below };

		while (!serve_load(replay->serves[w], &replay->now, &load))
			shard_load_room(store_shard(replay->store, w), &replay->now, 0); /* frees what is cleared */
		lacks_base |= load.lacks_base;
	}
	replay->bytes += LOG_HEADER_LEN + block->body.len;
	return !lacks_base || (startup->reader.manifest.flags & LOG_LACKS_BASES);
}

static enum log_read
refuse_misfit(const struct log_replay *replay, const struct log_block *block, struct error *error)
{
	error_set(error, STATUS_INVALID, "persistence: the log is damaged: block %llu updates a protected key whose "
	    "previous value is not in it. %s. The data is unchanged", (unsigned long long)block->number,
	    replay->startup->slots ? "Move the data directory away, so that the node is resynced" :
	    "Restore a backup. Or give up such keys: start once with `eviction: all`, and send SAVE");
	return LOG_READ_FAILED;
}

/* The kernel would end the process without a word. */
static bool
exceeds_machine(const struct log_replay *replay, struct error *error)
{
	struct shard_stats stats;

	store_stats(replay->store, &stats);
	if (replay->bytes_max == 0 || stats.protected_bytes + stats.table_bytes <= stats.budget_bytes ||
	    stats.active_bytes + stats.table_bytes <= replay->bytes_max)
		return false;
	error_set(error, STATUS_NO_MEMORY, "persistence: the protected keys and large values fit neither `memory` nor "
	    "this machine or container. Start with the former sizes. To shrink the node, first lower `memory` with "
	    "a reload, and send SAVE. The data is unchanged");
	return true;
}

static bool
overflows(const struct log_replay *replay, struct error *error)
{
	for (uint32_t w = 0; w < store_shard_count(replay->store); w++) {
		if (!shard_load_overflows(store_shard(replay->store, w), replay->startup->slots != NULL))
			continue;
		error_set(error, STATUS_NO_MEMORY, "persistence: the keys that `eviction` protects do not fit into "
		    "this node; raise `memory` (and `items_max`, if it is set), or lower `expected_item_size`. "
		    "The data is unchanged");
		return true;
	}
	return false;
}

/* The sweep would take the key for one that has lost its pages. */
static bool
has_strays(const struct log_replay *replay, struct error *error)
{
	for (uint32_t w = 0; w < store_writer_count(replay->store); w++) {
		if (!reap_has_strays(store_shard(replay->store, w), w, store_writer_count(replay->store)))
			continue;
		error_set(error, STATUS_INVALID, "persistence: a collection of more than 1 MiB was renamed into "
		    "another slot, so this log needs `writers: one`. To change that setting, move the data with a "
		    "backup. The data is unchanged");
		return true;
	}
	return false;
}

enum log_read
log_replay_step(struct log_replay *replay, struct error *error)
{
	const uint64_t until = replay->bytes + STEP_BYTES;
	struct log_block block;
	enum log_read found;

	if (replay->startup->reader.manifest.first.segment == 0)
		return LOG_READ_END;
	if (replay->bytes == 0)
		begin(replay);
	while ((found = log_startup_next(replay->startup, &block, error)) == LOG_READ_BLOCK) {
		if (!load_block(replay, &block))
			return refuse_misfit(replay, &block, error);
		if (overflows(replay, error))
			return LOG_READ_FAILED;
		if (replay->bytes >= until)
			return exceeds_machine(replay, error) ? LOG_READ_FAILED : found;
	}
	for (uint32_t w = 0; w < store_shard_count(replay->store); w++)
		shard_load_end(store_shard(replay->store, w), &replay->now);
	if (found == LOG_READ_END && (overflows(replay, error) || has_strays(replay, error)))
		return LOG_READ_FAILED;
	return found;
}
