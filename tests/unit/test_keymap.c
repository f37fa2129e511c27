/* The hash table of a shard: keys, positions, and the placeholder for a key without an item. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>

#include "base/prng.h"
#include "store/keymap.h"

static const uint8_t secret[16] = "sixteen bytes..";

static struct keymap *
new_map(uint64_t words)
{
	struct error error;
	struct keymap *map = keymap_create(keymap_buckets(words), secret, &error);

	assert_non_null(map);
	return map;
}

/* Storage for an item whose key contains a number, so that tests can use arrays of items. */
struct thing {
	_Alignas(16) uint8_t bytes[64];
};

static struct item *
make(struct thing *thing, uint64_t number)
{
	struct item *item = (struct item *)thing;

	item->key_code = (uint32_t)snprintf((char *)item->bytes, 30, "key:%lu", (unsigned long)number);
	return item;
}

static uint64_t
digest_of(const struct item *item)
{
	return keymap_digest(secret, item_key(item));
}

static void
keys_are_found_singly_and_in_batches_of_any_size(void **state)
{
	static struct thing things[1000];
	struct keymap *map = new_map(900);
	uint64_t digests[LOOKUP_BATCH_MAX];
	const uint64_t *wanted[LOOKUP_BATCH_MAX];
	struct item *items[LOOKUP_BATCH_MAX];
	uint64_t position;

	(void)state;
	for (uint64_t i = 0; i < 1000; i++) {
		make(&things[i], i);
		if (i < 900)
			assert_true(keymap_put(map, digest_of((struct item *)&things[i]), (struct item *)&things[i],
			    &position));
	}
	for (uint32_t n = 1; n <= LOOKUP_BATCH_MAX; n++) {
		for (uint32_t i = 0; i < n; i++) {
			digests[i] = digest_of((struct item *)&things[i % 3 == 2 ? 900 + i : 25 * n + i]);
			wanted[i] = &digests[i];
		}
		keymap_guess(map, wanted, n, items);
		for (uint32_t i = 0; i < n; i++) {
			struct item *item = (struct item *)&things[i % 3 == 2 ? 900 + i : 25 * n + i];
			struct item *expected = i % 3 == 2 ? NULL : item;

			assert_ptr_equal(keymap_find(map, digests[i], item_key(item), &position), expected);
			if (expected) /* 16-bit tags can collide, but not among these few keys */
				assert_ptr_equal(items[i], expected);
		}
	}
	keymap_destroy(map);
}

static void
keys_with_one_digest_stay_apart(void **state)
{
	enum { SAME = 12 }; /* more than a bucket has room for */
	static struct thing things[SAME + 1];
	struct keymap *map = new_map(14);
	uint64_t positions[SAME], position;

	(void)state;
	for (uint64_t i = 0; i <= SAME; i++)
		make(&things[i], i);
	for (int i = 0; i < SAME; i++)
		assert_true(keymap_put(map, 0x12345678, (struct item *)&things[i], &positions[i]));
	for (int i = 0; i < SAME; i++) {
		struct item *item = (struct item *)&things[i];

		assert_ptr_equal(keymap_find(map, 0x12345678, item_key(item), &position), item);
		assert_int_equal(position, positions[i]);
		keymap_remove(map, position, 0x12345678);
		assert_null(keymap_find(map, 0x12345678, item_key(item), &position));
	}
	assert_null(keymap_find(map, 0x12345678, item_key((struct item *)&things[SAME]), &position));
	keymap_destroy(map);
}

static void
a_full_table_refuses_keys_until_one_is_removed(void **state)
{
	enum { ROOM = 5 * KEYMAP_WAYS };
	static struct thing things[ROOM + 1];
	struct keymap *map = new_map(ROOM - 1);
	uint64_t positions[ROOM], position;

	(void)state;
	for (int i = 0; i <= ROOM; i++)
		make(&things[i], (uint64_t)i);
	for (int i = 0; i < ROOM; i++)
		assert_true(keymap_put(map, digest_of((struct item *)&things[i]), (struct item *)&things[i],
		    &positions[i]));
	assert_false(keymap_put(map, digest_of((struct item *)&things[ROOM]), (struct item *)&things[ROOM], &position));
	assert_null(keymap_find(map, digest_of((struct item *)&things[ROOM]), item_key((struct item *)&things[ROOM]),
	    &position));
	keymap_remove(map, positions[3], digest_of((struct item *)&things[3]));
	assert_null(keymap_at(map, positions[3]));
	assert_true(keymap_put(map, digest_of((struct item *)&things[ROOM]), (struct item *)&things[ROOM], &position));
	assert_int_equal(position, positions[3]);
	keymap_destroy(map);
}

/* With staged writes a key gets its position before readers may find an item there. */
static void
a_placeholder_keeps_its_position_and_is_not_found(void **state)
{
	static struct thing thing;
	struct item *item = make(&thing, 7), *found;
	uint64_t digest = digest_of(item);
	const uint64_t *wanted = &digest;
	struct keymap *map = new_map(2);
	uint64_t position;
	uint64_t at;

	(void)state;
	assert_true(keymap_put(map, digest, &keymap_nothing, &position));
	assert_null(keymap_find(map, digest, item_key(item), &at));
	keymap_guess(map, &wanted, 1, &found);
	assert_ptr_equal(found, &keymap_nothing); /* its key matches no real key */
	assert_ptr_equal(keymap_at(map, position), &keymap_nothing);
	keymap_replace(map, position, digest, item);
	assert_ptr_equal(keymap_find(map, digest, item_key(item), &at), item);
	assert_int_equal(at, position);
	keymap_replace(map, position, digest, &keymap_nothing);
	keymap_remove(map, position, digest);
	assert_null(keymap_at(map, position));
	keymap_destroy(map);
}

/* Random puts, replaces and removes, compared with a plain array. */
static void
a_keymap_does_what_a_plain_array_does(void **state)
{
	enum { KEYS = 3000 };
	static struct thing things[KEYS][2]; /* the second one replaces the first, and the other way round */
	static struct {
		struct item *item;
		uint64_t position;
	} plain[KEYS];
	struct keymap *map = new_map(2100);
	struct prng prng = { 20 };
	uint32_t live = 0;
	uint64_t position;

	(void)state;
	memset(plain, 0, sizeof plain);
	for (uint32_t i = 0; i < KEYS; i++)
		make(&things[i][0], i), make(&things[i][1], i);
	for (uint64_t step = 1; step <= 400000; step++) {
		uint64_t key = prng_below(&prng, KEYS);
		struct item *first = (struct item *)&things[key][0],
		    *other = (struct item *)&things[key][plain[key].item == first];
		uint64_t digest = digest_of(first);

		assert_ptr_equal(keymap_find(map, digest, item_key(first), &position), plain[key].item);
		if (plain[key].item && prng_below(&prng, 2)) {
			assert_int_equal(position, plain[key].position);
			keymap_remove(map, position, digest);
			assert_null(keymap_at(map, plain[key].position));
			plain[key].item = NULL;
			live--;
		} else if (plain[key].item) {
			keymap_replace(map, position, digest, other);
			plain[key].item = other;
			assert_ptr_equal(keymap_at(map, plain[key].position), other);
			assert_true(keymap_digest_of(map, other) == digest);
		} else if (live < 2050) { /* 95 % */
			assert_true(keymap_put(map, digest, first, &plain[key].position));
			plain[key].item = first;
			live++;
		}
	}
	keymap_destroy(map);
}

enum { SHARED_DIGEST = 0x12345678, OWNER_STEPS = 4000 };

static struct keymap *raced;
static struct thing rival;
static volatile sig_atomic_t owner_steps;

/* The owner adds and removes a key in turn. It takes the first word of the bucket each time. */
static void
step_owner(int number)
{
	static uint64_t position;

	(void)number;
	if (owner_steps % 2 == 1)
		keymap_remove(raced, position, SHARED_DIGEST);
	else if (!keymap_put(raced, SHARED_DIGEST, (struct item *)&rival, &position))
		abort();
	owner_steps++;
}

/* The owner runs in a timer's signal handler, so it gets between any two of the reader's loads even on one CPU. */
static void
a_key_is_found_while_another_with_its_tag_is_removed(void **state)
{
	static struct thing stable;
	const struct itimerval often = { { 0, 50 }, { 0, 50 } }, never = { 0 };
	const uint64_t digest = SHARED_DIGEST, *wanted = &digest;
	struct item *item = make(&stable, 1), *found;
	uint64_t position;
	uint32_t misses = 0;

	(void)state;
	raced = new_map(100);
	make(&rival, 2);
	step_owner(0);
	assert_true(keymap_put(raced, digest, item, &position));
	assert_int_equal(sigaction(SIGALRM, &(struct sigaction){ .sa_handler = step_owner }, NULL), 0);
	assert_int_equal(setitimer(ITIMER_REAL, &often, NULL), 0);
	for (uint32_t i = 0; owner_steps < OWNER_STEPS && i < 100000000; i++) {
		keymap_guess(raced, &wanted, 1, &found);
		if (found && found != item)
			found = keymap_find(raced, digest, item_key(item), &position);
		misses += found != item;
	}
	setitimer(ITIMER_REAL, &never, NULL);
	signal(SIGALRM, SIG_IGN);
	keymap_destroy(raced);
	assert_true(owner_steps > 100);
	assert_int_equal(misses, 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(keys_are_found_singly_and_in_batches_of_any_size),
		cmocka_unit_test(keys_with_one_digest_stay_apart),
		cmocka_unit_test(a_full_table_refuses_keys_until_one_is_removed),
		cmocka_unit_test(a_placeholder_keeps_its_position_and_is_not_found),
		cmocka_unit_test(a_keymap_does_what_a_plain_array_does),
		cmocka_unit_test(a_key_is_found_while_another_with_its_tag_is_removed),
	};

	return cmocka_run_group_tests_name("keymap", tests, NULL, NULL);
}
