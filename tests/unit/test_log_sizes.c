/* Unit tests of the file `sizes`, and of how a load sizes its tables by it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "log/sizes.h"
#include "tests/support/sim_disk.h"

enum { KEYS = 300000, MIB = 1 << 20 };

static struct sim_disk disk;
static const struct now now = { .wall_ms = 1700000000000 };
static const struct log_manifest manifest = { .disk_id = 7, .first.segment = 3 };

static struct store *
create_loading(uint32_t shards, uint64_t mib)
{
	struct error error;
	struct store *store = store_create(&(struct store_config){ .shard_count = shards, .memory_bytes = mib * MIB,
	    .expected_item_size = 64, .grows = true, .secret = "sizes" }, &error);

	assert_non_null(store);
	for (uint32_t w = 0; w < shards; w++)
		shard_load_begin(store_shard(store, w));
	return store;
}

static uint64_t
buckets_of(struct store *store)
{
	return shard_size_of(store_shard(store, 0)).buckets;
}

static void
load_keys(struct store *store)
{
	for (uint64_t i = 1; i <= KEYS; i++) {
		const struct view key = view_of(&i, sizeof i);

		assert_true(shard_apply(store_shard(store, 0), &now, &(struct store_copy){ .key = key, .value = key,
		    .version = i, .slot = slot_of_key(key), .digest = store_digest(store, key) }));
	}
}

/* Returns the buckets of the store whose sizes it has written. */
static uint64_t
write_sizes(void)
{
	struct store *store = create_loading(1, 64);
	uint64_t buckets;

	disk_reset(&disk, 1);
	load_keys(store);
	log_sizes_write(&disk.ops, &manifest, store);
	buckets = buckets_of(store);
	store_destroy(store);
	return buckets;
}

static bool
is_sized(struct store *store, const struct log_manifest *of_log)
{
	const uint64_t before = buckets_of(store);
	struct shard_size sizes[WORKER_MAX];

	log_sizes_read(&disk.ops, of_log, store, sizes);
	shard_load_size(store_shard(store, 0), &now, &sizes[0]);
	return buckets_of(store) != before;
}

static void
a_table_gets_its_size_once_and_no_more_than_it_had(void **state)
{
	const uint64_t former = write_sizes();

	(void)state;
	for (uint64_t mib = 64; mib <= 128; mib *= 2) {
		struct store *store = create_loading(1, mib);
		uint64_t buckets;

		assert_true(is_sized(store, &manifest));
		buckets = buckets_of(store);
		load_keys(store);
		assert_int_equal(buckets_of(store), buckets);
		assert_true(buckets <= former);
		store_destroy(store);
	}
}

static void
expect_ignored(uint32_t shards, uint64_t mib, const struct log_manifest *of_log)
{
	struct store *store = create_loading(shards, mib);

	assert_false(is_sized(store, of_log));
	store_destroy(store);
}

static void
the_sizes_of_another_log_or_store_are_ignored(void **state)
{
	struct disk_file *file;

	(void)state;
	write_sizes();
	expect_ignored(1, 48, &manifest);
	expect_ignored(2, 128, &manifest);
	expect_ignored(1, 64, &(struct log_manifest){ .disk_id = 8, .first.segment = 3 });
	expect_ignored(1, 64, &(struct log_manifest){ .disk_id = 7, .first.segment = 4 });
	file = &disk.files[disk_name_of(&disk, LOG_SIZES_NAME)->file];
	file->cached[file->size - 1] ^= 1;
	expect_ignored(1, 64, &manifest);
	disk_reset(&disk, 0);
	expect_ignored(1, 64, &manifest);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_table_gets_its_size_once_and_no_more_than_it_had),
		cmocka_unit_test(the_sizes_of_another_log_or_store_are_ignored),
	};

	return cmocka_run_group_tests_name("sizes of a log's tables", tests, NULL, NULL);
}
