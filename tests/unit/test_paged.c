/* Large collections against a model: contents, order, ranks, cursors and the number of pages (collection/paged.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <xxhash.h>

#include "base/prng.h"
#include "collection/flatten.h"
#include "collection/gaps.h"
#include "collection/paged_bulk.h"
#include "collection/probe.h"
#include "ring/slot.h"
#include "tests/support/page_store.h"
#include "tests/support/seed.h"

enum { MEMBERS = 2000, NAME_SIZE = 8, FILL_LEN = 700, LIST_MAX = 4000 };

static const uint32_t page_sizes[] = { 32, 100, PAGE_SIZE_DEFAULT };
static struct page_store store;
static char names[MEMBERS][NAME_SIZE + FILL_LEN];
static struct {
	double score;
	uint32_t value; /* an index of names */
	bool is_present;
} model[MEMBERS];
static uint32_t list[LIST_MAX], list_len;

static int
clear(void **state)
{
	(void)state;
	page_store_clear(&store, PAGE_SIZE_DEFAULT);
	memset(model, 0, sizeof model);
	list_len = 0;
	for (uint32_t i = 1; i < MEMBERS; i++) /* the first is empty, and some are longer than a page */
		(void)snprintf(names[i], sizeof names[i], "%-*u", i % 50 == 0 ? (int)(i % FILL_LEN) : 1, i);
	return 0;
}

static uint32_t
index_of(struct view member)
{
	uint32_t index = 0;

	for (uint32_t i = 0; i < member.len && member.data[i] != ' '; i++)
		index = 10 * index + member.data[i] - '0';
	assert_true(index < MEMBERS && view_equal(member, view_text(names[index])));
	return index;
}

static void
change_member(struct paged *paged, struct prng *prng, bool removes, uint32_t index)
{
	struct paged_element element = { .element.member = view_text(names[index]) };

	if (removes) {
		assert_int_equal(paged_remove(paged, element.element.member), model[index].is_present);
	} else {
		model[index].score = prng_below(prng, 2) ? model[index].score + 1 : (double)prng_below(prng, 40) - 20.5;
		model[index].value = (uint32_t)prng_below(prng, MEMBERS);
		element.element.score = paged->type == TYPE_SORTED_SET ? model[index].score : 0;
		element.value = view_text(paged->type == TYPE_HASH ? names[model[index].value] : "");
		assert_int_equal(paged_put(paged, &element), !model[index].is_present);
	}
	model[index].is_present = !removes;
}

static void
change_list(struct paged *paged, struct prng *prng, bool removes, uint32_t index)
{
	const uint32_t places = list_len + !removes, where = (uint32_t)prng_below(prng, 3);
	uint32_t rank;

	if (places == 0 || places > LIST_MAX)
		return;
	rank = where == 0 ? 0 : where == 1 ? places - 1 : (uint32_t)prng_below(prng, places);
	if (removes) {
		paged_remove_at(paged, rank);
		memmove(list + rank, list + rank + 1, (--list_len - rank) * sizeof *list);
	} else {
		paged_insert_at(paged, rank, view_text(names[index]));
		memmove(list + rank + 1, list + rank, (list_len++ - rank) * sizeof *list);
		list[rank] = index;
	}
}

static void
compare_element(struct paged *paged, struct paged_element *element, uint32_t rank)
{
	struct paged_element found = { 0 };

	assert_true(paged_load(paged, element));
	const uint32_t index = index_of(element->element.member);

	if (paged->type == TYPE_LIST) {
		assert_int_equal(index, list[rank]);
		return;
	}
	assert_true(model[index].is_present && paged_find(paged, element->element.member, &found));
	if (paged->type == TYPE_HASH)
		assert_int_equal(index_of(element->value), model[index].value);
	if (paged->type != TYPE_SORTED_SET)
		return;
	assert_true(element->element.score == model[index].score && found.element.score == model[index].score);
	assert_int_equal(paged_rank(paged, &(struct bound){ .by = BOUND_ELEMENT, .at = element->element }), rank);
}

static void
compare_with_model(enum value_type type, struct prng *prng)
{
	struct paged *paged = page_store_open(&store, type);
	uint32_t expected = list_len, rank = 0, count;
	struct paged_element element;
	struct paged_walk walk;

	for (uint32_t i = 0; i < MEMBERS; i++)
		expected += model[i].is_present;
	assert_int_equal(paged_count(paged), expected);
	assert_int_equal(paged->pages.head.pages, store.count);
	if (expected == 0) {
		assert_int_equal(store.count, 0);
		return;
	}
	for (paged_walk(&walk, paged, 0); paged_next(&walk, false, &element); rank++)
		compare_element(paged, &element, rank);
	assert_int_equal(rank, expected);
	if (type >= TYPE_SORTED_SET) {
		rank = (uint32_t)prng_below(prng, expected + 1);
		for (paged_walk(&walk, paged, rank); paged_next(&walk, true, &element);)
			compare_element(paged, &element, --rank);
		assert_int_equal(rank, 0);
	}
	paged_walk(&walk, paged, 0);
	count = expected;
	assert_int_equal(flatten_walk(&walk, &count, VALUE_LEN_MAX).len, store.head.flat_len);
	assert_int_equal(store.space.fault, FAULT_NONE);
}

static void
change_at_random(enum value_type type, struct prng *prng, uint32_t removals_in_8)
{
	struct paged *paged = page_store_open(&store, type);

	store.source.undo = prng_below(prng, 2) ? &store.undo : NULL;
	for (uint64_t left = 1ull << prng_below(prng, 11); left > 0; left--)
		(type == TYPE_LIST ? change_list : change_member)(paged, prng, prng_below(prng, 8) < removals_in_8,
		    (uint32_t)prng_below(prng, MEMBERS));
	page_store_save(&store, paged);
}

static void
random_changes_agree_with_a_model_and_leave_no_page(void **state)
{
	struct prng prng = { test_seed(1) };

	for (uint32_t run = 0; run < 4 * 3; run++) {
		const enum value_type type = TYPE_HASH + run % 4;
		struct paged *paged;

		clear(state);
		store.source.page_size = page_sizes[run / 4];
		for (uint32_t round = 0; round < 60; round++) {
			change_at_random(type, &prng, (uint32_t)prng_below(&prng, round < 40 ? 5 : 9));
			compare_with_model(type, &prng);
		}
		paged = page_store_open(&store, type);
		for (uint32_t i = 0; i < (type == TYPE_LIST ? LIST_MAX : MEMBERS); i++)
			(type == TYPE_LIST ? change_list : change_member)(paged, &prng, true, i);
		page_store_save(&store, paged);
		compare_with_model(type, &prng);
	}
}

static void
remove_range(struct paged *paged, uint32_t rank, uint32_t count)
{
	struct paged_element element;
	struct paged_walk walk;

	paged_walk(&walk, paged, rank);
	for (uint32_t i = 0; paged->type == TYPE_SORTED_SET && i < count && paged_next(&walk, false, &element); i++)
		model[index_of(element.element.member)].is_present = false;
	if (paged->type == TYPE_LIST) {
		list_len -= count;
		memmove(list + rank, list + rank + count, (list_len - rank) * sizeof *list);
	}
	paged_remove_range(paged, rank, count);
}

static void
removed_ranges_agree_with_a_model_and_leave_no_page(void **state)
{
	struct prng prng = { test_seed(5) };

	for (uint32_t run = 0; run < 2 * 3; run++) {
		const enum value_type type = TYPE_SORTED_SET + run % 2;

		clear(state);
		store.source.page_size = page_sizes[run / 2];
		for (uint32_t round = 0; round < 20; round++) {
			struct paged *paged;
			uint32_t count, rank;

			change_at_random(type, &prng, 0);
			paged = page_store_open(&store, type);
			count = round == 19 ? paged_count(paged) : (uint32_t)prng_below(&prng, paged_count(paged) + 1);
			rank = (uint32_t)prng_below(&prng, paged_count(paged) - count + 1);
			remove_range(paged, round % 3 == 0 ? 0 : rank, count);
			page_store_save(&store, paged);
			compare_with_model(type, &prng);
		}
	}
}

static uint64_t
sum_of_pages(void)
{
	uint64_t sum = 0;

	for (uint32_t number = 1; number <= store.highest; number++)
		sum = XXH3_64bits_withSeed(store.pages[number].data, store.pages[number].len, sum);
	return sum;
}

static void
the_undo_log_restores_the_pages_after_a_fault_at_any_point(void **state)
{
	struct prng prng = { test_seed(8) };
	uint32_t overwritten = 0;

	for (uint32_t run = 0; run < 4 * 3; run++) {
		const enum value_type type = TYPE_HASH + run % 4;
		uint64_t before;

		clear(state);
		store.source.page_size = page_sizes[run / 4];
		while (store.head.count < MEMBERS / 4)
			change_at_random(type, &prng, 1);
		before = sum_of_pages();
		store.source.undo = &store.undo;
		for (uint32_t round = 0; round < 100; round++) {
			struct paged *paged = page_store_open(&store, type);

			store.allowance.left = (int64_t)prng_below(&prng, 1ull << prng_below(&prng, 17));
			while (store.space.fault == FAULT_NONE) {
				const struct paged_element element = { { view_text(names[prng_below(&prng, MEMBERS)]),
					.score = (double)prng_below(&prng, 40) },
					view_text(type == TYPE_HASH ? "1234" : ""), NULL };

				if (type >= TYPE_SORTED_SET && prng_below(&prng, 4) == 0 && paged_count(paged) > 9)
					paged_remove_range(paged, (uint32_t)prng_below(&prng, paged_count(paged) - 9),
					    9);
				else if (type == TYPE_LIST)
					paged_insert_at(paged, paged_count(paged) / 3, element.element.member);
				else
					paged_put(paged, &element);
			}
			assert_int_equal(store.space.fault, FAULT_WORK);
			overwritten += store.undo.count > 0;
			pages_undo(&store.undo);
			assert_int_equal(sum_of_pages(), before);
		}
		compare_with_model(type, &prng);
	}
	assert_true(overwritten > 100);
}

/* Hints may be old, or belong to another tree. */
static void
hints_change_no_result(void **state)
{
	static struct tree_hints hints;
	struct prng prng = { test_seed(9) };
	struct probe probe;
	double score;

	(void)state;
	store.source.page_size = page_sizes[1];
	store.source.hints = &hints;
	for (uint32_t round = 0; round < 30; round++) {
		change_at_random(TYPE_SORTED_SET, &prng, 2);
		compare_with_model(TYPE_SORTED_SET, &prng);
		for (uint32_t i = 0; i < 2 * MEMBERS && store.head.count > 0; i++) {
			struct view page = store.pages[store.head.roots[i % 2]];

			if (i % 2 == 0)
				probe_member(&probe, store.head.name.id, view_text(names[i / 2]));
			else
				probe_score(&probe, model[i / 2].score, view_text(names[i / 2]));
			while (probe_level(page) > 0)
				page = store.pages[probe_child(&probe, page, &hints)];
			if (i % 2 == 0)
				assert_int_equal(probe_find_score(&probe, page, &score) && score == model[i / 2].score,
				    model[i / 2].is_present);
		}
		compare_with_model(TYPE_SORTED_SET, &prng);
	}
}

struct sieve {
	struct prng *prng;
	enum value_type type;
	uint32_t run, removals_in_8; /* runs of elements share their fate, so that whole leaves stay and go */
	uint32_t asked, kept;
	bool removes;
};

static bool
passes(void *context, const struct paged_element *element)
{
	struct sieve *sieve = context;
	const bool overflows = !element->element.member.data; /* only in a list */
	const uint32_t index = overflows ? list[sieve->asked] : index_of(element->element.member);

	if (sieve->asked % sieve->run == 0)
		sieve->removes = prng_below(sieve->prng, 8) < sieve->removals_in_8;
	if (sieve->type == TYPE_LIST)
		assert_int_equal(index, list[sieve->asked]);
	else
		model[index].is_present = !sieve->removes;
	sieve->asked++;
	if (!sieve->removes)
		list[sieve->kept++] = index;
	return !sieve->removes;
}

static void
filter_at_random(enum value_type type, struct prng *prng)
{
	struct sieve sieve = { .prng = prng, .type = type, .run = 1u << prng_below(prng, 9),
		.removals_in_8 = (uint32_t)prng_below(prng, 9) };
	struct paged *paged = page_store_open(&store, type);
	const uint32_t count = paged_count(paged);

	paged_filter(paged, passes, &sieve);
	assert_int_equal(sieve.asked, count);
	list_len = type == TYPE_LIST ? sieve.kept : 0;
	page_store_save(&store, paged);
}

static void
replace_by_copy(enum value_type type)
{
	const struct paged *copy = paged_copy(page_store_open(&store, type));

	assert_non_null(copy);
	for (uint32_t number = 1; number <= store.highest; number++)
		page_store_put(&store, number, view_of(NULL, 0));
	page_store_save(&store, copy);
}

/* Single changes follow each, because they rely on the shape of the pages. */
static void
copies_and_filters_agree_with_a_model_and_leave_no_page(void **state)
{
	struct prng prng = { test_seed(7) };

	for (uint32_t run = 0; run < 4 * 3; run++) {
		const enum value_type type = TYPE_HASH + run % 4;

		clear(state);
		store.source.page_size = page_sizes[run / 4];
		for (uint32_t round = 0; round < 30; round++) {
			change_at_random(type, &prng, 1);
			if (store.head.count > 0 && (type == TYPE_SORTED_SET || prng_below(&prng, 2)))
				replace_by_copy(type);
			else if (store.head.count > 0)
				filter_at_random(type, &prng);
			compare_with_model(type, &prng);
		}
	}
}

/* A full node has little room for copies. */
static void
a_range_of_a_list_goes_without_copies_of_its_leaves(void **state)
{
	struct paged *paged = page_store_open(&store, TYPE_LIST);
	uint32_t pages;

	(void)state;
	for (uint32_t i = 0; i < 20000; i++)
		paged_insert_at(paged, i, view_text("an element of some thirty bytes"));
	page_store_save(&store, paged);
	pages = store.count;
	paged = page_store_open(&store, TYPE_LIST);
	paged_remove_range(paged, 1000, 15000);
	assert_in_range(store.space.region.at - (uint8_t *)store.region, 1, pages * PAGE_SIZE_DEFAULT / 2);
	page_store_save(&store, paged);
	assert_in_range(store.count, pages / 4, pages / 4 + 10);
	assert_in_range(store.written, 1, 10 * PAGE_SIZE_DEFAULT);
}

static void
a_scan_beside_changes_returns_each_lasting_member_once(void **state)
{
	struct prng prng = { test_seed(2) };

	for (enum value_type type = TYPE_HASH; type <= TYPE_SORTED_SET; type++) {
		uint32_t seen[MEMBERS] = { 0 }, calls = 0;
		struct paged_scan scan = { .cursor = 0 };
		struct paged_element element;
		struct paged *paged;

		clear(state);
		paged = page_store_open(&store, type);
		for (uint32_t i = 0; i < MEMBERS; i += 2)
			change_member(paged, &prng, false, i);
		do {
			for (uint32_t i = 0; i < 50; i++)
				change_member(paged, &prng, calls / 30 % 2, (uint32_t)prng_below(&prng, MEMBERS) | 1);
			page_store_save(&store, paged);
			paged = page_store_open(&store, type);
			for (paged_scan(&scan, paged, scan.cursor, 10); paged_scan_next(&scan, &element);)
				seen[index_of(element.element.member)]++;
			calls++;
		} while (scan.cursor != 0);
		assert_in_range(calls, MEMBERS / 2 / 11, MEMBERS / 10 + 1);
		for (uint32_t i = 0; i < MEMBERS; i++)
			assert_in_range(seen[i], i % 2 == 0, 1);
	}
}

/* The log and the replicas get just these bytes. */
static void
an_update_of_a_large_collection_writes_few_pages(void **state)
{
	enum { COUNT = 100000, UPDATES = 1000 };
	struct prng prng = { test_seed(3) };

	for (enum value_type type = TYPE_HASH; type <= TYPE_LIST; type++) {
		uint64_t written = 0;

		clear(state);
		for (uint32_t round = 0; round < 100 + UPDATES; round++) {
			struct paged *paged = page_store_open(&store, type);

			for (uint32_t i = 0; i < (round < 100 ? COUNT / 100 : 1); i++) {
				const uint64_t name = prng_next(&prng);
				const struct element element = { .member = view_of(&name, 8), .score = (double)name };

				if (type == TYPE_LIST)
					paged_insert_at(paged, paged_count(paged), element.member);
				else
					paged_put(paged, &(struct paged_element){ .element = element });
			}
			page_store_save(&store, paged);
			written += round >= 100 ? store.written : 0;
		}
		assert_int_equal(store.head.count, COUNT + UPDATES);
		assert_in_range(written / UPDATES, 1, (type == TYPE_SORTED_SET ? 6 : 2) * PAGE_SIZE_DEFAULT);
	}
}

static void
a_missing_page_is_a_fault_and_not_a_shorter_collection(void **state)
{
	struct prng prng = { test_seed(4) };
	struct paged_element element;
	struct paged_walk walk;
	struct paged *paged;

	(void)state;
	paged = page_store_open(&store, TYPE_SET);
	for (uint32_t i = 0; i < MEMBERS; i++)
		change_member(paged, &prng, false, i);
	page_store_save(&store, paged);
	for (uint32_t number = 0; number <= store.highest; number++) {
		const struct view page = store.pages[number];

		store.pages[number] = view_of(NULL, 0);
		for (paged_walk(&walk, page_store_open(&store, TYPE_SET), 0); paged_next(&walk, false, &element);)
			;
		assert_int_equal(store.space.fault, page.len > 0 ? FAULT_MISSING : FAULT_NONE);
		store.pages[number] = page;
	}
}

static void
walks_find_all_missing_pages_level_by_level(void **state)
{
	static struct view lost[4 * MEMBERS];
	struct prng prng = { test_seed(6) };
	struct paged *paged;

	(void)state;
	store.source.page_size = page_sizes[1];
	paged = page_store_open(&store, TYPE_SORTED_SET);
	for (uint32_t i = 0; i < MEMBERS; i++)
		change_member(paged, &prng, false, i);
	page_store_save(&store, paged);
	assert_true(store.highest < 4 * MEMBERS);
	for (uint32_t one_in = 1; one_in < 100; one_in *= 9) {
		uint32_t missing = 0, number;
		struct gap_walk walk;

		for (number = 1; number <= store.highest; number++) {
			if (!store.pages[number].data || prng_below(&prng, one_in) != 0)
				continue;
			lost[number] = store.pages[number];
			store.pages[number] = view_of(NULL, 0);
			missing++;
		}
		for (uint32_t walks = 0; missing > 0; walks++) {
			assert_true(walks < TREE_LEVELS_MAX);
			for (gaps_begin(&walk, &store.head.name, store.head.roots, 0); !gaps_have_ended(&walk);) {
				if ((number = gaps_step(&walk, &store.source)) == 0)
					continue;
				assert_true(lost[number].data && !store.pages[number].data);
				store.pages[number] = lost[number];
				missing--;
			}
		}
	}
	compare_with_model(TYPE_SORTED_SET, &prng);
}

static void
the_format_is_as_documented(void **state)
{
	static const char page[] = "\0\0\0\0\2\0\0\0\0\0\0\0" "\3\0\0\0\5\0\0\0" "\2ab" "\1c";
	static const char head[] = "\xf5TRE\2\1\0\0" "\7\0\0\0\0\0\0\0" "\x13\0\0\0\0\0\0\0" "\2\0\0\0\1\0\0\0\1\0\0\0"
				   "\0\0\0\0\1\0\0\0";
	struct paged *paged = page_store_open(&store, TYPE_LIST);
	uint8_t room[TREE_HEAD_LEN_MAX];

	(void)state;
	paged_insert_at(paged, 0, view_text("c"));
	paged_insert_at(paged, 0, view_text("ab"));
	page_store_save(&store, paged);
	store.head.name = (struct tree_name){ .id = 7, .tag = 0x102, .database = 3 };
	assert_true(view_equal(store.pages[1], view_of(page, sizeof page - 1)));
	assert_memory_equal(tree_head_write(room, &store.head).data, head, TREE_HEAD_LEN);
	assert_memory_equal(page_key(room, &store.head.name, 9).data + 6, "\1\3\2\1\7\0\0\0\0\0\0\0\11\0\0\0", 16);
}

static void
pages_can_be_given_any_slot(void **state)
{
	uint8_t room[PAGE_KEY_LEN];

	(void)state;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		assert_int_equal(slot_of_key(page_key(room,
		    &(struct tree_name){ '{' << 8, slot_tag((uint16_t)slot), 1 }, '}')), slot);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, clear, clear)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(random_changes_agree_with_a_model_and_leave_no_page),
		TEST(removed_ranges_agree_with_a_model_and_leave_no_page),
		TEST(the_undo_log_restores_the_pages_after_a_fault_at_any_point),
		TEST(hints_change_no_result),
		TEST(copies_and_filters_agree_with_a_model_and_leave_no_page),
		TEST(a_range_of_a_list_goes_without_copies_of_its_leaves),
		TEST(a_scan_beside_changes_returns_each_lasting_member_once),
		TEST(an_update_of_a_large_collection_writes_few_pages),
		TEST(a_missing_page_is_a_fault_and_not_a_shorter_collection),
		TEST(walks_find_all_missing_pages_level_by_level),
		TEST(the_format_is_as_documented),
		TEST(pages_can_be_given_any_slot),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
