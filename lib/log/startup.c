#include "log/startup.h"

#include "base/mutation.h"
#include "base/now.h"
#include "log/manifest.h"

#define DOWNTIME_MAX_MS (366ull * 24 * 3600 * MS_PER_SEC)
#define SEGMENT_BLOCKS_MAX (1ull << 36)

static void
continue_clock(struct log_startup *startup, uint64_t date_ms)
{
	struct log_reader *reader = &startup->reader;
	uint64_t downtime_ms = date_ms - (reader->stamp.wall_ms + (uint64_t)reader->stamp.stepped_ms);

	/* A stamp's date is exact to a millisecond only, and a restart may be as fast. */
	if (downtime_ms + 2 < 2)
		downtime_ms = 0;
	startup->downtime_unknown = downtime_ms > DOWNTIME_MAX_MS;
	startup->least_ms = reader->stamp.wall_ms + (startup->downtime_unknown ? 0 : downtime_ms);
	if (startup->downtime_unknown)
		reader->manifest.expired_below = reader->end.number;
}

/* The disk keeps its id, and with it its votes. So the new blocks get numbers that no old one has. */
void
log_startup_discard(struct log_startup *startup)
{
	struct log_reader *reader = &startup->reader;
	struct log_manifest *manifest = &reader->manifest;

	manifest->synced = manifest->last_segment + SEGMENT_BLOCKS_MAX;
	manifest->first = reader->at = reader->end = (struct log_place){ 0 };
	manifest->last_segment = manifest->expired_below = manifest->flags = 0;
	startup->damaged = true;
	memset(startup->slots, 0, sizeof *startup->slots);
}

static enum status
refuse_other_kind(const struct log_disk *disk, bool of_cluster, struct error *error)
{
	return error_set(error, STATUS_INVALID, "%s has the data of %s. Remove the directory to start empty, or move "
	    "the data with `slipring backup` and `slipring restore`", disk->path,
	    of_cluster ? "a cluster node, but cluster.enabled is off" : "a single node, which cannot join a cluster");
}

static enum status
refuse_other_mapping(const struct log_disk *disk, bool has_one_slot, struct error *error)
{
	return error_set(error, STATUS_INVALID, "%s has the data of a cluster %s. Use the former setting, or remove "
	    "the directory on all nodes and move the data with `slipring backup` and `slipring restore`", disk->path,
	    has_one_slot ? "with writers: one, which this node lacks" : "without writers: one, which this node has");
}

enum status
log_startup_open(struct log_startup *startup, struct log_disk *disk, uint64_t date_ms, uint64_t disk_id,
    struct log_slots *slots, uint32_t mutation, struct error *error)
{
	const struct { uint32_t mutation; } config = { mutation };
	struct log_reader *reader = &startup->reader;
	enum log_read found;
	enum status status;

	*startup = (struct log_startup){ .slots = slots };
	status = log_reader_open(reader, disk, error);
	if (status != STATUS_OK && status != STATUS_UNAVAILABLE)
		return status;
	startup->was_outdated = reader->manifest.flags & LOG_OUTDATED;
	if (!startup->was_outdated && reader->manifest.first.segment != 0 && reader->manifest.of_cluster != !!slots)
		return refuse_other_kind(disk, reader->manifest.of_cluster, error);
	/* Also without a log: the votes have a table that would name this disk as in sync. */
	if (!startup->was_outdated && reader->manifest.of_cluster && slots &&
	    reader->manifest.has_one_slot != mapping_has_one_slot() && !MUTATED(&config, MAPPING_NOT_LOGGED))
		return refuse_other_mapping(disk, reader->manifest.has_one_slot, error);
	if (!startup->was_outdated && reader->manifest.first.segment == 0 && reader->manifest.of_cluster && slots) {
		reader->end = reader->manifest.first; /* there is no snapshot, but the disk has votes */
		return STATUS_OK;
	}
	if (startup->was_outdated || reader->manifest.first.segment == 0) {
		/* Blocks of the former log, whose numbers are used again, fail their checksums under a new id. */
		reader->manifest = (struct log_manifest){ .disk_id = disk_id, .of_cluster = slots != NULL,
			.has_one_slot = mapping_has_one_slot() };
		reader->at = reader->end = reader->manifest.first;
		reader->stamp = reader->manifest.stamp;
		return STATUS_OK;
	}
	found = log_find_end(reader, error);
	startup->damaged = found == LOG_READ_BAD;
	if (startup->damaged && slots)
		log_startup_discard(startup);
	else if (found != LOG_READ_END)
		return error->status;
	continue_clock(startup, date_ms);
	return STATUS_OK;
}

enum log_read
log_startup_next(struct log_startup *startup, struct log_block *block, struct error *error)
{
	enum log_read found = log_next(&startup->reader, block, error);
	struct log_record first;
	struct reader in;

	startup->has_cleared = false;
	startup->damaged |= found == LOG_READ_BAD;
	if (!startup->slots || found == LOG_READ_END || found == LOG_READ_FAILED)
		return found;
	if (found == LOG_READ_BAD) {
		log_startup_discard(startup);
		return LOG_READ_END;
	}
	in = reader_of(block->body.data, block->body.len);
	startup->has_cleared = log_record_next(&in, &first) && first.kind == LOG_CLEAR;
	if (startup->has_cleared)
		memcpy(&startup->cleared, first.body.data, sizeof startup->cleared);
	log_slots_load(startup->slots, block);
	return found;
}

void
log_startup_grade(struct log_startup *startup, uint64_t written, uint32_t mutation)
{
	const struct { uint32_t mutation; } config = { mutation };
	const struct log_reader *reader = &startup->reader;
	const bool has_stopped = reader->manifest.flags & LOG_STOPPED;
	const bool has_tail = has_stopped || reader->end.number >= written || MUTATED(&config, TAIL_TRUSTED);

	for (uint16_t slot = 0; has_stopped && MUTATED(&config, GRADE_FORGOTTEN) && slot < SLOT_COUNT; slot++)
		if (startup->slots->states[slot].grade == SLOT_PREFIX)
			startup->slots->states[slot].grade = SLOT_COMPLETE;
	log_slots_end_load(startup->slots, &reader->manifest, has_tail);
}

enum status
log_mark_outdated(struct log_disk *disk, bool *marked, struct error *error)
{
	struct log_manifest manifest;
	enum status status = log_manifest_read(disk, &manifest, error);

	*marked = status == STATUS_OK && (manifest.first.segment != 0 || manifest.of_cluster) &&
	    !(manifest.flags & LOG_OUTDATED);
	if (!*marked)
		return status == STATUS_IO ? status : STATUS_OK; /* a damaged manifest is never loaded either */
	manifest.flags |= LOG_OUTDATED;
	return log_manifest_write(disk, &manifest, error);
}
