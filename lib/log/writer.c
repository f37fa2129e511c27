#include "log/writer.h"

#include "base/check.h"
#include "log/manifest.h"
#include "log/tail.h"

static void
clear_chores(struct log_chores *chores, struct log_disk *disk)
{
	chores->disk = disk;
	chores->former.handle = -1;
	chores->has_manifest = false;
	chores->leftover = 0;
}

static void
drop_chores(struct log_chores *chores)
{
	chores->disk->close(chores->disk, &chores->former);
	clear_chores(chores, chores->disk);
}

void
log_writer_init(struct log_writer *writer, struct log_disk *disk, const struct log_manifest *manifest,
    struct log_place end)
{
	*writer = (struct log_writer){ .disk = disk, .manifest = *manifest, .file.handle = -1, .at = end,
		.keep_from = manifest->first.segment, .keep_upto = manifest->last_segment, .has_leftovers = true,
		.unnamed = end.segment > manifest->last_segment ? end.segment : 0 };
	clear_chores(&writer->waiting, disk);
	clear_chores(&writer->running, disk);
	if (writer->at.number <= manifest->synced)
		writer->at.number = manifest->synced + 1;
	writer->synced = writer->at.number - 1;
}

void
log_writer_detach(struct log_writer *writer)
{
	struct error ignored;

	if (writer->is_syncing)
		writer->disk->sync_end(writer->disk, &ignored);
	drop_chores(&writer->running);
	drop_chores(&writer->waiting);
	writer->disk->close(writer->disk, &writer->file);
	writer->has_leftovers = true;
	writer->detached_from = 0;
	writer->attached = writer->is_syncing = false;
}

/* After a failure, the disk may have either manifest. */
static void
before_manifest(struct log_writer *writer, const struct log_manifest *manifest)
{
	if (manifest->last_segment > writer->keep_upto)
		writer->keep_upto = manifest->last_segment;
}

static void
after_manifest(struct log_writer *writer, const struct log_manifest *manifest)
{
	const bool has_dropped = manifest->first.segment != writer->keep_from;

	if (has_dropped || manifest->last_segment >= writer->unnamed)
		writer->unnamed = 0;
	writer->has_leftovers |= has_dropped;
	writer->manifest = *manifest;
	writer->keep_from = manifest->first.segment;
	writer->keep_upto = manifest->last_segment;
}

enum status
log_writer_set_manifest(struct log_writer *writer, const struct log_manifest *manifest, struct error *error)
{
	CHECK(!writer->waiting.has_manifest && !writer->running.has_manifest);
	before_manifest(writer, manifest);
	if (log_manifest_write(writer->disk, manifest, error) != STATUS_OK)
		return error->status;
	after_manifest(writer, manifest);
	return STATUS_OK;
}

/* Makes the manifest's log end here, for a time at which everything so far is synced. */
static void
end_manifest_here(const struct log_writer *writer, struct log_manifest *manifest)
{
	manifest->last_segment = writer->at.segment;
	manifest->synced = writer->at.number - 1;
	manifest->stamp = writer->stamp;
	manifest->flags &= LOG_LACKS_BASES;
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
	writer->stamp = *stamp;
	return writer->disk->write(writer->disk, &writer->file, offset, whole, error);
}

static bool
changes_files(const struct log_chores *chores)
{
	return chores->former.handle >= 0 || chores->has_manifest;
}

bool
log_writer_is_settled(const struct log_writer *writer)
{
	return !changes_files(&writer->waiting) && !changes_files(&writer->running);
}

bool
log_writer_has_chores(const struct log_writer *writer)
{
	return changes_files(&writer->waiting) || writer->waiting.leftover != 0;
}

/* Runs on the background thread. */
static enum status
do_chores(const void *context, struct error *error)
{
	const struct log_chores *chores = context;
	struct log_disk *disk = chores->disk;
	char name[LOG_NAME_SIZE];
	struct error ignored;

	if (chores->former.handle >= 0 &&
	    (disk->sync(disk, &chores->former, error) != STATUS_OK || disk->sync_names(disk, error) != STATUS_OK))
		return error->status;
	if (chores->has_manifest && log_manifest_write(disk, &chores->manifest, error) != STATUS_OK)
		return error->status;
	if (chores->leftover != 0)
		disk->remove(disk, log_segment_name(chores->leftover, name), &ignored);
	return STATUS_OK;
}

void
log_writer_begin_sync(struct log_writer *writer)
{
	if (writer->is_syncing || (writer->synced == writer->at.number - 1 && !log_writer_has_chores(writer)))
		return;
	if (writer->waiting.has_manifest) {
		end_manifest_here(writer, &writer->waiting.manifest);
		before_manifest(writer, &writer->waiting.manifest);
	}
	if (log_writer_has_chores(writer))
		writer->running = writer->waiting;
	clear_chores(&writer->waiting, writer->disk);
	writer->syncing = writer->at.number - 1;
	writer->is_syncing = writer->starts_page = true;
	writer->disk->sync_begin(writer->disk, &writer->file, (struct log_sequel){ do_chores, &writer->running });
}

static enum status
end_sync(struct log_writer *writer, struct error *error)
{
	char name[LOG_NAME_SIZE];

	if (!writer->is_syncing)
		return STATUS_OK;
	writer->is_syncing = false;
	writer->syncs_ended++;
	if (writer->disk->sync_end(writer->disk, error) != STATUS_OK)
		return error->status;
	writer->synced = writer->syncing;
	if (writer->running.leftover != 0)
		writer->has_leftovers =
		    log_file_is_missing(writer->disk, log_segment_name(writer->running.leftover, name));
	if (writer->running.has_manifest)
		after_manifest(writer, &writer->running.manifest);
	drop_chores(&writer->running);
	return STATUS_OK;
}

enum status
log_writer_poll_sync(struct log_writer *writer, struct error *error)
{
	return writer->is_syncing && writer->disk->sync_is_done(writer->disk) ? end_sync(writer, error) : STATUS_OK;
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
open_segment(struct log_writer *writer, struct error *error)
{
	char name[LOG_NAME_SIZE];

	writer->at = (struct log_place){ .segment = writer->at.number, .number = writer->at.number };
	return writer->disk->open(writer->disk, log_segment_name(writer->at.segment, name), LOG_OPEN_EMPTY,
	    &writer->file, error);
}

/* For a writer that has no open segment, and so nothing to sync. */
static enum status
create_first_segment(struct log_writer *writer, struct error *error)
{
	struct log_disk *disk = writer->disk;

	writer->synced = writer->at.number - 1;
	if (open_segment(writer, error) != STATUS_OK || disk->sync(disk, &writer->file, error) != STATUS_OK)
		return error->status;
	return disk->sync_names(disk, error);
}

/* A reader could take such a file for the continuation of the blocks that are written next. */
static enum status
check_nothing_follows(const struct log_writer *writer, struct error *error)
{
	char name[LOG_NAME_SIZE];
	uint64_t next;

	if (writer->disk->next_segment(writer->disk, writer->at.segment, &next, error) != STATUS_OK)
		return error->status;
	return next == 0 ? STATUS_OK : error_set(error, STATUS_IO, "cannot remove %s/%s, which is no part of the log",
	    writer->disk->path, log_segment_name(next, name));
}

enum status
log_writer_attach(struct log_writer *writer, const struct log_stamp *stamp, struct error *error)
{
	struct log_manifest manifest = writer->manifest;
	const bool is_new = manifest.first.segment == 0;

	if (!is_new && (check_nothing_follows(writer, error) != STATUS_OK ||
	    log_tail_secure(writer->disk, writer->at, error) != STATUS_OK))
		return error->status;
	if (create_first_segment(writer, error) != STATUS_OK)
		return error->status;
	writer->stamp = *stamp;
	end_manifest_here(writer, &manifest);
	if (is_new)
		manifest.first = writer->at;
	writer->attached = true;
	return log_writer_set_manifest(writer, &manifest, error);
}

static void
want_manifest(struct log_writer *writer, const struct log_stamp *stamp)
{
	writer->waiting.manifest = writer->manifest;
	writer->waiting.has_manifest = true;
	writer->stamp = *stamp;
}

enum status
log_writer_roll(struct log_writer *writer, const struct log_stamp *stamp, struct error *error)
{
	CHECK(log_writer_is_settled(writer));
	if (writer->file.handle < 0) {
		/* A number is left out, because a reader would go on into a segment that the next one names. */
		writer->detached_from = ++writer->at.number;
		return create_first_segment(writer, error);
	}
	if (writer->at.number == writer->at.segment)
		return STATUS_OK; /* it is still empty */
	writer->waiting.former = writer->file;
	if (writer->attached) {
		writer->unnamed = writer->at.number;
		want_manifest(writer, stamp);
	}
	return open_segment(writer, error);
}

static void
begin_manifest_at(struct log_manifest *manifest, uint64_t first, const struct log_stamp *stamp)
{
	manifest->cancelled = (struct slot_set){ { 0 } };
	if (first == 0)
		return;
	manifest->first = (struct log_place){ .segment = first, .number = first };
	manifest->flags &= (uint16_t)~LOG_LACKS_BASES;
	manifest->saved_ms = stamp->wall_ms + (uint64_t)stamp->stepped_ms;
}

void
log_writer_begin_publish(struct log_writer *writer, uint64_t first, const struct log_stamp *stamp)
{
	CHECK(writer->attached && log_writer_is_settled(writer));
	want_manifest(writer, stamp);
	begin_manifest_at(&writer->waiting.manifest, first, stamp);
}

enum status
log_writer_publish(struct log_writer *writer, uint64_t first, const struct log_stamp *stamp, uint16_t flags,
    struct error *error)
{
	struct log_manifest manifest;

	if (log_writer_sync(writer, error) != STATUS_OK)
		return error->status;
	manifest = writer->manifest;
	writer->stamp = *stamp;
	end_manifest_here(writer, &manifest);
	begin_manifest_at(&manifest, first, stamp);
	manifest.flags |= flags;
	if (log_writer_set_manifest(writer, &manifest, error) != STATUS_OK)
		return error->status;
	writer->detached_from = 0;
	writer->attached = true;
	return STATUS_OK;
}

static bool
is_in_use(const struct log_writer *writer, uint64_t segment)
{
	return (segment >= writer->keep_from && segment <= writer->keep_upto) || segment == writer->unnamed ||
	    (writer->detached_from != 0 && segment >= writer->detached_from && segment <= writer->at.segment);
}

void
log_writer_trim(struct log_writer *writer)
{
	struct log_disk *disk = writer->disk;
	uint64_t segment = 0;
	char name[LOG_NAME_SIZE];
	struct error ignored;

	if (writer->waiting.leftover != 0 || writer->running.leftover != 0)
		return;
	do {
		if (segment >= writer->keep_from && segment < writer->keep_upto)
			segment = writer->keep_upto;
		if (disk->next_segment(disk, segment, &segment, &ignored) != STATUS_OK)
			segment = 0;
	} while (segment != 0 && is_in_use(writer, segment));
	if (writer->attached)
		writer->waiting.leftover = segment;
	/* A file that cannot be listed or removed is tried again after the next checkpoint. */
	writer->has_leftovers = segment != 0 &&
	    (writer->attached || disk->remove(disk, log_segment_name(segment, name), &ignored) == STATUS_OK);
}
