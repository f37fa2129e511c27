#include "log/absence_note.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/mutation.h"
#include "log/manifest.h"
#include "replication/warm_restart.h"

enum {
	NOTE_MAGIC = 0x53424153 /* "SABS" */, NOTE_VERSION = 1,
	CHECKSUM_LEN = 8, HEADER_LEN = 24, FILE_LEN_MAX = HEADER_LEN + WARM_NOTE_LEN_MAX,
};

static uint64_t
checksum_of(const uint8_t *bytes, uint32_t len)
{
	return XXH3_64bits(bytes + CHECKSUM_LEN, len - CHECKSUM_LEN);
}

static uint64_t
manifest_checksum(const struct log_manifest *manifest)
{
	uint8_t bytes[LOG_MANIFEST_CLUSTER_LEN];

	return checksum_of(bytes, log_manifest_compose(manifest, bytes));
}

enum status
absence_note_save(struct log_disk *disk, const struct log_manifest *manifest, struct replication *repl,
    struct error *error)
{
	enum status status = STATUS_OK;
	struct writer out;
	uint8_t *bytes;

	if (!(manifest->flags & LOG_STOPPED))
		return STATUS_OK;
	bytes = malloc(FILE_LEN_MAX);
	if (!bytes)
		return error_set(error, STATUS_NO_MEMORY, "no memory to write %s/" LOG_ABSENCE_NAME, disk->path);
	out = writer_of(bytes + CHECKSUM_LEN, FILE_LEN_MAX - CHECKSUM_LEN);
	writer_le32(&out, NOTE_MAGIC);
	writer_le32(&out, NOTE_VERSION);
	writer_le64(&out, manifest_checksum(manifest));
	if (warm_compose_note(repl, &out)) {
		const uint32_t len = (uint32_t)(out.at - bytes);

		store_le64(bytes, checksum_of(bytes, len));
		status = log_small_file_replace(disk, LOG_ABSENCE_NAME, view_of(bytes, len), error);
	}
	free(bytes);
	return status;
}

/* Returns the file's length, or 0 if it is of no use. */
static uint32_t
read_file(struct log_disk *disk, uint8_t *bytes)
{
	uint32_t len = FILE_LEN_MAX;
	struct error ignored;

	if (!bytes || log_small_file_read(disk, LOG_ABSENCE_NAME, bytes, &len, &ignored) != STATUS_OK)
		return 0;
	(void)!disk->remove(disk, LOG_ABSENCE_NAME, &ignored); /* if the file stays, its manifest does not */
	return len >= HEADER_LEN && load_le64(bytes) == checksum_of(bytes, len) && load_le32(bytes + 8) == NOTE_MAGIC &&
	    load_le32(bytes + 12) == NOTE_VERSION ? len : 0;
}

/* A start has changed its copy of the manifest if the log is damaged or outdated, or the downtime is unknown. */
static enum full_cause
check_log(const struct log_startup *startup, const uint8_t *bytes, uint32_t len, bool is_missing)
{
	const struct log_manifest *manifest = &startup->reader.manifest;

	if (len != 0 && load_le64(bytes + 16) == manifest_checksum(manifest) && !startup->downtime_unknown)
		return FULL_NO_CAUSE;
	if (startup->damaged || manifest->first.segment == 0)
		return FULL_OTHER_LOG;
	if (!(manifest->flags & LOG_STOPPED))
		return FULL_CRASH;
	if (len == 0)
		return is_missing ? FULL_NO_NOTE : FULL_BAD_NOTE;
	return startup->downtime_unknown ? FULL_CLOCK : FULL_OTHER_LOG;
}

void
absence_note_load(struct log_disk *disk, const struct log_startup *startup, struct replication *repl)
{
	const bool trusts_log = MUTATED(&repl->config, NOTE_TRUSTS_LOG);
	const bool is_missing = log_file_is_missing(disk, LOG_ABSENCE_NAME);
	uint8_t *bytes = malloc(FILE_LEN_MAX);
	const uint32_t len = read_file(disk, bytes);
	const enum full_cause cause = check_log(startup, bytes, len, is_missing);
	struct slot_set whole = { { 0 } };

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		slot_set_put(&whole, slot, startup->slots->states[slot].grade == SLOT_COMPLETE || trusts_log);
	if (len != 0 && (cause == FULL_NO_CAUSE || trusts_log))
		warm_restore(repl, view_of(bytes + HEADER_LEN, len - HEADER_LEN), &whole);
	else if (len != 0 || startup->damaged || startup->reader.manifest.first.segment != 0)
		warm_refuse(repl, cause);
	free(bytes);
}
