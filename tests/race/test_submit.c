/*
 * Submitting staged writes to the control core, under the thread sanitizer. A shard's owner writes, evicts and commits.
 * The core reads each write in place until it allows the commit.
 */
#include <setjmp.h>
#include <stdatomic.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <pthread.h>
#include <stdio.h>

#include "base/change_kind.h"
#include "base/check.h"
#include "base/prng.h"
#include "store/reclaim.h"
#include "store/store.h"

enum { WRITES = 200000, KEYS = 500, STAGED_MAX = 256, LAG_MAX = 100 };

static struct store *store;
static _Atomic uint64_t commit;
static atomic_bool stop;

static struct now
now_at(uint64_t step)
{
	return (struct now){ step * NS_PER_MS / 8, 1700000000000 + step / 8, 0 };
}

static void
set(struct shard *shard, const struct now *now, struct view key, struct prng *prng)
{
	uint32_t len = 8 + (uint32_t)prng_below(prng, 2000);
	struct item *item;

	if (shard_take(shard, now, key, len, &item) != STORE_OK)
		return;
	memset(item_value_room(item), key.data[key.len - 1], len);
	if (prng_below(prng, 4) == 0)
		item_set_expiry_ms(item, now->wall_ms + 1 + prng_below(prng, 50));
	if (shard_publish(shard, now, item, store_digest(store, key)) != STORE_OK)
		return; /* too much memory waits for readers */
}

static void
write_one(struct shard *shard, const struct now *now, struct prng *prng)
{
	char name[16];
	struct view key = view_of((const uint8_t *)name,
	    (uint32_t)snprintf(name, sizeof name, "%u", (unsigned)prng_below(prng, KEYS)));
	uint64_t digest = store_digest(store, key);
	struct store_copy copy = { .key = key, .value = key, .digest = digest, .slot = slot_of_key(key), .version = 1 };
	struct item *item = shard_find(shard, now, key, digest);

	switch (prng_below(prng, 8)) {
	case 0:
		if (item)
			shard_remove(shard, item, digest);
		else
			shard_remove_absent(shard, key, digest);
		break;
	case 1:
		CHECK(shard_restage(shard, now, key, digest) || !item);
		break;
	case 2: /* another node leads now; writes staged here must stay readable */
		shard_apply(shard, now, &copy);
		break;
	default:
		set(shard, now, key, prng);
	}
}

static void *
run_owner(void *argument)
{
	struct shard *shard = store_shard(store, 0);
	struct prng prng = { 5 };

	(void)argument;
	role_worker_begin();
	reclaim_register();
	shard_stage(shard, true);
	for (uint64_t step = 0; shard_written(shard) < WRITES; step++) {
		struct now now = now_at(step);

		if (shard_can_write(shard))
			write_one(shard, &now, &prng);
		if (step % 16 != 0 && shard_can_write(shard))
			continue;
		shard_submit(shard);
		shard_commit(shard, atomic_load_explicit(&commit, memory_order_acquire));
		shard_tick(shard, &now, 32);
		reclaim_quiescent();
	}
	shard_submit(shard);
	while (store_committed(store, 0) < shard_written(shard))
		shard_commit(shard, atomic_load_explicit(&commit, memory_order_acquire));
	atomic_store(&stop, true);
	reclaim_unregister();
	return NULL;
}

/* All fields of a change must belong to the same key. */
static void
check_change(const struct store_change *change)
{
	struct view key = item_key(change->item), value = item_value(change->item);

	CHECK(change->slot == slot_of_key(key));
	if (change->kind == CHANGE_DELETE)
		return;
	CHECK(change->kind == CHANGE_SET && change->item->version == change->version && value.len > 0);
	CHECK(view_equal(value, key) ||
	    (value.data[0] == key.data[key.len - 1] && value.data[value.len - 1] == value.data[0]));
}

static void
the_core_reads_writes_that_are_not_committed(void **state)
{
	struct store_config config = { .shard_count = 1, .memory_bytes = 4 << 20, .items_max = 300,
		.staged_max = STAGED_MAX };
	struct prng prng = { 9 };
	struct error error;
	uint64_t seen = 0;
	pthread_t owner;

	(void)state;
	store = store_create(&config, &error);
	assert_non_null(store);
	assert_int_equal(pthread_create(&owner, NULL, run_owner, NULL), 0);
	while (!atomic_load(&stop)) {
		uint64_t submitted = store_submitted(store, 0);
		uint64_t upto = submitted > LAG_MAX && submitted < WRITES ?
		    submitted - prng_below(&prng, LAG_MAX) : submitted;

		for (uint64_t number = atomic_load(&commit) + 1; number <= submitted; number++) {
			struct store_change change;

			store_change(store, 0, number, &change);
			check_change(&change);
			seen++;
		}
		if (upto > atomic_load(&commit))
			atomic_store_explicit(&commit, upto, memory_order_release);
	}
	pthread_join(owner, NULL);
	assert_true(seen >= WRITES);
	store_destroy(store);
}

int
main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(the_core_reads_writes_that_are_not_committed) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
