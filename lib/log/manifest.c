#include "log/manifest.h"

#include <stdio.h>

#define START_EMPTY "; without it the segments cannot be read. To start empty, remove the directory"

bool
log_file_is_missing(struct log_disk *disk, const char *name)
{
	struct log_file file;
	struct error error;
	enum status status = disk->open(disk, name, LOG_OPEN_READ, &file, &error);

	disk->close(disk, &file);
	return status == STATUS_UNAVAILABLE;
}

enum status
log_small_file_read(struct log_disk *disk, const char *name, uint8_t *bytes, uint32_t *len, struct error *error)
{
	struct log_file file;
	enum status status = disk->open(disk, name, LOG_OPEN_READ, &file, error);

	if (status != STATUS_OK)
		return status;
	*len = file.size < *len ? (uint32_t)file.size : *len;
	status = disk->read(disk, &file, 0, bytes, *len, error);
	disk->close(disk, &file);
	return status;
}

enum status
log_small_file_replace(struct log_disk *disk, const char *name, struct view bytes, struct error *error)
{
	char fresh[LOG_NAME_SIZE];
	struct log_file file;
	bool written;

	snprintf(fresh, sizeof fresh, "%s.new", name);
	if (disk->open(disk, fresh, LOG_OPEN_EMPTY, &file, error) != STATUS_OK)
		return error->status;
	written = disk->write(disk, &file, 0, bytes, error) == STATUS_OK && disk->sync(disk, &file, error) == STATUS_OK;
	disk->close(disk, &file);
	if (!written || disk->rename(disk, fresh, name, error) != STATUS_OK)
		return error->status;
	return disk->sync_names(disk, error);
}

enum status
log_manifest_read(struct log_disk *disk, struct log_manifest *manifest, struct error *error)
{
	uint8_t bytes[LOG_PAGE_LEN]; /* a later release may write more */
	uint32_t len = sizeof bytes;
	enum status status = log_small_file_read(disk, LOG_MANIFEST_NAME, bytes, &len, error);
	enum log_parsed parsed;
	uint64_t segment = 0;

	if (status == STATUS_UNAVAILABLE && disk->next_segment(disk, 0, &segment, error) != STATUS_OK)
		return error->status;
	if (segment != 0)
		return error_set(error, STATUS_INVALID, "%s/" LOG_MANIFEST_NAME " is missing" START_EMPTY, disk->path);
	if (status != STATUS_OK)
		return status;
	parsed = log_manifest_parse(view_of(bytes, len), manifest);
	if (parsed == LOG_GARBLED)
		return error_set(error, STATUS_INVALID, "%s/" LOG_MANIFEST_NAME " is damaged" START_EMPTY, disk->path);
	if (parsed == LOG_UNKNOWN)
		return error_set(error, STATUS_IO, "%s was written by a later release of Slipring; use that one",
		    disk->path);
	return STATUS_OK;
}

enum status
log_manifest_write(struct log_disk *disk, const struct log_manifest *manifest, struct error *error)
{
	uint8_t bytes[LOG_MANIFEST_CLUSTER_LEN];

	return log_small_file_replace(disk, LOG_MANIFEST_NAME, view_of(bytes, log_manifest_compose(manifest, bytes)),
	    error);
}
