/*
 * Fuzzes the reader of archives. The input is read as a file, and is also put into blocks with valid checksums, so that
 * the fuzzer gets past these. No archive may crash the reader, and every item must be within the limits.
 */
#include <stdlib.h>

#include "base/bytes.h"
#include "base/check.h"
#include "slipring/backup/archive.h"

static struct archive archive;

static void
read_all(void *bytes, size_t len)
{
	FILE *file = fmemopen(bytes, len, "r");
	struct archive_item item;
	struct error error;

	CHECK(file);
	if (archive_open(&archive, file, "input", &error) == STATUS_OK)
		while (archive_next(&archive, &item, &error) == ARCHIVE_ITEM) {
			CHECK(item.key.len <= ARCHIVE_KEY_MAX);
			CHECK(item.value.len <= ARCHIVE_VALUE_MAX && item.key.data >= archive.records);
			CHECK(item.value.data + item.value.len <= archive.records + archive.records_len);
		}
	fclose(file);
}

/* The first byte of the input says where the first of two blocks ends. */
static void
read_as_records(const uint8_t *data, size_t size)
{
	struct reader in = reader_of(data + 1, size - 1);
	struct error error;
	char *bytes;
	size_t len;

	CHECK(archive_begin(&archive, open_memstream(&bytes, &len), "output", 1, &error) == STATUS_OK);
	for (size_t part = data[0]; reader_left(&in) > 0; part = reader_left(&in)) {
		part = part > 0 && part < reader_left(&in) ? part : reader_left(&in);
		memcpy(archive.records, reader_take(&in, part), part);
		archive.records_len = (uint32_t)part;
		CHECK(archive_write_block(&archive, &error) == STATUS_OK);
	}
	fclose(archive.file);
	read_all(bytes, len);
	free(bytes);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size == 0 || size > ARCHIVE_RECORDS_MAX)
		return 0;
	read_all((void *)(uintptr_t)data, size);
	read_as_records(data, size);
	return 0;
}
