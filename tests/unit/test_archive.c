/* Unit tests of the archive of a backup: what is written is read, and every change to its bytes is noticed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>
#include <xxhash.h>

#include "base/bytes.h"
#include "slipring/backup/archive.h"

static struct archive archive;
static struct error error;
static uint8_t pattern[ARCHIVE_VALUE_MAX + 1];
static char *bytes;
static size_t len;

static void
begin_writing(uint64_t date_ms)
{
	free(bytes);
	assert_int_equal(archive_begin(&archive, open_memstream(&bytes, &len), "file", date_ms, &error), STATUS_OK);
}

static void
end_writing(void)
{
	assert_int_equal(archive_end(&archive, 2000, &error), STATUS_OK);
	fclose(archive.file);
}

static enum status
add_item(uint32_t key_len, uint32_t value_len)
{
	return archive_add(&archive, &(struct archive_item){ ARCHIVE_WHOLE, view_of(pattern, key_len),
	    view_of(pattern, value_len), ~key_len, UINT64_MAX - value_len, (uint8_t)(key_len % DATABASE_COUNT) },
	    &error);
}

/* Two blocks of one item each, which have the same length, and a block with the end record. */
static void
write_small_archive(uint64_t date_ms)
{
	begin_writing(date_ms);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(add_item(3, 5), STATUS_OK);
		assert_int_equal(archive_write_block(&archive, &error), STATUS_OK);
	}
	end_writing();
}

static enum status
read_all(size_t count)
{
	FILE *file = fmemopen(bytes, count, "r");
	enum archive_read found = archive_open(&archive, file, "file", &error) == STATUS_OK ? ARCHIVE_ITEM :
	    ARCHIVE_FAILED;
	struct archive_item item;

	while (found == ARCHIVE_ITEM)
		found = archive_next(&archive, &item, &error);
	fclose(file);
	return found == ARCHIVE_END ? STATUS_OK : error.status;
}

/* The first two items make the largest block. */
static void
items_of_every_size_are_read_as_written(void **state)
{
	static const uint32_t lens[][2] = { { 1, ARCHIVE_RECORDS_WANT - ARCHIVE_RECORD_HEADER_LEN - 2 },
		{ ARCHIVE_KEY_MAX, ARCHIVE_VALUE_MAX }, { 0, 0 }, { 250, 100 } };
	struct archive_item item;
	FILE *file;

	(void)state;
	begin_writing(1000);
	for (size_t i = 0; i < 4; i++)
		assert_int_equal(add_item(lens[i][0], lens[i][1]), STATUS_OK);
	assert_int_equal(add_item(ARCHIVE_KEY_MAX + 1, 1), STATUS_INVALID);
	assert_int_equal(add_item(1, ARCHIVE_VALUE_MAX + 1), STATUS_INVALID);
	end_writing();
	file = fmemopen(bytes, len, "r");
	assert_int_equal(archive_open(&archive, file, "file", &error), STATUS_OK);
	for (size_t i = 0; i < 4; i++) {
		assert_int_equal(archive_next(&archive, &item, &error), ARCHIVE_ITEM);
		assert_true(view_equal(item.key, view_of(pattern, lens[i][0])));
		assert_true(view_equal(item.value, view_of(pattern, lens[i][1])));
		assert_true(item.flags == ~lens[i][0] && item.expires_at_ms == UINT64_MAX - lens[i][1]);
		assert_int_equal(item.database, lens[i][0] % DATABASE_COUNT);
	}
	assert_int_equal(archive_next(&archive, &item, &error), ARCHIVE_END);
	assert_true(archive.begun_ms == 1000 && archive.ended_ms == 2000 && archive.blocks == 2);
	assert_int_equal(archive.offset, len);
	fclose(file);
}

static void
an_archive_without_items_is_valid(void **state)
{
	(void)state;
	begin_writing(1000);
	end_writing();
	assert_int_equal(read_all(len), STATUS_OK);
}

static void
every_flipped_bit_and_truncation_is_noticed(void **state)
{
	(void)state;
	write_small_archive(1000);
	for (size_t bit = 0; bit < 8 * len; bit++) {
		((uint8_t *)bytes)[bit / 8] ^= (uint8_t)(1 << bit % 8);
		assert_int_equal(read_all(len), bit < 64 ? STATUS_UNAVAILABLE : STATUS_INVALID);
		((uint8_t *)bytes)[bit / 8] ^= (uint8_t)(1 << bit % 8);
	}
	for (size_t count = 8; count < len; count++) {
		assert_int_equal(read_all(count), STATUS_INVALID);
		assert_non_null(strstr(error.text, "truncated"));
	}
	assert_int_equal(read_all(len + 1), STATUS_INVALID); /* the stream has added a NUL */
	assert_int_equal(read_all(len), STATUS_OK);
}

static void
a_block_counts_only_in_its_place(void **state)
{
	uint8_t first[128];
	size_t block_len;

	(void)state;
	write_small_archive(1000);
	block_len = ARCHIVE_BLOCK_HEADER_LEN + load_le32(bytes + ARCHIVE_HEADER_LEN + 8);
	assert_true(block_len <= sizeof first);
	memcpy(first, bytes + ARCHIVE_HEADER_LEN, block_len);
	memcpy(bytes + ARCHIVE_HEADER_LEN + block_len, first, block_len);
	assert_int_equal(read_all(len), STATUS_INVALID);
	write_small_archive(1001);
	memcpy(bytes + ARCHIVE_HEADER_LEN, first, block_len);
	assert_int_equal(read_all(len), STATUS_INVALID);
}

static void
expect_later_release(const char *what)
{
	assert_int_equal(read_all(len), STATUS_UNAVAILABLE);
	assert_non_null(strstr(error.text, "later release"));
	assert_non_null(strstr(error.text, what));
}

static void
a_later_release_is_named(void **state)
{
	(void)state;
	for (size_t i = 0; i < 2; i++) {
		write_small_archive(1000);
		bytes[8 + 4 * i] = 2;
		store_le64(bytes + 24, XXH3_64bits(bytes, 24));
		expect_later_release(i == 0 ? "format 2" : "flags 2");
		begin_writing(1000);
		assert_int_equal(add_item(3, 5), STATUS_OK);
		archive.records[i] = 16;
		end_writing();
		expect_later_release(i == 0 ? "record 16" : "database 16");
	}
}

static void
the_end_record_must_count_the_items(void **state)
{
	(void)state;
	begin_writing(1000);
	archive.items++;
	end_writing();
	assert_int_equal(read_all(len), STATUS_INVALID);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(items_of_every_size_are_read_as_written),
		cmocka_unit_test(an_archive_without_items_is_valid),
		cmocka_unit_test(every_flipped_bit_and_truncation_is_noticed),
		cmocka_unit_test(a_block_counts_only_in_its_place),
		cmocka_unit_test(a_later_release_is_named),
		cmocka_unit_test(the_end_record_must_count_the_items),
	};

	for (size_t i = 0; i < sizeof pattern; i++)
		pattern[i] = (uint8_t)(i * i >> 7);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
