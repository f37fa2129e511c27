#include "log/replay.h"

#include "serve/load.h"
#include "store/load.h"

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

	log_strays_route(&replay->strays, block->body);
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
	    log_misfit_advice(replay->startup->slots != NULL));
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

/* Reads a block of the pass before the load. Damage is left for the load to report. */
static enum log_read
survey_step(struct log_replay *replay, struct error *error)
{
	struct log_reader *reader = &replay->startup->reader;
	struct log_block block;
	const enum log_read found = log_next(reader, &block, error);

	if (found == LOG_READ_BLOCK && !log_strays_note(&replay->strays, block.body)) {
		error_set(error, STATUS_NO_MEMORY, "persistence: no memory to read the log");
		return LOG_READ_FAILED;
	}
	if (found == LOG_READ_END || found == LOG_READ_BAD) {
		reader->at = reader->manifest.first;
		replay->is_surveyed = true;
	}
	return found == LOG_READ_FAILED ? found : LOG_READ_BLOCK;
}

static ON_WORKER enum log_read
load_step(struct log_replay *replay, struct error *error)
{
	const uint64_t until = replay->bytes + STEP_BYTES;
	struct log_block block;
	enum log_read found;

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
	if (found == LOG_READ_END && overflows(replay, error))
		return LOG_READ_FAILED;
	return found;
}

enum log_read
log_replay_step(struct log_replay *replay, struct error *error)
{
	const bool may_have_strays = !replay->startup->slots && store_writer_count(replay->store) > 1;
	enum log_read found = LOG_READ_END;

	if (replay->startup->reader.manifest.first.segment != 0)
		found = may_have_strays && !replay->is_surveyed ? survey_step(replay, error) : load_step(replay, error);
	if (found != LOG_READ_BLOCK)
		log_strays_free(&replay->strays);
	return found;
}
