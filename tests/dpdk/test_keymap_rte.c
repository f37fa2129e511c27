/* rte_hash as a shard's table: what the owner's batches remember never changes what a search finds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <sched.h>
#include <stdio.h>

#include "base/prng.h"
#include "base/table_size.h"
#include "store/keymap_rte.h"
#include "store/reclaim.h"
#include "tests/dpdk/eal.h"

enum { KEYS = 48, STEPS = 40000 };

static const uint8_t secret[16] = "sixteen bytes..";

struct key {
	_Alignas(16) uint8_t memory[2][64]; /* of two items, which replace each other */
	uint64_t digest;
	const struct item *stored; /* NULL: the key is not in the table */
	uint64_t position;
};

/* How the digests of the keys are related. */
enum kinship { UNRELATED, SAME_HINT, SAME_IN_PAIRS };

static struct item *
item_of(struct key *key, uint32_t which)
{
	return (struct item *)(void *)key->memory[which];
}

static void
make_keys(struct key keys[KEYS], enum kinship kinship)
{
	for (uint32_t i = 0; i < KEYS; i++) {
		keys[i] = (struct key){ 0 };
		for (uint32_t which = 0; which < 2; which++) {
			struct item *item = item_of(&keys[i], which);

			item->key_code = (uint32_t)snprintf((char *)keys[i].memory[which] + ITEM_HEADER_LEN, 30,
			    "key:%u", i);
		}
		keys[i].digest = keymap_digest(secret, item_key(item_of(&keys[i], 0)));
		if (kinship == SAME_HINT)
			keys[i].digest = (keys[i].digest & 0xffffff00) | 1;
		else if (kinship == SAME_IN_PAIRS)
			keys[i].digest = keys[i - i % 2].digest;
	}
}

static void
check_key(const struct keymap *map, struct key *key)
{
	uint64_t position = UINT32_MAX;

	assert_ptr_equal(keymap_find(map, key->digest, item_key(item_of(key, 0)), &position), key->stored);
	if (!key->stored)
		return;
	assert_int_equal(position, key->position);
	assert_ptr_equal(keymap_at(map, position), key->stored);
}

static void
guess_some(struct keymap *map, struct key keys[KEYS], struct prng *prng)
{
	const uint32_t n = 1 + (uint32_t)prng_below(prng, LOOKUP_BATCH_MAX);
	const uint64_t *digests[LOOKUP_BATCH_MAX];
	const struct key *asked[LOOKUP_BATCH_MAX];
	struct item *guesses[LOOKUP_BATCH_MAX];

	for (uint32_t i = 0; i < n; i++) {
		asked[i] = &keys[prng_below(prng, KEYS)];
		digests[i] = &asked[i]->digest;
	}
	keymap_guess(map, digests, n, guesses);
	for (uint32_t i = 0; i < n; i++)
		assert_true(guesses[i] || !asked[i]->stored); /* a guess may be wrong, but no miss is */
}

static void
change(struct keymap *map, struct key *key, struct prng *prng)
{
	const struct item *next = item_of(key, key->stored == item_of(key, 0));

	if (!key->stored) {
		assert_true(keymap_put(map, key->digest, next, &key->position));
	} else if (prng_below(prng, 2) == 0) {
		keymap_replace(map, key->position, key->digest, next);
	} else {
		keymap_remove(map, key->position, key->digest);
		next = NULL;
	}
	key->stored = next;
}

/* The table is so small that the slots of removed keys are used again. */
static void
searches_agree_with_a_model(void **state)
{
	static struct key keys[KEYS];
	struct prng prng = { 7 };
	struct error error;

	(void)state;
	for (enum kinship kinship = UNRELATED; kinship <= SAME_IN_PAIRS; kinship++) {
		struct keymap *map = keymap_create_other(&keymap_rte_hash, 2 * TABLE_SPARE_MIN, secret, &error);

		assert_non_null(map);
		make_keys(keys, kinship);
		for (uint32_t step = 0; step < STEPS; step++) {
			struct key *key = &keys[prng_below(&prng, KEYS)];

			if (step % 8 == 0)
				guess_some(map, keys, &prng);
			change(map, key, &prng);
			check_key(map, key);
			check_key(map, &keys[prng_below(&prng, KEYS)]);
			for (; keymap_room(map) == 0; sched_yield()) {
				reclaim_quiescent();
				keymap_tick(map, KEYS);
			}
		}
		keymap_destroy(map);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(searches_agree_with_a_model) };
	struct error error;
	int failed;

	eal_start();
	CHECK(reclaim_start(&error) == STATUS_OK);
	reclaim_register();
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	reclaim_unregister();
	reclaim_stop();
	return failed;
}
