/*
 * Fuzzes the readers of a data directory. The input is a script that builds one: raw bytes, or blocks and manifests
 * with valid checksums, so that the fuzzer gets past these. No directory may crash a reader or make it loop, and after
 * a repair the log must be readable to its end.
 */
#include "log/manifest.h"
#include "log/repair.h"
#include "log/startup.h"
#include "tests/support/sim_disk.h"

static struct sim_disk disk;

enum { DISK_ID = 7, BODY_MAX = 255, STEPS_MAX = 64 };

static void
append(uint64_t segment, bool starts_page, struct view bytes)
{
	char name[LOG_NAME_SIZE];
	struct log_file file;
	struct error error;

	log_segment_name(segment, name);
	if (disk_open(&disk.ops, name, LOG_OPEN_WRITE, &file, &error) != STATUS_OK)
		CHECK(disk_open(&disk.ops, name, LOG_OPEN_EMPTY, &file, &error) == STATUS_OK);
	file.size = starts_page ? log_page_up(file.size) : file.size;
	CHECK(disk_write(&disk.ops, &file, file.size, bytes, &error) == STATUS_OK);
}

static void
build_directory(struct reader *in, bool of_cluster)
{
	struct log_manifest manifest = { .disk_id = DISK_ID, .of_cluster = of_cluster };
	struct error error;

	manifest.first.segment = reader_u8(in) % 8;
	manifest.first.offset = reader_u8(in);
	manifest.first.number = manifest.first.segment + reader_u8(in) % 4;
	manifest.last_segment = reader_u8(in) % 16;
	manifest.synced = reader_u8(in) % 32;
	CHECK(log_manifest_write(&disk.ops, &manifest, &error) == STATUS_OK);
	for (uint32_t steps = 0; steps < STEPS_MAX && reader_left(in) > 0 && !in->failed; steps++) {
		uint8_t bytes[LOG_HEADER_LEN + BODY_MAX], how = reader_u8(in);
		struct log_block block = { .number = reader_u8(in) % 32, .more = how & 1 };
		struct view body;

		block.synced = reader_u8(in) % 32;
		body = reader_view(in, reader_u8(in));
		if (body.len > 0)
			memcpy(bytes + LOG_HEADER_LEN, body.data, body.len);
		block.body = view_of(bytes + LOG_HEADER_LEN, body.len);
		log_block_seal(bytes, &block, DISK_ID);
		append(1 + (how >> 4), (how & 6) == 6,
		    how & 8 ? block.body : view_of(bytes, LOG_HEADER_LEN + body.len));
	}
}

static enum log_read
read_all(struct log_slots *slots)
{
	struct log_startup startup;
	struct log_block block;
	struct error error;
	enum log_read found = LOG_READ_BLOCK;

	if (log_startup_open(&startup, &disk.ops, 1, DISK_ID, slots, 0, &error) != STATUS_OK)
		found = startup.damaged ? LOG_READ_BAD : LOG_READ_FAILED;
	while (found == LOG_READ_BLOCK)
		found = log_startup_next(&startup, &block, &error);
	log_reader_close(&startup.reader);
	return found;
}

static bool
repair(enum log_keep keep)
{
	struct log_reader reader;
	struct log_repair plan;
	struct error error;
	bool repaired = log_reader_open(&reader, &disk.ops, &error) == STATUS_OK &&
	    log_repair_plan(&reader, keep, &plan, &error) == STATUS_OK && plan.damaged &&
	    log_repair_apply(&disk.ops, &plan, &error) == STATUS_OK;

	log_reader_close(&reader);
	return repaired;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct reader in = reader_of(data, size);
	struct log_manifest manifest;
	struct log_block block;

	log_manifest_parse(view_of(data, (uint32_t)size), &manifest);
	log_block_parse(view_of(data, (uint32_t)size), DISK_ID, &block);
	disk_reset(&disk, 1);
	build_directory(&in, size % 4 == 3);
	if (size % 4 == 3) { /* a node of a cluster goes on after any damage */
		static struct log_slots slots;

		CHECK(read_all(&slots) != LOG_READ_BAD);
	} else if (read_all(NULL) == LOG_READ_BAD && repair(size % 2 ? LOG_KEEP_LATER : LOG_KEEP_EARLIER)) {
		CHECK(read_all(NULL) == LOG_READ_END);
	}
	return 0;
}
