#include "slipring/backup/archive.h"

#include <errno.h>
#include <stddef.h>
#include <xxhash.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/tree_format.h"
#include "collection/piece.h"

#define MAGIC "SLIPBACK"

enum { MAGIC_LEN = 8, CHECKSUM_LEN = 8, HEADER_CHECKSUM_AT = 24, END_VALUE_LEN = 16, COMPRESSION_LEVEL = 1 };
enum record_kind { KIND_ITEM = 1, KIND_END = 2, KIND_PART = 32, KIND_LAST_PART = 33 };
/* These are added to the kind, so that releases below such a feature level refuse the record. */
enum { KIND_OF_LEVEL_9 = 64, KIND_OF_LEVEL_10 = 128, KIND_MARKS = KIND_OF_LEVEL_9 | KIND_OF_LEVEL_10 };

_Static_assert((int)ARCHIVE_KEY_MAX == (int)RESP_KEY_LEN_MAX, "longer keys need a new version of the format");
_Static_assert((int)ARCHIVE_VALUE_MAX == (int)VALUE_LEN_MAX, "larger values need a new version of the format");

static void
reset_archive(struct archive *archive, FILE *file, const char *name)
{
	memset(archive, 0, offsetof(struct archive, records));
	archive->file = file;
	archive->name = name;
}

static uint64_t
block_checksum(const struct archive *archive, size_t frame_len)
{
	return XXH3_64bits_withSeed(archive->block + CHECKSUM_LEN, ARCHIVE_BLOCK_HEADER_LEN - CHECKSUM_LEN + frame_len,
	    archive->checksum);
}

static enum status
fail_io(const struct archive *archive, struct error *error)
{
	return error_set(error, STATUS_IO, "%s: %s", archive->name, strerror(errno));
}

/* --- writing ---------------------------------------------------------------------------------- */

static enum status
write_bytes(struct archive *archive, const uint8_t *bytes, size_t len, struct error *error)
{
	archive->offset += len;
	return fwrite(bytes, 1, len, archive->file) == len ? STATUS_OK : fail_io(archive, error);
}

enum status
archive_begin(struct archive *archive, FILE *file, const char *name, uint64_t date_ms, struct error *error)
{
	uint8_t header[ARCHIVE_HEADER_LEN] = MAGIC;

	reset_archive(archive, file, name);
	archive->begun_ms = date_ms;
	store_le32(header + MAGIC_LEN, ARCHIVE_VERSION);
	store_le64(header + 16, date_ms);
	archive->checksum = XXH3_64bits(header, HEADER_CHECKSUM_AT);
	store_le64(header + HEADER_CHECKSUM_AT, archive->checksum);
	return write_bytes(archive, header, sizeof header, error);
}

enum status
archive_write_block(struct archive *archive, struct error *error)
{
	size_t frame_len = ZSTD_compress(archive->block + ARCHIVE_BLOCK_HEADER_LEN, ARCHIVE_FRAME_MAX, archive->records,
	    archive->records_len, COMPRESSION_LEVEL);

	if (ZSTD_isError(frame_len))
		return error_set(error, STATUS_NO_MEMORY, "cannot compress: %s", ZSTD_getErrorName(frame_len));
	store_le32(archive->block + 8, (uint32_t)frame_len);
	store_le32(archive->block + 12, archive->records_len);
	archive->checksum = block_checksum(archive, frame_len);
	store_le64(archive->block, archive->checksum);
	archive->records_len = 0;
	archive->blocks++;
	return write_bytes(archive, archive->block, ARCHIVE_BLOCK_HEADER_LEN + frame_len, error);
}

static uint8_t
marks_of(uint8_t kind, const struct archive_item *item)
{
	const bool is_part = kind == KIND_PART || kind == KIND_LAST_PART;
	const bool needs_level_9 = value_is_stream(item->flags, item->value) ||
	    value_is_dated_hash(item->flags, item->value) || (is_part && item->flags == 0);
	const bool needs_level_10 =
	    (is_part && value_is_piece(item->flags, item->value)) || (kind != KIND_END && item->key.len == 0);

	return (needs_level_9 ? KIND_OF_LEVEL_9 : 0) | (needs_level_10 ? KIND_OF_LEVEL_10 : 0);
}

static void
put_record(struct archive *archive, enum record_kind kind, const struct archive_item *item)
{
	struct writer out =
	    writer_of(archive->records + archive->records_len, ARCHIVE_RECORDS_MAX - archive->records_len);

	writer_u8(&out, (uint8_t)(kind | marks_of(kind, item)));
	writer_u8(&out, item->database);
	writer_le16(&out, (uint16_t)item->key.len);
	writer_le32(&out, item->value.len);
	writer_le32(&out, item->flags);
	writer_le64(&out, item->expires_at_ms);
	writer_bytes(&out, item->key.data, item->key.len);
	writer_bytes(&out, item->value.data, item->value.len);
	CHECK(!out.failed);
	archive->records_len = (uint32_t)(out.at - archive->records);
}

static bool
has_valid_lengths(const struct archive_item *item)
{
	return item->key.len <= ARCHIVE_KEY_MAX && item->value.len <= ARCHIVE_VALUE_MAX;
}

enum status
archive_add(struct archive *archive, const struct archive_item *item, struct error *error)
{
	if (!has_valid_lengths(item))
		return error_set(error, STATUS_INVALID, "an archive cannot hold a key of %u bytes with a value of %u",
		    item->key.len, item->value.len);
	put_record(archive,
	    item->part == ARCHIVE_WHOLE ? KIND_ITEM : item->part == ARCHIVE_PART ? KIND_PART : KIND_LAST_PART, item);
	archive->items += item->part != ARCHIVE_PART;
	return archive->records_len < ARCHIVE_RECORDS_WANT ? STATUS_OK : archive_write_block(archive, error);
}

enum status
archive_end(struct archive *archive, uint64_t date_ms, struct error *error)
{
	uint8_t value[END_VALUE_LEN];

	archive->ended_ms = date_ms;
	store_le64(value, archive->items);
	store_le64(value + 8, date_ms);
	put_record(archive, KIND_END, &(struct archive_item){ .value = view_of(value, sizeof value) });
	if (archive_write_block(archive, error) != STATUS_OK)
		return error->status;
	return fflush(archive->file) == 0 ? STATUS_OK : fail_io(archive, error);
}

/* --- reading ---------------------------------------------------------------------------------- */

static enum status
fail_damaged(const struct archive *archive, const char *cause, struct error *error)
{
	return error_set(error, STATUS_INVALID, "%s is damaged: block %llu %s", archive->name,
	    (unsigned long long)archive->blocks, cause);
}

static enum status
fail_unknown(const struct archive *archive, const char *what, uint32_t number, struct error *error)
{
	return error_set(error, STATUS_UNAVAILABLE, "%s was written by a later release: this one does not know %s %u",
	    archive->name, what, number);
}

enum status
archive_open(struct archive *archive, FILE *file, const char *name, struct error *error)
{
	uint8_t header[ARCHIVE_HEADER_LEN] = { 0 };

	reset_archive(archive, file, name);
	if (fseeko(file, 0, SEEK_SET) != 0)
		return fail_io(archive, error);
	archive->offset = fread(header, 1, sizeof header, file);
	if (ferror(file))
		return fail_io(archive, error);
	if (memcmp(header, MAGIC, MAGIC_LEN) != 0)
		return error_set(error, STATUS_UNAVAILABLE, "%s is not an archive of `slipring backup`%s", name,
		    header[0] == '{' ? "; `slipring import` reads JSON lines" :
		    archive->offset == 0 ? ": it is empty" : "");
	if (archive->offset < sizeof header)
		return error_set(error, STATUS_INVALID, "%s is truncated: it ends inside its header", name);
	archive->checksum = load_le64(header + HEADER_CHECKSUM_AT);
	archive->begun_ms = load_le64(header + 16);
	if (archive->checksum != XXH3_64bits(header, HEADER_CHECKSUM_AT))
		return error_set(error, STATUS_INVALID, "%s is damaged: its header has a wrong checksum", name);
	if (load_le32(header + 8) != ARCHIVE_VERSION)
		return fail_unknown(archive, "format", load_le32(header + 8), error);
	if (load_le32(header + 12) != 0)
		return fail_unknown(archive, "the flags", load_le32(header + 12), error);
	return STATUS_OK;
}

static enum status
read_bytes(struct archive *archive, uint8_t *bytes, size_t len, struct error *error)
{
	size_t got = fread(bytes, 1, len, archive->file);

	archive->offset += got;
	if (got == len)
		return STATUS_OK;
	if (ferror(archive->file))
		return fail_io(archive, error);
	return error_set(error, STATUS_INVALID, "%s is truncated, or its backup did not finish: it ends after %llu "
	    "bytes without an end record", archive->name, (unsigned long long)archive->offset);
}

static enum status
read_block(struct archive *archive, struct error *error)
{
	uint8_t *frame = archive->block + ARCHIVE_BLOCK_HEADER_LEN;
	uint32_t frame_len, records_len;

	archive->blocks++;
	if (read_bytes(archive, archive->block, ARCHIVE_BLOCK_HEADER_LEN, error) != STATUS_OK)
		return error->status;
	frame_len = load_le32(archive->block + 8);
	records_len = load_le32(archive->block + 12);
	if (frame_len > ARCHIVE_FRAME_MAX || records_len == 0 || records_len > ARCHIVE_RECORDS_MAX)
		return fail_damaged(archive, "has an impossible length", error);
	if (read_bytes(archive, frame, frame_len, error) != STATUS_OK)
		return error->status;
	if (load_le64(archive->block) != block_checksum(archive, frame_len))
		return fail_damaged(archive, "has a wrong checksum", error);
	if (ZSTD_decompress(archive->records, records_len, frame, frame_len) != records_len)
		return fail_damaged(archive, "cannot be decompressed", error);
	archive->checksum = load_le64(archive->block);
	archive->records_len = records_len;
	archive->records_read = 0;
	return STATUS_OK;
}

static enum status
read_record(struct archive *archive, uint8_t *kind, struct archive_item *item, struct error *error)
{
	struct reader in =
	    reader_of(archive->records + archive->records_read, archive->records_len - archive->records_read);
	uint32_t key_len, value_len;

	*kind = reader_u8(&in);
	item->database = reader_u8(&in);
	key_len = reader_le16(&in);
	value_len = reader_le32(&in);
	item->flags = reader_le32(&in);
	item->expires_at_ms = reader_le64(&in);
	item->key = reader_view(&in, key_len);
	item->value = reader_view(&in, value_len);
	archive->records_read = (uint32_t)(in.at - archive->records);
	if (!in.failed)
		*kind &= (uint8_t)~marks_of(*kind & (uint8_t)~KIND_MARKS, item);
	item->part = *kind == KIND_PART ? ARCHIVE_PART : *kind == KIND_LAST_PART ? ARCHIVE_LAST_PART : ARCHIVE_WHOLE;
	if (in.failed || ((*kind == KIND_ITEM || item->part != ARCHIVE_WHOLE) && !has_valid_lengths(item)))
		return fail_damaged(archive, "has a record with an impossible length", error);
	if (*kind != KIND_ITEM && *kind != KIND_END && item->part == ARCHIVE_WHOLE)
		return fail_unknown(archive, "the kind of record", *kind, error);
	return item->database < DATABASE_COUNT ? STATUS_OK : fail_unknown(archive, "database", item->database, error);
}

static enum status
check_end(struct archive *archive, struct view value, struct error *error)
{
	if (value.len != END_VALUE_LEN || load_le64(value.data) != archive->items)
		return fail_damaged(archive, "has an end record that counts other items", error);
	archive->ended_ms = load_le64(value.data + 8);
	if (archive->records_read < archive->records_len || getc(archive->file) != EOF)
		return fail_damaged(archive, "has the end record, but more data follows", error);
	return ferror(archive->file) ? fail_io(archive, error) : STATUS_OK;
}

static enum status
check_parts(struct archive *archive, const struct archive_item *item, struct error *error)
{
	const uint64_t digest = item->part == ARCHIVE_WHOLE ? 0 :
	    XXH3_64bits_withSeed(item->key.data, item->key.len, (uint64_t)item->database << 32 | item->flags) | 1;

	if (archive->unfinished != 0 && archive->unfinished != digest)
		return fail_damaged(archive, "has a collection without its last part", error);
	archive->unfinished = item->part == ARCHIVE_PART ? digest : 0;
	return STATUS_OK;
}

enum archive_read
archive_next(struct archive *archive, struct archive_item *item, struct error *error)
{
	uint8_t kind;

	if (archive->records_read == archive->records_len && read_block(archive, error) != STATUS_OK)
		return ARCHIVE_FAILED;
	if (read_record(archive, &kind, item, error) != STATUS_OK || check_parts(archive, item, error) != STATUS_OK)
		return ARCHIVE_FAILED;
	if (kind == KIND_END)
		return check_end(archive, item->value, error) == STATUS_OK ? ARCHIVE_END : ARCHIVE_FAILED;
	archive->items += item->part != ARCHIVE_PART;
	return ARCHIVE_ITEM;
}
