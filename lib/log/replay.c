#include "log/replay.h"

#include <stdlib.h>

#include "serve/load.h"

/* A long part spreads the cost of starting the shards' threads, and a short one lets a small log show its progress. */
enum { PART_BYTES_MIN = 64 << 10, PART_BYTES_MAX = 2 << 20, PARTS_WANTED = 64 };

static uint32_t
part_bytes(const struct log_replay *replay)
{
	const uint64_t share = replay->total_bytes / PARTS_WANTED;

	return share < PART_BYTES_MIN ? PART_BYTES_MIN : share < PART_BYTES_MAX ? (uint32_t)share : PART_BYTES_MAX;
}

enum status
log_replay_begin(struct log_replay *replay, struct error *error)
{
	const struct log_reader *reader = &replay->startup->reader;

	CHECK(reader->manifest.first.segment != 0);
	if (log_size(reader->disk, &reader->manifest, &replay->total_bytes, error) != STATUS_OK)
		return error->status;
	for (uint32_t i = 0; i < 2; i++) {
		replay->parts[i] = malloc(sizeof *replay->parts[i] + part_bytes(replay) + LOG_BLOCK_MAX);
		if (!replay->parts[i])
			return error_set(error, STATUS_NO_MEMORY, "persistence: no memory to read the log");
		replay->parts[i]->bodies = (uint8_t *)(replay->parts[i] + 1);
	}
	replay->may_lack_bases = reader->manifest.flags & LOG_LACKS_BASES;
	replay->is_surveyed = replay->startup->slots || store_writer_count(replay->store) == 1; /* it has no strays */
	log_sizes_read(reader->disk, &reader->manifest, replay->store, replay->sizes);
	store_restore_flush(replay->store, reader->stamp.flush);
	for (uint32_t w = 0; w < store_shard_count(replay->store); w++)
		shard_load_begin(store_shard(replay->store, w));
	return STATUS_OK;
}

void
log_replay_end(struct log_replay *replay)
{
	log_strays_free(&replay->strays);
	free(replay->parts[0]);
	free(replay->parts[1]);
}

/* --- reading ---------------------------------------------------------------------------------- */

/* Reads blocks of the pass before the load. Damage is left for the load to report. */
static enum log_read
survey(struct log_replay *replay, struct error *error)
{
	struct log_reader *reader = &replay->startup->reader;
	enum log_read found = LOG_READ_BLOCK;
	struct log_block block;

	for (uint64_t len = 0; len < part_bytes(replay); len += LOG_HEADER_LEN + block.body.len) {
		found = log_next(reader, &block, error);
		if (found != LOG_READ_BLOCK)
			break;
		if (!log_strays_note(&replay->strays, block.body)) {
			error_set(error, STATUS_NO_MEMORY, "persistence: no memory to read the log");
			return LOG_READ_FAILED;
		}
	}
	if (found == LOG_READ_END || found == LOG_READ_BAD) {
		reader->at = reader->manifest.first;
		replay->is_surveyed = true;
	}
	return found == LOG_READ_FAILED ? found : LOG_READ_BLOCK;
}

static void
add_block(struct log_replay *replay, struct log_part *part, const struct log_block *block)
{
	const struct log_startup *startup = replay->startup;
	const struct view body = view_of(memcpy(part->bodies + part->len, block->body.data, block->body.len),
	    block->body.len);

	log_strays_route(&replay->strays, body);
	part->blocks[part->count++] =
	    (struct log_part_block){ body, block->number, block->number < startup->reader.manifest.expired_below };
	part->len += body.len;
	part->has_cleared = startup->has_cleared;
	part->ends_with_fence = block->has_flush || startup->has_cleared;
	if (startup->has_cleared)
		part->cleared = startup->cleared;
}

struct log_part *
log_replay_read(struct log_replay *replay)
{
	struct log_part *part = replay->parts[replay->parts_read++ % 2];
	struct log_block block;

	part->len = part->count = 0;
	part->ends_with_fence = part->has_cleared = false;
	memset(part->shards, 0, sizeof part->shards);
	if (!replay->is_surveyed) {
		part->found = survey(replay, &part->error);
		return part;
	}
	do {
		part->found = log_startup_next(replay->startup, &block, &part->error);
		if (part->found == LOG_READ_BLOCK)
			add_block(replay, part, &block);
	} while (part->found == LOG_READ_BLOCK && part->len < part_bytes(replay) && part->count < LOG_PART_BLOCKS &&
	    !part->ends_with_fence);
	return part;
}

/* --- loading ---------------------------------------------------------------------------------- */

static bool
overflows(const struct log_replay *replay, uint32_t shard)
{
	return shard_load_overflows(store_shard(replay->store, shard), replay->startup->slots != NULL);
}

/* Does nothing if the shard has stopped. `cleared` may be NULL. */
static ON_WORKER void
load_block(struct log_replay *replay, const struct log_part_block *block, const struct slot_set *cleared,
    uint32_t shard, struct log_part_shard *progress)
{
	struct serve_load load = { .changes = block->body, .cleared = cleared,
		.expiries_passed = block->expiries_passed };

	if (progress->result != LOG_SHARD_LOADED)
		return;
	while (!serve_load(replay->serves[shard], &replay->now, &load))
		shard_load_room(store_shard(replay->store, shard), &replay->now, 0); /* frees what is cleared */
	if (load.lacks_base && !replay->may_lack_bases)
		*progress = (struct log_part_shard){ LOG_SHARD_LACKS_BASE, block->number };
	else if (overflows(replay, shard))
		*progress = (struct log_part_shard){ LOG_SHARD_OVERFLOWS, block->number };
}

void
log_replay_apply(struct log_replay *replay, struct log_part *part, uint32_t shard)
{
	CHECK(shard < store_writer_count(replay->store));
	if (replay->sizes[shard].items != 0) {
		shard_load_size(store_shard(replay->store, shard), &replay->now, &replay->sizes[shard]);
		replay->sizes[shard].items = 0;
	}
	for (uint32_t i = 0; i < part->count - part->ends_with_fence; i++)
		load_block(replay, &part->blocks[i], NULL, shard, &part->shards[shard]);
}

/* --- the end of a part ------------------------------------------------------------------------ */

static enum log_read
refuse_overflow(struct error *error)
{
	error_set(error, STATUS_NO_MEMORY, "persistence: the keys that `eviction` protects do not fit into this node; "
	    "raise `memory` (and `items_max`, if it is set), lower `expected_item_size`, or set `eviction: all`. "
	    "The data is unchanged");
	return LOG_READ_FAILED;
}

static enum log_read
refuse_misfit(const struct log_replay *replay, uint64_t block, struct error *error)
{
	error_set(error, STATUS_INVALID, "persistence: the log is damaged: block %llu updates a protected key whose "
	    "previous value is not in it. %s. The data is unchanged", (unsigned long long)block,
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

static ON_WORKER enum log_read
end_shards(struct log_replay *replay, const struct log_part *part, struct error *error)
{
	bool has_overflow = false;

	for (uint32_t w = 0; w < store_shard_count(replay->store); w++) {
		shard_load_end(store_shard(replay->store, w), &replay->now);
		has_overflow |= overflows(replay, w);
	}
	if (part->found != LOG_READ_END || replay->startup->damaged)
		*error = part->error;
	return part->found == LOG_READ_END && has_overflow ? refuse_overflow(error) : part->found;
}

enum log_read
log_replay_finish(struct log_replay *replay, struct log_part *part, struct error *error)
{
	for (uint32_t w = 0; w < store_shard_count(replay->store); w++) {
		struct log_part_shard *progress = &part->shards[w];

		if (part->ends_with_fence)
			load_block(replay, &part->blocks[part->count - 1], part->has_cleared ? &part->cleared : NULL, w,
			    progress);
		if (progress->result != LOG_SHARD_LOADED)
			return progress->result == LOG_SHARD_OVERFLOWS ? refuse_overflow(error) :
			    refuse_misfit(replay, progress->block, error);
	}
	replay->bytes += (uint64_t)part->count * LOG_HEADER_LEN + part->len;
	if (part->found != LOG_READ_BLOCK)
		return end_shards(replay, part, error);
	return exceeds_machine(replay, error) ? LOG_READ_FAILED : LOG_READ_BLOCK;
}
