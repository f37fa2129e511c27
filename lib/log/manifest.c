#include "log/manifest.h"

#define FRESH_NAME LOG_MANIFEST_NAME ".new"
#define START_EMPTY "; without it the segments cannot be read. To start empty, remove the directory"

enum status
log_manifest_read(struct log_disk *disk, struct log_manifest *manifest, struct error *error)
{
	uint8_t bytes[LOG_PAGE_LEN]; /* a later release may write more */
	enum log_parsed parsed;
	struct log_file file;
	enum status status = disk->open(disk, LOG_MANIFEST_NAME, LOG_OPEN_READ, &file, error);
	uint32_t len;

	if (status == STATUS_UNAVAILABLE && disk->next_segment(disk, 0) != 0)
		return error_set(error, STATUS_INVALID, "%s/" LOG_MANIFEST_NAME " is missing" START_EMPTY, disk->path);
	if (status != STATUS_OK)
		return status;
	len = file.size < sizeof bytes ? (uint32_t)file.size : (uint32_t)sizeof bytes;
	status = disk->read(disk, &file, 0, bytes, len, error);
	disk->close(disk, &file);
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
	uint8_t bytes[LOG_MANIFEST_LEN];
	struct log_file file;
	bool written;

	log_manifest_compose(manifest, bytes);
	if (disk->open(disk, FRESH_NAME, LOG_OPEN_EMPTY, &file, error) != STATUS_OK)
		return error->status;
	written = disk->write(disk, &file, 0, view_of(bytes, sizeof bytes), error) == STATUS_OK &&
	    disk->sync(disk, &file, error) == STATUS_OK;
	disk->close(disk, &file);
	if (!written || disk->rename(disk, FRESH_NAME, LOG_MANIFEST_NAME, error) != STATUS_OK)
		return error->status;
	return disk->sync_names(disk, error);
}
