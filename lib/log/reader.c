#include "log/reader.h"

#include <stdlib.h>

#include "log/manifest.h"

enum status
log_reader_open(struct log_reader *reader, struct log_disk *disk, struct error *error)
{
	*reader = (struct log_reader){ .disk = disk, .file.handle = -1, .end.number = UINT64_MAX };
	if (log_manifest_read(disk, &reader->manifest, error) != STATUS_OK)
		return error->status;
	reader->at = reader->manifest.first;
	reader->last_segment = reader->manifest.last_segment;
	reader->stamp = reader->manifest.stamp;
	reader->window = malloc(LOG_WINDOW_LEN);
	return reader->window ? STATUS_OK : error_set(error, STATUS_NO_MEMORY, "no memory to read %s", disk->path);
}

void
log_reader_close(struct log_reader *reader)
{
	if (reader->disk)
		reader->disk->close(reader->disk, &reader->file);
	free(reader->window);
	reader->window = NULL;
	reader->disk = NULL;
}

/* --- bytes ------------------------------------------------------------------------------------ */

/* Opens the segment of reader->at, unless it is open. */
static enum status
open_segment(struct log_reader *reader, struct error *error)
{
	char name[LOG_NAME_SIZE];

	if (reader->file.handle >= 0 && reader->file_segment == reader->at.segment)
		return STATUS_OK;
	reader->disk->close(reader->disk, &reader->file);
	reader->file_segment = reader->at.segment;
	reader->window_len = 0;
	return reader->disk->open(reader->disk, log_segment_name(reader->at.segment, name), LOG_OPEN_READ,
	    &reader->file, error);
}

/* Sets *bytes to the open segment's bytes from `offset` on: enough for any block, or all that are left. */
static enum status
fetch(struct log_reader *reader, uint64_t offset, struct view *bytes, struct error *error)
{
	uint64_t left = offset < reader->file.size ? reader->file.size - offset : 0;
	uint32_t len = left < LOG_BLOCK_MAX ? (uint32_t)left : (uint32_t)LOG_BLOCK_MAX;

	*bytes = view_of(NULL, 0);
	if (len == 0)
		return STATUS_OK;
	if (offset < reader->window_offset || offset + len > reader->window_offset + reader->window_len) {
		uint32_t filled = left < LOG_WINDOW_LEN ? (uint32_t)left : (uint32_t)LOG_WINDOW_LEN;

		reader->window_len = 0;
		if (reader->disk->read(reader->disk, &reader->file, offset, reader->window, filled, error) != STATUS_OK)
			return error->status;
		reader->window_offset = offset;
		reader->window_len = filled;
	}
	*bytes = view_of(reader->window + (offset - reader->window_offset), len);
	return STATUS_OK;
}

/* --- blocks ----------------------------------------------------------------------------------- */

/* Whatever intact block is at this offset of the open segment. Sets no error for LOG_READ_BAD. */
static enum log_read
block_at(struct log_reader *reader, uint64_t offset, struct log_block *block, struct error *error)
{
	enum log_parsed parsed;
	struct view bytes;

	if (fetch(reader, offset, &bytes, error) != STATUS_OK)
		return LOG_READ_FAILED;
	parsed = log_block_parse(bytes, reader->manifest.disk_id, block);
	if (parsed != LOG_UNKNOWN)
		return parsed == LOG_PARSED ? LOG_READ_BLOCK : LOG_READ_BAD;
	error_set(error, STATUS_INVALID, "%s/%s: a later release of Slipring has written the block at byte %llu; use "
	    "that one", reader->disk->path, reader->file.name, (unsigned long long)offset);
	return LOG_READ_FAILED;
}

/* The first intact block at or after *offset of the open segment, whose offset it sets. LOG_READ_END: there is none. */
static enum log_read
search_block(struct log_reader *reader, uint64_t *offset, struct log_block *block, struct error *error)
{
	for (; *offset + LOG_HEADER_LEN <= reader->file.size; ++*offset) {
		enum log_read found = block_at(reader, *offset, block, error);

		if (found != LOG_READ_BAD)
			return found;
	}
	return LOG_READ_END;
}

static enum log_read
report_damage(const struct log_reader *reader, const char *what, struct error *error)
{
	char name[LOG_NAME_SIZE];

	error_set(error, STATUS_INVALID, "%s/%s %s (block %llu, at byte %llu)", reader->disk->path,
	    log_segment_name(reader->at.segment, name), what, (unsigned long long)reader->at.number,
	    (unsigned long long)reader->at.offset);
	return LOG_READ_BAD;
}

/* The last segment has ended. Goes on in the next one if the writer had begun that, and else stays. */
static enum log_read
reach_unnamed(struct log_reader *reader, struct error *error)
{
	const struct log_place end = reader->at;
	enum log_read found = LOG_READ_END;
	struct log_block block;
	enum status status;

	if (end.number == end.segment)
		return LOG_READ_END;
	reader->at = (struct log_place){ .segment = end.number, .number = end.number };
	status = open_segment(reader, error);
	if (status != STATUS_UNAVAILABLE)
		found = status == STATUS_OK ? block_at(reader, 0, &block, error) : LOG_READ_FAILED;
	if (found == LOG_READ_BLOCK && block.number == end.number) {
		reader->last_segment = end.number;
		return found;
	}
	reader->at = end;
	return found == LOG_READ_FAILED || open_segment(reader, error) != STATUS_OK ? LOG_READ_FAILED : LOG_READ_END;
}

/* Opens the segment in which the next block must be. LOG_READ_BLOCK: it has bytes left. */
static enum log_read
reach_block(struct log_reader *reader, struct error *error)
{
	struct log_place *at = &reader->at;
	char name[LOG_NAME_SIZE];

	for (;;) {
		enum status status = open_segment(reader, error);

		if (status != STATUS_OK)
			return status == STATUS_UNAVAILABLE ? report_damage(reader, "is missing", error) :
			    LOG_READ_FAILED;
		if (at->offset < reader->file.size)
			return LOG_READ_BLOCK;
		if (at->segment == reader->last_segment && at->number > reader->manifest.synced)
			return reach_unnamed(reader, error);
		if (at->segment == reader->last_segment || at->number == at->segment ||
		    at->number > reader->last_segment)
			return report_damage(reader, "is truncated", error);
		if (log_file_is_missing(reader->disk, log_segment_name(at->number, name)))
			return report_damage(reader, "is truncated, or the segment after it is missing", error);
		*at = (struct log_place){ .segment = at->number, .number = at->number };
	}
}

static void
move_behind(struct log_reader *reader, uint64_t offset, const struct log_block *block)
{
	reader->at.offset = offset + LOG_HEADER_LEN + block->body.len;
	reader->at.number = block->number + 1;
}

enum log_read
log_next(struct log_reader *reader, struct log_block *block, struct error *error)
{
	enum log_read found;
	uint64_t offset;

	if (reader->at.segment == 0 || reader->at.number >= reader->end.number)
		return LOG_READ_END;
	found = reach_block(reader, error);
	if (found != LOG_READ_BLOCK)
		return found;
	offset = reader->at.offset;
	found = block_at(reader, offset, block, error);
	if (found == LOG_READ_BAD && log_page_up(offset) > offset) {
		offset = log_page_up(offset);
		found = block_at(reader, offset, block, error);
	}
	if (found == LOG_READ_FAILED)
		return found;
	if (found == LOG_READ_BAD || block->number != reader->at.number)
		return report_damage(reader, "is damaged", error);
	move_behind(reader, offset, block);
	return LOG_READ_BLOCK;
}

enum log_read
log_skip_damage(struct log_reader *reader, struct log_block *block, struct error *error)
{
	struct log_place *at = &reader->at;

	while (at->segment != 0 && at->segment <= reader->last_segment) {
		enum status status = open_segment(reader, error);
		enum log_read found = status == STATUS_UNAVAILABLE ? LOG_READ_END : LOG_READ_FAILED;
		uint64_t offset = at->offset;

		if (status == STATUS_OK)
			found = search_block(reader, &offset, block, error);
		if (found == LOG_READ_FAILED)
			return found;
		if (found == LOG_READ_BLOCK && block->number >= at->number && block->number >= at->segment) {
			move_behind(reader, offset, block);
			return found;
		}
		if (found == LOG_READ_BLOCK) {
			at->offset = offset + 1; /* an earlier block, which the disk has put into the wrong place */
			continue;
		}
		if (reader->disk->next_segment(reader->disk, at->segment, &at->segment, error) != STATUS_OK)
			return LOG_READ_FAILED;
		at->offset = 0;
	}
	return LOG_READ_END;
}

/* --- the end ---------------------------------------------------------------------------------- */

/* The block at reader->at is bad, as *error says. Returns LOG_READ_END if nothing shows that it had been synced. */
static enum log_read
judge_bad_tail(struct log_reader *reader, struct error *error)
{
	uint64_t offset = reader->at.offset;
	struct log_block block;
	enum log_read found;

	if (reader->file.handle < 0 || reader->at.number <= reader->manifest.synced)
		return LOG_READ_BAD;
	while ((found = search_block(reader, &offset, &block, error)) == LOG_READ_BLOCK) {
		if (block.synced >= reader->at.number)
			return LOG_READ_BAD;
		offset += LOG_HEADER_LEN + block.body.len;
	}
	return found;
}

enum log_read
log_find_end(struct log_reader *reader, struct error *error)
{
	const struct log_manifest *manifest = &reader->manifest;
	struct log_place end = manifest->first;
	struct log_block block;
	enum log_read found;

	if (manifest->last_segment > manifest->first.segment)
		end = (struct log_place){ .segment = manifest->last_segment, .number = manifest->last_segment };
	reader->at = end;
	while ((found = log_next(reader, &block, error)) == LOG_READ_BLOCK) {
		if (block.more)
			continue;
		end = reader->at;
		if (block.number > manifest->synced)
			reader->stamp = block.stamp;
	}
	if (found == LOG_READ_BAD)
		found = judge_bad_tail(reader, error);
	if (found != LOG_READ_END)
		return found;
	if (end.segment != 0 && end.segment == reader->file_segment && reader->file.size > end.offset)
		reader->torn_bytes = reader->file.size - end.offset;
	reader->end = end;
	reader->at = manifest->first;
	return LOG_READ_END;
}

enum status
log_size(struct log_disk *disk, const struct log_manifest *manifest, uint64_t *bytes, struct error *error)
{
	return disk->measure(disk, manifest->first.segment, manifest->last_segment, bytes, error);
}

bool
log_has_lost_files(struct log_disk *disk, uint64_t first_segment, uint64_t last_segment, uint64_t bytes)
{
	char last[LOG_NAME_SIZE]; /* it may be empty */
	struct error ignored;
	uint64_t found;

	return log_file_is_missing(disk, LOG_MANIFEST_NAME) ||
	    log_file_is_missing(disk, log_segment_name(last_segment, last)) ||
	    (disk->measure(disk, first_segment, last_segment, &found, &ignored) == STATUS_OK && found < bytes);
}
