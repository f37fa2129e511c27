/* store_rig.h - creates stores for tests, and writes and reads their keys. */
#ifndef TESTS_CONFORMANCE_STORE_RIG_H
#define TESTS_CONFORMANCE_STORE_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <stdio.h>
#include <time.h>

#include "base/prng.h"
#include "store/reclaim.h"
#include "store/shard.h"

[[maybe_unused]] static const struct store_config small_config = {
	.shard_count = 2,
	.memory_bytes = 8 << 20,
	.items_max = 4000,
	.node = 5,
	.secret = "sixteen bytes..",
};

[[maybe_unused]] static const struct store_config one_shard = { .shard_count = 1, .memory_bytes = 16 << 20,
	.items_max = 13000 };

/* The table of all stores that are made from now on; NULL: the compact one. */
static const struct keymap_ops *tested_table;

static struct store *
new_store(struct store_config config)
{
	struct error error = { 0 };
	struct store *store;

	config.table = tested_table;
	store = store_create(&config, &error);
	if (!store)
		fail_msg("%s", error.text);
	return store;
}

static struct now
at_ms(uint64_t ms)
{
	return (struct now){ ms * NS_PER_MS, 1700000000000 + ms, 0 };
}

/* Tests put every key into shard 0 or 1 by its last byte. */
static uint32_t
shard_of(const struct store *store, struct view key)
{
	return key.data[key.len - 1] % store_shard_count(store);
}

static enum store_result
set(struct store *store, struct now now, const char *key, struct view value, uint64_t expiry_ms)
{
	struct view k = view_text(key);
	struct shard *shard = store_shard(store, shard_of(store, k));
	struct item *item;
	enum store_result result = shard_take(shard, &now, k, value.len, &item);

	if (result != STORE_OK)
		return result;
	memcpy(item_value_room(item), value.data, value.len);
	item_set_expiry_ms(item, expiry_ms);
	return shard_publish(shard, &now, item, store_digest(store, k));
}

static const struct item *
get(const struct store *store, struct now now, const char *key)
{
	struct lookup lookup = { .key = view_text(key) };
	const struct item *item;
	uint64_t expired;

	lookup.digest = store_digest(store, lookup.key);
	lookup.shard = shard_of(store, lookup.key);
	store_find(store, &now, &lookup, 1, &item, &expired);
	return item;
}

static bool
holds(const struct item *item, const char *value)
{
	return item && view_equal(item_value(item), view_text(value));
}

/* Lets the grace period pass and frees what it let go. */
static void
settle(struct store *store, struct now now)
{
	const struct timespec pause = { 0, 1000000 };
	struct shard_stats stats;

	for (uint32_t i = 0; i < store_shard_count(store); i++) {
		for (int wait = 0; wait < 2000; wait++) {
			reclaim_quiescent();
			shard_tick(store_shard(store, i), &now, 1000);
			shard_stats(store_shard(store, i), &stats);
			if (stats.retired == 0)
				break;
			nanosleep(&pause, NULL);
		}
		assert_int_equal(stats.retired, 0);
	}
}

#endif
