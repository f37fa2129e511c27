#include "log/repair.h"

#include "log/manifest.h"

/* Blocks that follow each other without damage. */
struct run {
	struct log_place first, end; /* `end` follows the last whole group */
	struct log_stamp stamp;      /* of that group */
	bool has_patches;
};

static bool
has_patches(struct view body)
{
	struct reader in = reader_of(body.data, body.len);
	struct log_record record;

	while (log_record_next(&in, &record))
		if (record.kind == CHANGE_PATCH)
			return true;
	return false;
}

static void
extend_run(struct run *run, const struct log_reader *reader, const struct log_block *block)
{
	run->has_patches = run->has_patches || has_patches(block->body);
	if (block->more)
		return;
	run->end = reader->at;
	run->stamp = block->stamp;
}

static void
keep_run(struct log_repair *repair, const struct run *run)
{
	struct log_manifest *manifest = &repair->manifest;

	repair->kept = run->end.number - run->first.number;
	repair->end = run->end;
	manifest->flags &= (uint16_t)~LOG_STOPPED;
	if (repair->kept == 0) {
		manifest->first = (struct log_place){ 0 };
		manifest->last_segment = 0;
		return;
	}
	if (run->has_patches && run->first.number != manifest->first.number) /* earlier releases refuse this flag */
		manifest->flags |= LOG_LACKS_BASES;
	manifest->first = run->first;
	manifest->last_segment = run->end.segment;
	manifest->synced = run->end.number - 1;
	if (manifest->expired_below > run->end.number) /* later blocks will get the numbers that are free now */
		manifest->expired_below = run->end.number;
}

enum status
log_repair_plan(struct log_reader *reader, enum log_keep keep, struct log_repair *repair, struct error *error)
{
	enum log_read found = log_find_end(reader, error);
	bool ends_damaged = found == LOG_READ_BAD;
	struct run run = { reader->manifest.first, reader->manifest.first, reader->stamp, false }, earliest = run;
	struct log_stamp newest = reader->stamp;
	struct log_block block;

	*repair = (struct log_repair){ .manifest = reader->manifest };
	reader->at = reader->manifest.first;
	while (found != LOG_READ_FAILED && (found = log_next(reader, &block, error)) != LOG_READ_END) {
		if (found == LOG_READ_BAD) {
			earliest = repair->damaged ? earliest : run;
			repair->damaged = true;
			found = log_skip_damage(reader, &block, error);
			run = (struct run){ 0 };
			if (found != LOG_READ_BLOCK)
				break;
			run.first = (struct log_place){ reader->at.segment,
				reader->at.offset - LOG_HEADER_LEN - block.body.len, block.number };
			run.end = run.first;
		}
		if (found != LOG_READ_BLOCK)
			break;
		repair->blocks++;
		extend_run(&run, reader, &block);
		if (ends_damaged && block.number > reader->manifest.synced)
			newest = block.stamp;
	}
	if (found == LOG_READ_FAILED)
		return error->status;
	repair->kept = repair->blocks;
	if (!repair->damaged)
		return STATUS_OK;
	keep_run(repair, keep == LOG_KEEP_LATER ? &run : &earliest);
	/* The clock must not go back, so only the flushes of a rollback are those of its time. */
	repair->manifest.stamp = newest;
	if (keep == LOG_KEEP_EARLIER)
		repair->manifest.stamp.flush = earliest.stamp.flush;
	return STATUS_OK;
}

/* A reader would go on into the segment that is named by the next block. */
static bool
remove_sequel(struct log_disk *disk, struct log_place end, struct error *error)
{
	char name[LOG_NAME_SIZE];

	return log_file_is_missing(disk, log_segment_name(end.number, name)) ||
	    (disk->remove(disk, name, error) == STATUS_OK && disk->sync_names(disk, error) == STATUS_OK);
}

/* The file is cut first. Otherwise the blocks behind the new end would count again after a crash. */
enum status
log_repair_apply(struct log_disk *disk, const struct log_repair *repair, struct error *error)
{
	char name[LOG_NAME_SIZE];
	struct log_file file;
	bool cut;

	if (repair->kept > 0) {
		log_segment_name(repair->end.segment, name);
		if (disk->open(disk, name, LOG_OPEN_WRITE, &file, error) != STATUS_OK)
			return error->status;
		cut = disk->truncate(disk, &file, repair->end.offset, error) == STATUS_OK &&
		    disk->sync(disk, &file, error) == STATUS_OK;
		disk->close(disk, &file);
		if (!cut || !remove_sequel(disk, repair->end, error))
			return error->status;
	}
	return log_manifest_write(disk, &repair->manifest, error);
}
