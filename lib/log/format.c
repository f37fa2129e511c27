#include "log/format.h"

#include <stdio.h>
#include <xxhash.h>

#include "base/check.h"
#include "proto/slot_state.h"

enum {
	BLOCK_MAGIC = 0x474f4c53,    /* "SLOG" */
	MANIFEST_MAGIC = 0x4e414d53, /* "SMAN" */
	CHECKSUM_LEN = 8,
	BLOCK_MORE = 1,
	RECORD_KIND_AT = 4,
	RECORD_DATABASE_AT = 31,
};

static uint64_t
checksum_of(const uint8_t *bytes, size_t len, uint64_t seed)
{
	return XXH3_64bits_withSeed(bytes + CHECKSUM_LEN, len - CHECKSUM_LEN, seed);
}

static void
put_stamp(struct writer *out, const struct log_stamp *stamp)
{
	writer_le64(out, stamp->wall_ms);
	writer_le64(out, (uint64_t)stamp->stepped_ms);
	writer_le64(out, stamp->flush.floor);
	writer_le64(out, stamp->flush.word);
}

static void
take_stamp(struct reader *in, struct log_stamp *stamp)
{
	stamp->wall_ms = reader_le64(in);
	stamp->stepped_ms = (int64_t)reader_le64(in);
	stamp->flush.floor = reader_le64(in);
	stamp->flush.word = reader_le64(in);
}

/* --- blocks ----------------------------------------------------------------------------------- */

void
log_block_seal(uint8_t *bytes, const struct log_block *block, uint64_t disk_id)
{
	struct writer out = writer_of(bytes + CHECKSUM_LEN, LOG_HEADER_LEN - CHECKSUM_LEN);

	writer_le32(&out, BLOCK_MAGIC);
	writer_le16(&out, LOG_VERSION);
	writer_le16(&out, block->more ? BLOCK_MORE : 0);
	writer_le64(&out, block->body.len);
	writer_le64(&out, block->number);
	writer_le64(&out, block->synced);
	put_stamp(&out, &block->stamp);
	changes_mark_streams(bytes + LOG_HEADER_LEN, block->body.len);
	store_le64(bytes, checksum_of(bytes, LOG_HEADER_LEN + block->body.len, disk_id));
}

uint32_t
log_block_len(struct view bytes)
{
	uint64_t body_len;

	if (bytes.len < LOG_HEADER_LEN || load_le32(bytes.data + CHECKSUM_LEN) != BLOCK_MAGIC)
		return 0;
	body_len = load_le64(bytes.data + 16);
	return body_len <= LOG_BODY_MAX ? LOG_HEADER_LEN + (uint32_t)body_len : 0;
}

static bool
is_known_database(uint8_t kind, uint8_t database)
{
	/* The four bits above a key's database are marks, which change_next() checks. */
	return change_is_write(kind) || database < (kind == CHANGE_FLUSH_SLOTS ? SCOPE_COUNT : 1);
}

bool
log_record_next(struct reader *in, struct log_record *record)
{
	uint32_t len = reader_left(in) >= CHANGE_HEADER_LEN ? load_le32(in->at) : 0;
	const uint8_t *at = len >= CHANGE_HEADER_LEN ? reader_take(in, len) : NULL;

	in->failed |= at ? !is_known_database(at[RECORD_KIND_AT], at[RECORD_DATABASE_AT]) : reader_left(in) > 0;
	if (!at || in->failed)
		return false;
	*record = (struct log_record){ at[RECORD_KIND_AT], view_of(at + CHANGE_HEADER_LEN, len - CHANGE_HEADER_LEN) };
	return true;
}

uint8_t *
log_record_begin(struct writer *out, enum log_record_kind kind)
{
	uint8_t *record = writer_take(out, CHANGE_HEADER_LEN);

	CHECK(record);
	memset(record, 0, CHANGE_HEADER_LEN);
	record[RECORD_KIND_AT] = (uint8_t)kind;
	return record;
}

void
log_record_end(const struct writer *out, uint8_t *record)
{
	CHECK(!out->failed);
	store_le32(record, (uint32_t)(out->at - record));
}

static bool
is_known(const struct log_record *record, bool is_first)
{
	struct reader in = reader_of(record->body.data, record->body.len);
	struct slot_state state = { 0 };
	uint16_t slot;

	if (record->kind == LOG_CLEAR)
		return is_first && record->body.len == sizeof(struct slot_set);
	if (record->kind != LOG_SLOT_STATES)
		return change_is_write(record->kind) || record->kind == CHANGE_CAS || change_is_flush(record->kind);
	while (slot_state_next(&in, &slot, &state))
		continue;
	return !in.failed;
}

/* change_next() skips the kinds that it does not know, so these are checked first. Sets block->has_flush. */
static bool
has_known_records(struct log_block *block)
{
	struct reader records = reader_of(block->body.data, block->body.len), changes = records;
	struct log_record record;
	struct change change;

	for (bool is_first = true; log_record_next(&records, &record); is_first = false)
		if (!is_known(&record, is_first))
			return false;
	for (block->has_flush = false; change_next(&changes, &change);)
		block->has_flush |= change_is_flush(change.kind);
	return !records.failed && !changes.failed;
}

enum log_parsed
log_block_parse(struct view bytes, uint64_t disk_id, struct log_block *block)
{
	uint32_t len = log_block_len(bytes);
	uint16_t version, flags;
	struct reader in;

	if (len == 0 || len > bytes.len || load_le64(bytes.data) != checksum_of(bytes.data, len, disk_id))
		return LOG_GARBLED;
	in = reader_of(bytes.data + 12, LOG_HEADER_LEN - 12);
	version = reader_le16(&in);
	flags = reader_le16(&in);
	block->body = view_of(bytes.data + LOG_HEADER_LEN, (uint32_t)reader_le64(&in));
	block->number = reader_le64(&in);
	block->synced = reader_le64(&in);
	block->more = flags & BLOCK_MORE;
	take_stamp(&in, &block->stamp);
	if (version != LOG_VERSION || (flags & ~BLOCK_MORE) || !has_known_records(block))
		return LOG_UNKNOWN;
	return LOG_PARSED;
}

/* --- the manifest ----------------------------------------------------------------------------- */

/* A flag on the disk, but a field in memory: the other flags are reset in many places, and this one never changes. */
enum { MANIFEST_ONE_SLOT = 8 };

static uint32_t
manifest_len(const struct log_manifest *manifest)
{
	return manifest->of_cluster ? LOG_MANIFEST_CLUSTER_LEN : LOG_MANIFEST_LEN;
}

uint32_t
log_manifest_compose(const struct log_manifest *manifest, uint8_t bytes[LOG_MANIFEST_CLUSTER_LEN])
{
	struct writer out = writer_of(bytes + CHECKSUM_LEN, LOG_MANIFEST_CLUSTER_LEN - CHECKSUM_LEN);

	writer_le32(&out, MANIFEST_MAGIC);
	writer_le16(&out, manifest->of_cluster ? LOG_VERSION_CLUSTER : LOG_VERSION);
	writer_le16(&out, manifest->flags | (manifest->has_one_slot ? MANIFEST_ONE_SLOT : 0));
	writer_le64(&out, manifest->disk_id);
	writer_le64(&out, manifest->first.segment);
	writer_le64(&out, manifest->first.offset);
	writer_le64(&out, manifest->first.number);
	writer_le64(&out, manifest->last_segment);
	writer_le64(&out, manifest->synced);
	writer_le64(&out, manifest->expired_below);
	writer_le64(&out, manifest->saved_ms);
	put_stamp(&out, &manifest->stamp);
	writer_bytes(&out, &manifest->cancelled, manifest_len(manifest) - LOG_MANIFEST_LEN);
	store_le64(bytes, checksum_of(bytes, manifest_len(manifest), 0));
	return manifest_len(manifest);
}

enum log_parsed
log_manifest_parse(struct view bytes, struct log_manifest *manifest)
{
	struct reader in = reader_of(bytes.data, bytes.len);
	uint64_t checksum = reader_le64(&in);
	uint32_t magic = reader_le32(&in);
	uint16_t version = reader_le16(&in);

	*manifest = (struct log_manifest){ .flags = reader_le16(&in), .of_cluster = version == LOG_VERSION_CLUSTER };
	if (in.failed || magic != MANIFEST_MAGIC || checksum != checksum_of(bytes.data, bytes.len, 0))
		return LOG_GARBLED;
	manifest->has_one_slot = manifest->of_cluster && (manifest->flags & MANIFEST_ONE_SLOT);
	if (manifest->has_one_slot)
		manifest->flags &= (uint16_t)~MANIFEST_ONE_SLOT;
	if ((version != LOG_VERSION && !manifest->of_cluster) || bytes.len != manifest_len(manifest) ||
	    manifest->flags > (LOG_STOPPED | LOG_OUTDATED | LOG_LACKS_BASES))
		return LOG_UNKNOWN;
	manifest->disk_id = reader_le64(&in);
	manifest->first.segment = reader_le64(&in);
	manifest->first.offset = reader_le64(&in);
	manifest->first.number = reader_le64(&in);
	manifest->last_segment = reader_le64(&in);
	manifest->synced = reader_le64(&in);
	manifest->expired_below = reader_le64(&in);
	manifest->saved_ms = reader_le64(&in);
	take_stamp(&in, &manifest->stamp);
	memcpy(&manifest->cancelled, in.at, reader_left(&in));
	if (manifest->first.segment > manifest->last_segment || manifest->first.segment > manifest->first.number)
		return LOG_GARBLED;
	return LOG_PARSED;
}

/* --- names ------------------------------------------------------------------------------------ */

const char *
log_segment_name(uint64_t segment, char name[LOG_NAME_SIZE])
{
	snprintf(name, LOG_NAME_SIZE, "%0*llu" LOG_SEGMENT_SUFFIX, LOG_NUMBER_DIGITS, (unsigned long long)segment);
	return name;
}

uint64_t
log_segment_of(const char *name)
{
	uint64_t segment = 0;

	for (uint32_t i = 0; i < LOG_NUMBER_DIGITS; i++)
		if (name[i] < '0' || name[i] > '9' || __builtin_mul_overflow(segment, 10, &segment) ||
		    __builtin_add_overflow(segment, (uint64_t)(name[i] - '0'), &segment))
			return 0;
	return strcmp(name + LOG_NUMBER_DIGITS, LOG_SEGMENT_SUFFIX) == 0 ? segment : 0;
}
