#include "log/votes.h"

#include <xxhash.h>

#include "base/bytes.h"
#include "log/manifest.h"

enum { VOTES_MAGIC = 0x544f5653 /* "SVOT" */, VOTES_VERSION = 1, CHECKSUM_LEN = 8 };

static uint64_t
checksum_of(const uint8_t *bytes, uint32_t len)
{
	return XXH3_64bits(bytes + CHECKSUM_LEN, len - CHECKSUM_LEN);
}

enum status
log_votes_read(struct log_disk *disk, struct log_votes *votes, bool *was_damaged, struct error *error)
{
	const uint8_t *bytes = votes->bytes;
	uint32_t len = votes->size;
	enum status status = log_small_file_read(disk, LOG_VOTES_NAME, votes->bytes, &len, error);

	votes->starts = votes->body_len = 0;
	*was_damaged = false;
	if (status != STATUS_OK)
		return status == STATUS_UNAVAILABLE ? STATUS_OK : status;
	*was_damaged = len < LOG_VOTES_HEADER_LEN || load_le64(bytes) != checksum_of(bytes, len) ||
	    load_le32(bytes + 8) != VOTES_MAGIC;
	if (*was_damaged)
		return STATUS_OK;
	if (load_le32(bytes + 12) != VOTES_VERSION)
		return error_set(error, STATUS_IO, "%s/" LOG_VOTES_NAME " was written by a later release of Slipring; "
		    "use that one", disk->path);
	if (load_le64(bytes + 16) != votes->log_id)
		return STATUS_OK;
	votes->disk_id = load_le64(bytes + 24);
	votes->starts = load_le64(bytes + 32) + 1;
	votes->body_len = len - LOG_VOTES_HEADER_LEN;
	return STATUS_OK;
}

enum status
log_votes_write(struct log_disk *disk, const struct log_votes *votes, struct error *error)
{
	struct writer out = writer_of(votes->bytes + CHECKSUM_LEN, LOG_VOTES_HEADER_LEN - CHECKSUM_LEN);
	uint32_t len = LOG_VOTES_HEADER_LEN + votes->body_len;

	writer_le32(&out, VOTES_MAGIC);
	writer_le32(&out, VOTES_VERSION);
	writer_le64(&out, votes->log_id);
	writer_le64(&out, votes->disk_id);
	writer_le64(&out, votes->starts);
	store_le64(votes->bytes, checksum_of(votes->bytes, len));
	return log_small_file_replace(disk, LOG_VOTES_NAME, view_of(votes->bytes, len), error);
}
