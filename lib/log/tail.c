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
rewrite(struct log_reader *reader, struct error *error)
{
	struct log_disk *disk = reader->disk;
	const bool is_synced = reader->end.number <= reader->manifest.synced + 1;
	const bool copies = !is_synced && disk->free_bytes(disk) >= reader->end.offset + SPARE_BYTES;
	char name[LOG_NAME_SIZE];
	struct log_file file;
	bool written;

	log_segment_name(reader->end.segment, name);
	if (disk->open(disk, copies ? COPY_NAME : name, copies ? LOG_OPEN_EMPTY : LOG_OPEN_WRITE, &file, error) !=
	    STATUS_OK)
		return false;
	written = (is_synced || write_blocks(reader, &file, error)) &&
	    disk->truncate(disk, &file, reader->end.offset, error) == STATUS_OK &&
	    disk->sync(disk, &file, error) == STATUS_OK;
	disk->close(disk, &file);
	return written && (!copies || disk->rename(disk, COPY_NAME, name, error) == STATUS_OK);
}

enum status
log_tail_secure(struct log_disk *disk, struct log_place end, struct error *error)
{
	struct log_reader reader;
	bool done = log_reader_open(&reader, disk, error) == STATUS_OK;

	if (reader.at.segment != end.segment)
		reader.at = (struct log_place){ .segment = end.segment, .number = end.segment };
	reader.end = end;
	done = done && rewrite(&reader, error);
	log_reader_close(&reader);
	return done ? STATUS_OK : error->status;
}
