#include "log/startup.h"

#include "base/now.h"
#include "log/manifest.h"

#define DOWNTIME_MAX_MS (366ull * 24 * 3600 * MS_PER_SEC)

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

enum status
log_startup_open(struct log_startup *startup, struct log_disk *disk, uint64_t date_ms, uint64_t disk_id,
    struct error *error)
{
	struct log_reader *reader = &startup->reader;
	enum log_read found;
	enum status status;

	*startup = (struct log_startup){ 0 };
	status = log_reader_open(reader, disk, error);
	if (status != STATUS_OK && status != STATUS_UNAVAILABLE)
		return status;
	startup->was_outdated = reader->manifest.flags & LOG_OUTDATED;
	if (startup->was_outdated || reader->manifest.first.segment == 0) {
		/* Blocks of the former log, whose numbers are used again, fail their checksums under a new id. */
		reader->manifest = (struct log_manifest){ .disk_id = disk_id };
		reader->at = reader->end = reader->manifest.first;
		reader->stamp = reader->manifest.stamp;
		return STATUS_OK;
	}
	found = log_find_end(reader, error);
	startup->damaged = found == LOG_READ_BAD;
	if (found != LOG_READ_END)
		return error->status;
	continue_clock(startup, date_ms);
	return STATUS_OK;
}

enum status
log_mark_outdated(struct log_disk *disk, bool *marked, struct error *error)
{
	struct log_manifest manifest;
	enum status status = log_manifest_read(disk, &manifest, error);

	*marked = status == STATUS_OK && manifest.first.segment != 0 && !(manifest.flags & LOG_OUTDATED);
	if (!*marked)
		return status == STATUS_IO ? status : STATUS_OK; /* a damaged manifest is never loaded either */
	manifest.flags |= LOG_OUTDATED;
	return log_manifest_write(disk, &manifest, error);
}
