#include "log/writer.h"

#include "base/check.h"
#include "log/manifest.h"
#include "log/tail.h"

void
log_writer_init(struct log_writer *writer, struct log_disk *disk, const struct log_manifest *manifest,
    struct log_place end)
{
	*writer = (struct log_writer){ .disk = disk, .manifest = *manifest, .file.handle = -1, .at = end,
		.keep_from = manifest->first.segment, .keep_upto = manifest->last_segment, .has_leftovers = true };
	if (writer->at.number <= manifest->synced)
		writer->at.number = manifest->synced + 1;
	writer->synced = writer->at.number - 1;
}

void
log_writer_detach(struct log_writer *writer)
{
	struct error ignored;

	if (writer->syncing != 0)
		writer->disk->sync_end(writer->disk, &writer->file, &ignored);
	writer->disk->close(writer->disk, &writer->file);
	writer->has_leftovers = true;
	writer->syncing = writer->detached_from = 0;
	writer->attached = false;
}

enum status
log_writer_set_manifest(struct log_writer *writer, const struct log_manifest *manifest, struct error *error)
{
	if (manifest->last_segment > writer->keep_upto)
		writer->keep_upto = manifest->last_segment;
	if (log_manifest_write(writer->disk, manifest, error) != STATUS_OK)
		return error->status;
	writer->has_leftovers |= manifest->first.segment != writer->keep_from;
	writer->manifest = *manifest;
	writer->keep_from = manifest->first.segment;
	writer->keep_upto = manifest->last_segment;
	return STATUS_OK;
}

/* --- blocks and syncs ------------------------------------------------------------------------- */

enum status
log_writer_append(struct log_writer *writer, uint8_t *bytes, uint32_t body_len, bool more,
    const struct log_stamp *stamp, struct error *error)
{
	const struct log_block block = { .number = writer->at.number, .synced = writer->synced, .stamp = *stamp,
		.body = view_of(bytes + LOG_HEADER_LEN, body_len), .more = more };
	uint64_t offset = writer->starts_page ? log_page_up(writer->at.offset) : writer->at.offset;
	struct view whole = view_of(bytes, LOG_HEADER_LEN + body_len);

	CHECK(writer->file.handle >= 0 && body_len <= LOG_BODY_MAX);
	log_block_seal(bytes, &block, writer->manifest.disk_id);
	writer->bytes += offset + whole.len - writer->at.offset;
	writer->at.offset = offset + whole.len;
	writer->at.number++;
	writer->starts_page = false;
	return writer->disk->write(writer->disk, &writer->file, offset, whole, error);
}

void
log_writer_begin_sync(struct log_writer *writer)
{
	if (writer->syncing != 0 || writer->synced == writer->at.number - 1)
		return;
	writer->syncing = writer->at.number - 1;
	writer->starts_page = true;
	writer->disk->sync_begin(writer->disk, &writer->file);
}

static enum status
end_sync(struct log_writer *writer, struct error *error)
{
	uint64_t upto = writer->syncing;

	if (upto == 0)
		return STATUS_OK;
	writer->syncing = 0;
	if (writer->disk->sync_end(writer->disk, &writer->file, error) != STATUS_OK)
		return error->status;
	writer->synced = upto;
	return STATUS_OK;
}

enum status
log_writer_poll_sync(struct log_writer *writer, struct error *error)
{
	return writer->syncing != 0 && writer->disk->sync_is_done(writer->disk) ? end_sync(writer, error) : STATUS_OK;
}

enum status
log_writer_sync(struct log_writer *writer, struct error *error)
{
	if (end_sync(writer, error) != STATUS_OK)
		return error->status;
	log_writer_begin_sync(writer);
	return end_sync(writer, error);
}

/* --- segments --------------------------------------------------------------------------------- */

static enum status
create_segment(struct log_writer *writer, struct error *error)
{
	struct log_disk *disk = writer->disk;
	char name[LOG_NAME_SIZE];

	disk->close(disk, &writer->file);
	writer->at = (struct log_place){ .segment = writer->at.number, .number = writer->at.number };
	writer->synced = writer->at.number - 1;
	if (disk->open(disk, log_segment_name(writer->at.segment, name), LOG_OPEN_EMPTY, &writer->file, error) !=
	    STATUS_OK || disk->sync(disk, &writer->file, error) != STATUS_OK)
		return error->status;
	return disk->sync_names(disk, error);
}

/* A manifest whose log ends here. Everything is synced. */
static struct log_manifest
manifest_until_here(const struct log_writer *writer, const struct log_stamp *stamp)
{
	struct log_manifest manifest = writer->manifest;

	manifest.last_segment = writer->at.segment;
	manifest.synced = writer->synced;
	manifest.stamp = *stamp;
	manifest.flags = 0;
	return manifest;
}

enum status
log_writer_attach(struct log_writer *writer, const struct log_stamp *stamp, struct error *error)
{
	bool is_new = writer->manifest.first.segment == 0;
	struct log_manifest manifest;

	if ((!is_new && log_tail_secure(writer->disk, writer->at, error) != STATUS_OK) ||
	    create_segment(writer, error) != STATUS_OK)
		return error->status;
	manifest = manifest_until_here(writer, stamp);
	if (is_new)
		manifest.first = writer->at;
	writer->attached = true;
	return log_writer_set_manifest(writer, &manifest, error);
}

enum status
log_writer_roll(struct log_writer *writer, const struct log_stamp *stamp, struct error *error)
{
	struct log_manifest manifest;

	if (writer->file.handle < 0) {
		/* The log's last segment may be empty, and then has the next block's number as its name. */
		writer->detached_from = ++writer->at.number;
		return create_segment(writer, error);
	}
	if (writer->at.number == writer->at.segment)
		return STATUS_OK; /* it is still empty */
	if (log_writer_sync(writer, error) != STATUS_OK || create_segment(writer, error) != STATUS_OK)
		return error->status;
	manifest = manifest_until_here(writer, stamp);
	return writer->attached ? log_writer_set_manifest(writer, &manifest, error) : STATUS_OK;
}

enum status
log_writer_publish(struct log_writer *writer, uint64_t first, const struct log_stamp *stamp, uint16_t flags,
    struct error *error)
{
	struct log_manifest manifest;

	if (log_writer_sync(writer, error) != STATUS_OK)
		return error->status;
	manifest = manifest_until_here(writer, stamp);
	manifest.flags = flags;
	manifest.cancelled = (struct slot_set){ { 0 } };
	if (first != 0) {
		manifest.first = (struct log_place){ .segment = first, .number = first };
		manifest.saved_ms = stamp->wall_ms + (uint64_t)stamp->stepped_ms;
	}
	if (log_writer_set_manifest(writer, &manifest, error) != STATUS_OK)
		return error->status;
	writer->detached_from = 0;
	writer->attached = true;
	return STATUS_OK;
}

static bool
is_in_use(const struct log_writer *writer, uint64_t segment)
{
	return (segment >= writer->keep_from && segment <= writer->keep_upto) ||
	    (writer->detached_from != 0 && segment >= writer->detached_from && segment <= writer->at.segment);
}

void
log_writer_trim(struct log_writer *writer)
{
	struct log_disk *disk = writer->disk;
	uint64_t segment = 0;
	char name[LOG_NAME_SIZE];
	struct error ignored;

	do {
		if (segment >= writer->keep_from && segment < writer->keep_upto)
			segment = writer->keep_upto;
		if (disk->next_segment(disk, segment, &segment, &ignored) != STATUS_OK)
			segment = 0;
	} while (segment != 0 && is_in_use(writer, segment));
	/* A file that cannot be listed or removed is tried again after the next checkpoint. */
	writer->has_leftovers =
	    segment != 0 && disk->remove(disk, log_segment_name(segment, name), &ignored) == STATUS_OK;
}
