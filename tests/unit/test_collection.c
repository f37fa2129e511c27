/* The five operations of sets and sorted sets against a model, and what faults leave (collection/collection.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/prng.h"
#include "collection/collection.h"
#include "tests/support/seed.h"

enum { MEMBERS = 300, NAME_SIZE = 8, REGION_LEN = 1 << 20, WORK = 1 << 24 };

static char names[MEMBERS][NAME_SIZE];
static struct {
	bool is_present;
	double score;
} model[MEMBERS];

static uint64_t region[REGION_LEN / 8];
static struct allowance allowance;
static struct workspace space;
static uint8_t *stored; /* exactly as long as the value, for the sanitizer */
static uint32_t stored_len;

static struct collection
open_stored(enum value_type type)
{
	static struct page_source no_pages = { .page_size = PAGE_SIZE_DEFAULT, .stays_flat = true };

	allowance.left = WORK;
	space = (struct workspace){ .region = writer_of(region, sizeof region), .allowance = &allowance,
		.source = &no_pages };
	return collection_open(&space, type, view_of(stored, stored_len));
}

static void
store(struct collection *collection)
{
	uint8_t *copy;

	collection_apply(collection);
	assert_int_equal(space.fault, FAULT_NONE);
	stored_len = collection->value.len;
	copy = stored_len > 0 ? memcpy(malloc(stored_len), collection->value.data, stored_len) : NULL;
	free(stored);
	stored = copy;
}

static int
clear(void **state)
{
	(void)state;
	free(stored);
	stored = NULL;
	stored_len = 0;
	memset(model, 0, sizeof model);
	for (uint32_t i = 1; i < MEMBERS; i++) /* the first is empty */
		(void)snprintf(names[i], NAME_SIZE, "%u", i);
	return 0;
}

static void
change_at_random(struct collection *collection, struct prng *prng, uint32_t removals_in_8)
{
	const uint32_t i = (uint32_t)prng_below(prng, MEMBERS);
	const struct view member = view_text(names[i]);
	double score = 0;

	assert_int_equal(collection_find(collection, member, &score), model[i].is_present);
	assert_true(!model[i].is_present || score == model[i].score);
	if (prng_below(prng, 8) < removals_in_8) {
		assert_int_equal(collection_remove(collection, member), model[i].is_present);
		model[i].is_present = false;
		return;
	}
	score = (double)prng_below(prng, 40) / 4 - 5;
	assert_int_equal(collection_put(collection, member, score), !model[i].is_present);
	model[i].is_present = true;
	model[i].score = collection->packed.has_scores ? score : 1;
}

/* Numbers ascend in a set. */
static uint32_t
model_rank(uint32_t of, enum value_type type)
{
	uint32_t rank = 0;

	for (uint32_t i = 0; i < MEMBERS; i++)
		rank += model[i].is_present && (type == TYPE_SET ? i < of : model[i].score < model[of].score ||
		    (model[i].score == model[of].score && strcmp(names[i], names[of]) < 0));
	return rank;
}

static void
compare_with_model(enum value_type type)
{
	struct collection collection = open_stored(type);
	uint32_t count = 0;

	for (uint32_t i = 0; i < MEMBERS; i++) {
		struct bound bound = { .by = BOUND_ELEMENT, .at = { view_text(names[i]), .score = model[i].score } };
		struct collection_iterator one;
		struct element element;
		uint32_t rank;

		assert_int_equal(collection_find(&collection, bound.at.member, NULL), model[i].is_present);
		if (!model[i].is_present)
			continue;
		count++;
		rank = model_rank(i, type);
		assert_int_equal(collection_rank(&collection, &bound), rank);
		one = collection_iterate(&collection, (struct ranks){ 0, rank + 1 }, true);
		assert_true(collection_next(&one, &element));
		assert_true(view_equal(element.member, bound.at.member) && element.score == model[i].score);
	}
	assert_int_equal(collection.count, count);
	assert_int_equal(stored_len == 0, count == 0);
}

static void
random_changes_agree_with_a_model(void **state)
{
	struct prng prng = { test_seed(1) };

	for (enum value_type type = TYPE_SET; type <= TYPE_SORTED_SET; type++) {
		clear(state);
		for (uint32_t round = 0; round < 200; round++) {
			struct collection collection = open_stored(type);
			uint32_t removals_in_8 = (uint32_t)prng_below(&prng, 9), size;

			for (uint64_t left = 1ull << prng_below(&prng, 12); left > 0; left--)
				change_at_random(&collection, &prng, removals_in_8);
			size = (uint32_t)collection.flat_len;
			store(&collection);
			assert_int_equal(open_stored(type).flat_len, size);
			compare_with_model(type);
		}
	}
}

static void
store_numbers(uint32_t count)
{
	struct collection collection = open_stored(TYPE_SORTED_SET);

	for (uint32_t i = 1; i <= count; i++)
		collection_put(&collection, view_text(names[i]), count - i);
	store(&collection);
}

static void
the_format_is_as_documented(void **state)
{
	static const char expected[] = "\xf5PCK" "\2\0\0\0" "\1\0\0\0" "\2\0\0\0" "\0\0\0\0\0\0\0\0" "\0\0\0\0\0\0\xf0?"
	    "\1\0" "\0\0" "21";

	(void)state;
	store_numbers(2);
	assert_int_equal(stored_len, sizeof expected - 1);
	assert_memory_equal(stored, expected, stored_len);
	assert_int_equal(type_of(type_flags(TYPE_SORTED_SET), view_of(stored, stored_len)), TYPE_SORTED_SET);
	assert_int_equal(type_of(type_flags(TYPE_SET), view_of(stored, stored_len)), TYPE_STRING);
	for (uint32_t len = 0; len < stored_len; len++)
		assert_int_equal(type_of(type_flags(TYPE_SORTED_SET), view_of(stored, len)), TYPE_STRING);
}

/* Each bit in front of the members is flipped in turn. */
static void
a_damaged_index_is_never_copied(void **state)
{
	enum { COUNT = 12, INDEX_AT = PACKED_HEADER_LEN + 12 * COUNT };

	(void)state;
	store_numbers(COUNT);
	for (uint32_t bit = 0; bit < 8 * (INDEX_AT + 2 * COUNT); bit++) {
		stored[bit / 8] ^= (uint8_t)(1 << bit % 8);
		if (type_of(type_flags(TYPE_SORTED_SET), view_of(stored, stored_len)) == TYPE_SORTED_SET) {
			struct collection collection = open_stored(TYPE_SORTED_SET);

			collection_remove(&collection, view_text("3"));
			collection_put(&collection, view_text("new"), 5);
			collection_apply(&collection);
			assert_true(space.fault == FAULT_DAMAGED ||
			    (bit / 8 < INDEX_AT && packed_is_valid(collection.value, true)));
		}
		stored[bit / 8] ^= (uint8_t)(1 << bit % 8);
	}
}

static void
a_lack_of_work_or_memory_at_any_point_is_a_fault(void **state)
{
	(void)state;
	store_numbers(20);
	for (uint32_t limit = 0; limit < 2 * 4000; limit++) {
		struct collection collection = open_stored(TYPE_SORTED_SET);

		if (limit % 2)
			allowance.left = limit / 2;
		else
			space.region = writer_of(region, limit / 2);
		for (uint32_t i = 15; i < 25; i++)
			collection_put(&collection, view_text(names[i]), -1);
		collection_apply(&collection);
		if (space.fault == FAULT_NONE)
			assert_int_equal(collection.packed.count, 24);
		else
			assert_true(limit < 2 * 3000 && space.fault == (limit % 2 ? FAULT_WORK : FAULT_MEMORY));
	}
}

/* Returns a number that stands for all results. */
static uint64_t
change_fields(struct collection *hash, uint64_t seed)
{
	static const char text[1200] = "any value";
	struct prng prng = { seed };
	const bool puts = prng_below(&prng, 3) > 0; /* no command does both */
	uint64_t results = 0;

	for (uint64_t left = 1ull << prng_below(&prng, 7); left > 0; left--) {
		const struct view name = view_text(names[prng_below(&prng, MEMBERS / 2)]);
		const uint32_t len = (uint32_t)prng_below(&prng, prng_below(&prng, 8) ? 12 : sizeof text);
		struct element value;

		results = prng_first(results + (collection_find_field(hash, name, &value) ? value.member.len + 1 : 0));
		results += puts ? collection_put_field(hash, name, view_of(text, len)) : collection_remove(hash, name);
	}
	collection_apply(hash);
	return results + (hash->count > 0);
}

static void
a_hash_that_is_spliced_equals_one_with_an_index(void **state)
{
	struct prng prng = { test_seed(1) };
	uint32_t spliced = 0;

	(void)state;
	for (uint32_t round = 0; round < 1000; round++) {
		const uint64_t seed = prng_next(&prng);
		struct collection indexed = open_stored(TYPE_HASH), uncounted;

		collection_init(&uncounted, &space, TYPE_HASH, view_of(stored, stored_len), false);
		assert_int_equal(change_fields(&uncounted, seed), change_fields(&indexed, seed));
		assert_true(view_equal(uncounted.value, indexed.value) && hash_is_canonical(indexed.value));
		assert_int_equal(hash_count(indexed.value), indexed.count);
		spliced += uncounted.is_uncounted && uncounted.has_changed;
		store(&uncounted);
	}
	assert_in_range(spliced, 50, 950);
}

static void
a_forged_hash_loses_all_fields_of_a_name_and_what_is_no_field(void **state)
{
	static const char *const cases[][2] = {
		{ "$1\r\na\r\n$0\r\n\r\n$1\r\nb\r\n$0\r\n\r\n$1\r\na\r\n$0\r\n\r\n", "$1\r\nb\r\n$0\r\n\r\n" },
		{ "$1\r\na\r\n$0\r\n\r\n$1\r\nb\r\nnoise", "" } };

	(void)state;
	for (uint32_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		struct collection hash = open_stored(TYPE_HASH);

		collection_init(&hash, &space, TYPE_HASH, view_text(cases[i][0]), false);
		assert_true(collection_remove(&hash, view_text("a")));
		collection_apply(&hash);
		assert_true(view_equal(hash.value, view_text(cases[i][1])));
		assert_int_equal(hash.count > 0, i == 0);
	}
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, clear, clear)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(random_changes_agree_with_a_model),
		TEST(a_hash_that_is_spliced_equals_one_with_an_index),
		TEST(a_forged_hash_loses_all_fields_of_a_name_and_what_is_no_field),
		TEST(the_format_is_as_documented),
		TEST(a_damaged_index_is_never_copied),
		TEST(a_lack_of_work_or_memory_at_any_point_is_a_fault),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
