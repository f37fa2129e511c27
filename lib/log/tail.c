#include "log/tail.h"

#include "log/reader.h"

#define COPY_NAME "segment.new"

enum { SPARE_BYTES = 1 << 20 };

/* The reader checks each block again, because the kernel may have dropped a page since it was loaded. */
static bool
write_blocks(struct log_reader *reader, const struct log_file *file, struct error *error)
{
	struct log_block block;
	enum log_read found;

	while ((found = log_next(reader, &block, error)) == LOG_READ_BLOCK) {
		const struct view whole = view_of(block.body.data - LOG_HEADER_LEN, LOG_HEADER_LEN + block.body.len);

		if (reader->disk->write(reader->disk, file, reader->at.offset - whole.len, whole, error) != STATUS_OK)
			return false;
	}
	if (found == LOG_READ_END && reader->at.number < reader->end.number)
		error_set(error, STATUS_IO, "%s/%s shrank while it was read", reader->disk->path, reader->file.name);
	return reader->at.number >= reader->end.number;
}

static bool
is_synced(const struct log_reader *reader)
{
	return reader->end.number <= reader->manifest.synced + 1;
}

static bool
write_segment(struct log_reader *reader, const char *name, enum log_open_mode mode, struct error *error)
{
	struct log_disk *disk = reader->disk;
	struct log_file file;
	bool written;

	reader->at = reader->manifest.first;
	if (reader->at.segment != reader->end.segment)
		reader->at = (struct log_place){ .segment = reader->end.segment, .number = reader->end.segment };
	if (disk->open(disk, name, mode, &file, error) != STATUS_OK)
		return false;
	written = (is_synced(reader) || write_blocks(reader, &file, error)) &&
	    disk->truncate(disk, &file, reader->end.offset, error) == STATUS_OK &&
	    disk->sync(disk, &file, error) == STATUS_OK;
	disk->close(disk, &file);
	return written;
}

/* The free space does not show a quota, so a copy that fails is no reason to give up. */
static bool
rewrite(struct log_reader *reader, struct error *error)
{
	struct log_disk *disk = reader->disk;
	char name[LOG_NAME_SIZE];
	struct error ignored;

	log_segment_name(reader->end.segment, name);
	if (!is_synced(reader) && disk->free_bytes(disk) >= reader->end.offset + SPARE_BYTES &&
	    write_segment(reader, COPY_NAME, LOG_OPEN_EMPTY, &ignored))
		return disk->rename(disk, COPY_NAME, name, error) == STATUS_OK;
	disk->remove(disk, COPY_NAME, &ignored);
	return write_segment(reader, name, LOG_OPEN_WRITE, error);
}

/* A log that ends in a segment which the manifest does not name yet has an unsynced end in the one before, too. */
static bool
rewrite_former(struct log_reader *reader, struct log_place end, struct error *error)
{
	const uint64_t former = reader->manifest.last_segment;

	if (end.segment <= former)
		return true;
	reader->end = (struct log_place){ .segment = former, .number = end.segment };
	return reader->disk->measure(reader->disk, former, former, &reader->end.offset, error) == STATUS_OK &&
	    rewrite(reader, error);
}

enum status
log_tail_secure(struct log_disk *disk, struct log_place end, struct error *error)
{
	struct log_reader reader;
	bool done = log_reader_open(&reader, disk, error) == STATUS_OK && rewrite_former(&reader, end, error);

	reader.end = end;
	done = done && rewrite(&reader, error);
	log_reader_close(&reader);
	return done ? STATUS_OK : error->status;
}
