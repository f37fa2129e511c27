/*
 * archive.h - writes and reads the archive of a backup. doc/reference/FORMATS.md has the layout.
 *
 * How: a header is followed by blocks, each a zstd frame of whole records. Every checksum is seeded with the one
 *   before it, so blocks cannot be left out, reordered or taken from another archive. The last record is the end
 *   record, and nothing may follow it.
 * Versions: an unknown version, flag, kind of record or database is an error, because skipping it would lose data.
 * Errors: STATUS_INVALID means damaged, truncated or unfinished. STATUS_UNAVAILABLE means that the file is no archive,
 *   or one of a later release.
 * Threads: any. Memory: the struct has two buffers of a block each. The stream is the caller's.
 */
#ifndef SLIPRING_ARCHIVE_H
#define SLIPRING_ARCHIVE_H

#include <stdio.h>
#include <zstd.h>

#include "base/limits.h"
#include "base/status.h"
#include "base/view.h"

enum {
	ARCHIVE_VERSION = 1,
	ARCHIVE_HEADER_LEN = 32,
	ARCHIVE_BLOCK_HEADER_LEN = 16,
	ARCHIVE_RECORD_HEADER_LEN = 20,
	ARCHIVE_KEY_MAX = 8192,
	ARCHIVE_VALUE_MAX = 1 << 20,
	ARCHIVE_RECORDS_WANT = 1 << 20, /* a block ends with the record that reaches this length */
	ARCHIVE_RECORDS_MAX = ARCHIVE_RECORDS_WANT + ARCHIVE_RECORD_HEADER_LEN + ARCHIVE_KEY_MAX + ARCHIVE_VALUE_MAX,
	ARCHIVE_FRAME_MAX = ZSTD_COMPRESSBOUND(ARCHIVE_RECORDS_MAX),
};

/* A large collection or string is several records in a row, which count as one item. */
enum archive_part { ARCHIVE_WHOLE, ARCHIVE_PART, ARCHIVE_LAST_PART };

struct archive_item {
	enum archive_part part;
	struct view key, value;
	uint32_t flags;
	uint64_t expires_at_ms; /* since 1970; 0: never */
	uint8_t database;       /* the key has no prefix for it */
};

struct archive {
	FILE *file;
	const char *name;            /* for messages */
	uint64_t begun_ms, ended_ms; /* dates of the backup; a reader knows ended_ms only at the end */
	uint64_t items, blocks;      /* written or read so far */
	uint64_t offset;             /* of the next block */
	uint64_t checksum;           /* the last one */
	uint64_t unfinished;         /* a reader's digest of the key whose last part is still to come; 0: none */
	uint32_t records_len, records_read;
	uint8_t records[ARCHIVE_RECORDS_MAX];
	uint8_t block[ARCHIVE_BLOCK_HEADER_LEN + ARCHIVE_FRAME_MAX];
};

/* Writes the header. */
enum status archive_begin(struct archive *archive, FILE *file, const char *name, uint64_t date_ms,
    struct error *error) MUST_USE;
enum status archive_add(struct archive *archive, const struct archive_item *item, struct error *error) MUST_USE;
/* Writes the records that are buffered as a block. The other functions call it when necessary. */
enum status archive_write_block(struct archive *archive, struct error *error) MUST_USE;
/* Writes the end record, and flushes the stream. */
enum status archive_end(struct archive *archive, uint64_t date_ms, struct error *error) MUST_USE;

enum archive_read { ARCHIVE_ITEM, ARCHIVE_END, ARCHIVE_FAILED };

/* Reads the header, from the start of the stream. */
enum status archive_open(struct archive *archive, FILE *file, const char *name, struct error *error) MUST_USE;
/* The item's bytes live until the next call. ARCHIVE_END says that the whole archive is intact. */
enum archive_read archive_next(struct archive *archive, struct archive_item *item, struct error *error) MUST_USE;

#endif
