/*
 * reader.h - reads a log: finds where it ends, and then returns its blocks in order.
 *
 * Torn tail or damage? A crash can leave any part of the blocks that were not synced. So a bad or missing block ends
 *   the log, unless the manifest or a later block says that it had been synced. Then it is damage, and an error: the
 *   block may have held a delete. A tail that ends inside a group of blocks is cut before that group.
 * The log may go on in a segment that the manifest does not name yet (writer.h). That one counts if it begins with the
 *   very next block.
 * Use: log_reader_open(), log_find_end(), then log_next() until it returns LOG_READ_END.
 * Threads: the disk's user. Memory: a window of LOG_WINDOW_LEN bytes, taken when it is opened. Pure.
 */
#ifndef LOG_READER_H
#define LOG_READER_H

#include "log/disk.h"
#include "log/format.h"

enum { LOG_WINDOW_LEN = 2 * LOG_BLOCK_MAX };

enum log_read {
	LOG_READ_BLOCK,
	LOG_READ_END,
	LOG_READ_BAD,    /* the block at reader->at is garbled or missing; *error says where */
	LOG_READ_FAILED, /* the disk cannot be read, a later release has written the block, or it does not fit */
};

struct log_reader {
	struct log_disk *disk;
	struct log_manifest manifest;
	struct log_place at;    /* of the next block */
	struct log_place end;   /* behind the last block that counts; number UINT64_MAX: not known yet */
	struct log_stamp stamp; /* the newest one, after log_find_end() */
	uint64_t torn_bytes;    /* behind `end` */
	/* private */
	struct log_file file;
	uint64_t file_segment, last_segment;
	uint8_t *window;
	uint64_t window_offset;
	uint32_t window_len;
};

/* Reads the manifest, and fails as log_manifest_read() does. The reader must be closed in any case. */
enum status log_reader_open(struct log_reader *reader, struct log_disk *disk, struct error *error) MUST_USE;
/* Its results stay readable. Closing it again does nothing. */
void log_reader_close(struct log_reader *reader);

/* Reads the last segment, and sets `end` and `stamp`. Returns LOG_READ_END, or else what is wrong with it. */
enum log_read log_find_end(struct log_reader *reader, struct error *error) MUST_USE;
/* The block's body lives until the next call. */
enum log_read log_next(struct log_reader *reader, struct log_block *block, struct error *error) MUST_USE;
/* After LOG_READ_BAD: moves reader->at to the next intact block, and returns that one as log_next() would. */
enum log_read log_skip_damage(struct log_reader *reader, struct log_block *block, struct error *error) MUST_USE;

/* Adds up the sizes of the manifest's segments. */
enum status log_size(struct log_disk *disk, const struct log_manifest *manifest, uint64_t *bytes,
    struct error *error) MUST_USE;
/* Whether a log that had this size is certain to lack files or their ends. */
bool log_has_lost_files(struct log_disk *disk, uint64_t first_segment, uint64_t last_segment, uint64_t bytes);

/* What the operator can do about a log that lacks the base of a protected key's patch. */
static inline const char *
log_misfit_advice(bool of_cluster)
{
	return of_cluster ? "Move the data directory away, so that the node is resynced" :
	    "Restore a backup. Or give up such keys: start once with `eviction: all`, and send SAVE";
}

#endif
