#include "log/sizes.h"

#include <xxhash.h>

#include "log/manifest.h"

enum {
	SIZES_MAGIC = 0x5a495353 /* "SSIZ" */, SIZES_VERSION = 1,
	CHECKSUM_LEN = 8, HEADER_LEN = 32, ENTRY_LEN = 32, FILE_LEN_MAX = HEADER_LEN + WORKER_MAX * ENTRY_LEN,
};

static void
compose_header(const struct log_manifest *manifest, const struct store *store, struct writer *out)
{
	writer_le32(out, SIZES_MAGIC);
	writer_le16(out, SIZES_VERSION);
	writer_le16(out, (uint16_t)store_writer_count(store));
	writer_le64(out, manifest->disk_id);
	writer_le64(out, manifest->first.segment);
}

void
log_sizes_write(struct log_disk *disk, const struct log_manifest *manifest, struct store *store)
{
	uint8_t bytes[FILE_LEN_MAX];
	struct writer out = writer_of(bytes + CHECKSUM_LEN, sizeof bytes - CHECKSUM_LEN);
	struct log_file file;
	struct error ignored;

	compose_header(manifest, store, &out);
	for (uint32_t w = 0; w < store_writer_count(store); w++) {
		const struct shard_size size = shard_size_of(store_shard(store, w));

		writer_le64(&out, size.budget_bytes);
		writer_le64(&out, size.buckets);
		writer_le64(&out, size.items);
		writer_le64(&out, size.item_bytes);
	}
	store_le64(bytes, XXH3_64bits(bytes + CHECKSUM_LEN, (size_t)(out.at - bytes) - CHECKSUM_LEN));
	if (disk->open(disk, LOG_SIZES_NAME, LOG_OPEN_EMPTY, &file, &ignored) == STATUS_OK)
		(void)!disk->write(disk, &file, 0, view_of(bytes, (uint32_t)(out.at - bytes)), &ignored);
	disk->close(disk, &file);
}

void
log_sizes_read(struct log_disk *disk, const struct log_manifest *manifest, const struct store *store,
    struct shard_size sizes[WORKER_MAX])
{
	uint8_t bytes[FILE_LEN_MAX], header[HEADER_LEN - CHECKSUM_LEN];
	struct writer expected = writer_of(header, sizeof header);
	struct reader in = reader_of(bytes + HEADER_LEN, sizeof bytes - HEADER_LEN);
	uint32_t len = sizeof bytes;
	struct error ignored;

	memset(sizes, 0, WORKER_MAX * sizeof *sizes);
	compose_header(manifest, store, &expected);
	if (log_small_file_read(disk, LOG_SIZES_NAME, bytes, &len, &ignored) != STATUS_OK ||
	    len != HEADER_LEN + store_writer_count(store) * ENTRY_LEN ||
	    load_le64(bytes) != XXH3_64bits(bytes + CHECKSUM_LEN, len - CHECKSUM_LEN) ||
	    memcmp(bytes + CHECKSUM_LEN, header, sizeof header) != 0)
		return;
	for (uint32_t w = 0; w < store_writer_count(store); w++) {
		sizes[w].budget_bytes = reader_le64(&in);
		sizes[w].buckets = reader_le64(&in);
		sizes[w].items = reader_le64(&in);
		sizes[w].item_bytes = reader_le64(&in);
	}
}
