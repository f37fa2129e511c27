/* Overflow pages (lib/collection/overflow.h), in hashes, lists and sorted sets. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/prng.h"
#include "collection/paged_bulk.h"
#include "tests/support/page_store.h"
#include "tests/support/seed.h"

enum { PAGE_SIZE = 64, ELEMENTS = 40, NOISE_LEN = 2 * VALUE_LEN_MAX, COMMANDS = 400 };

static struct page_store store;
static uint8_t noise[NOISE_LEN], names[ELEMENTS];
static struct view model[ELEMENTS]; /* by name or by rank; a missing field has no data */
static uint32_t list_len;

static void
begin(uint32_t page_size, struct prng *prng)
{
	page_store_clear(&store, page_size);
	memset(model, 0, sizeof model);
	list_len = 0;
	for (uint32_t i = 0; i < NOISE_LEN; i++)
		noise[i] = (uint8_t)prng_next(prng);
	for (uint32_t i = 0; i < ELEMENTS; i++)
		names[i] = (uint8_t)i;
}

/* Many are as long as a reference, or end at the end of a page. */
static struct view
draw_content(struct prng *prng)
{
	const uint32_t lens[] = { 0, REFERENCE_LEN, PAGE_SIZE / 2 + 1, 2 * PAGE_SIZE, (uint32_t)prng_below(prng, 300),
		OVERFLOW_PAGE_LEN + (uint32_t)prng_below(prng, 3) - 1 };

	return view_of(noise + prng_below(prng, 1000), lens[prng_below(prng, sizeof lens / sizeof *lens)]);
}

static void
change(struct paged *paged, uint32_t index, const struct view *content)
{
	if (paged->type == TYPE_HASH && content) {
		paged_put(paged, &(struct paged_element){ .element.member = view_of(&names[index], 1),
			.value = *content });
		model[index] = *content;
	} else if (paged->type == TYPE_HASH) {
		paged_remove(paged, view_of(&names[index], 1));
		model[index] = view_of(NULL, 0);
	} else if (content && list_len < ELEMENTS) {
		paged_insert_at(paged, index %= list_len + 1, *content);
		memmove(model + index + 1, model + index, (list_len++ - index) * sizeof *model);
		model[index] = *content;
	} else if (list_len > 0) {
		const uint32_t count = (index %= list_len) + 3 <= list_len && index % 4 == 0 ? 3 : 1;

		if (count == 1)
			paged_remove_at(paged, index);
		else
			paged_remove_range(paged, index, count);
		memmove(model + index, model + index + count, ((list_len -= count) - index) * sizeof *model);
	}
}

/* Returns the number of overflow pages. */
static uint32_t
compare_with_model(struct paged *paged)
{
	uint32_t count = 0, overflows = 0, pages = 0, expected = list_len;
	struct paged_element next;
	struct paged_walk walk;

	for (uint32_t i = 0; paged->type == TYPE_HASH && i < ELEMENTS; i++)
		expected += model[i].data != NULL;
	for (paged_walk(&walk, paged, 0); paged_next(&walk, false, &next); count++) {
		const struct view wanted = model[paged->type == TYPE_HASH ? next.element.member.data[0] : count];
		const struct element content = paged_content(paged->type, &next);

		assert_true(wanted.data && view_equal(element_bytes(&content), wanted));
		assert_int_equal(element_overflow(&content) != NULL, wanted.len > PAGE_SIZE / 2);
		if (!element_overflow(&content))
			continue;
		assert_true(overflow_equals(content.overflow, wanted));
		assert_false(overflow_equals(content.overflow, view_of(wanted.data + 1, wanted.len)));
		overflows++;
		pages += overflow_page_count(content.overflow);
	}
	assert_int_equal(count, expected);
	assert_int_equal(paged->pages.head.overflows, overflows);
	assert_int_equal(store.space.fault, FAULT_NONE);
	return pages;
}

static void
random_changes_agree_with_a_model_and_leave_no_page(void **state)
{
	struct prng prng = { test_seed(1) };

	(void)state;
	for (enum value_type type = TYPE_HASH; type <= TYPE_LIST; type += TYPE_LIST - TYPE_HASH) {
		struct paged *paged;

		begin(PAGE_SIZE, &prng);
		for (uint32_t command = 0; command < COMMANDS; command++) {
			/* The numbers have wrapped around, so new pages must fit between the old ones. */
			store.head.last_page = command % 50 == 49 ? 0 : store.head.last_page;
			paged = page_store_open(&store, type);
			for (uint64_t left = 1 + prng_below(&prng, 4); left > 0; left--) {
				const struct view content = draw_content(&prng);

				change(paged, (uint32_t)prng_below(&prng, ELEMENTS),
				    prng_below(&prng, 4) ? &content : NULL);
			}
			compare_with_model(paged);
			page_store_save(&store, paged);
			if (command % 40 != 0 || store.head.count == 0)
				continue;
			page_store_check_names(&store);
			assert_int_equal(compare_with_model(paged_copy(page_store_open(&store, type))),
			    compare_with_model(page_store_open(&store, type)));
		}
		paged = page_store_open(&store, type);
		for (uint32_t i = 0; i < ELEMENTS; i++)
			change(paged, i, NULL);
		page_store_save(&store, paged);
		assert_true(store.count == 0 && store.head.pages == 0 && store.head.overflows == 0);
	}
}

static void
a_run_of_numbers_does_not_wrap_around(void **state)
{
	struct paged *list;

	(void)state;
	begin(PAGE_SIZE, &(struct prng){ 1 });
	list = page_store_open(&store, TYPE_LIST);
	list->pages.head.last_page = UINT32_MAX - 1;
	change(list, 0, &(struct view){ noise, 3 * PAGE_SIZE });
	assert_int_equal(compare_with_model(list), 3);
	assert_int_equal(list->pages.head.last_page, 4);
}

static void
only_an_element_beyond_a_leaf_overflows(void **state)
{
	struct paged *list;

	(void)state;
	for (uint32_t is_large = 0; is_large < 2; is_large++) {
		begin(PAGE_SIZE_DEFAULT, &(struct prng){ 1 });
		list = page_store_open(&store, TYPE_LIST);
		paged_insert_at(list, 0, view_of(noise, PAGED_ELEMENT_MAX - 4 + is_large));
		assert_int_equal(store.space.fault, FAULT_NONE);
		assert_int_equal(list->pages.head.overflows, is_large);
	}
}

static bool
put_member(struct paged *sorted, uint32_t start, uint32_t len, double score)
{
	return paged_put(sorted, &(struct paged_element){ .element = { view_of(noise + start, len), .score = score } });
}

static void
a_large_member_is_found_by_its_stem_and_leaves_no_page(void **state)
{
	const uint32_t lens[] = { LONG_STEM_LEN - 1, LONG_STEM_LEN, VALUE_LEN_MAX + 5 };
	struct paged_element found;
	struct paged_walk walk;
	struct paged *sorted;

	(void)state;
	begin(PAGE_SIZE_DEFAULT, &(struct prng){ 1 });
	for (uint32_t turn = 0; turn < 6; turn++) {
		sorted = page_store_open(&store, TYPE_SORTED_SET);
		assert_int_equal(put_member(sorted, turn % 3, lens[turn % 3], turn), turn < 3);
		page_store_save(&store, sorted);
	}
	assert_int_equal(store.head.overflows, 2);
	page_store_check_names(&store);
	for (uint32_t i = 0; i < 3; i++) {
		paged_walk(&walk, sorted = page_store_open(&store, TYPE_SORTED_SET), 0);
		assert_true(paged_next(&walk, false, &found) && (found.whole != NULL) == (i > 0));
		assert_int_equal(paged_element_len(TYPE_SORTED_SET, &found) > PAGED_ELEMENT_MAX, i > 0);
		assert_true(paged_load(sorted, &found) && found.element.score == 3 + i);
		assert_true(view_equal(found.element.member, view_of(noise + i, lens[i])));
		assert_false(paged_remove(sorted, view_of(noise + i, lens[i] + 1)));
		assert_true(paged_remove(sorted, view_of(noise + i, lens[i])));
		page_store_save(&store, sorted);
	}
	assert_true(store.count == 0 && store.head.overflows == 0 && store.head.flat_len == PACKED_HEADER_LEN);
}

static void
a_head_with_overflow_pages_has_a_length_of_its_own(void **state)
{
	uint8_t room[TREE_HEAD_LEN_MAX];

	(void)state;
	for (uint32_t turn = 0; turn < 4; turn++) {
		const struct tree_head head = { .count = 3, .pages = 9, .expiring = turn % 2,
			.overflows = turn / 2 * 3 };
		const struct view value = tree_head_write(room, &head);
		const struct tree_head read = tree_head_read(value, 0);

		assert_true(tree_is_head(HASH_HEAD_FLAGS, value) && read.expiring == head.expiring &&
		    read.overflows == head.overflows);
		assert_int_equal(tree_is_dated_head(HASH_HEAD_FLAGS, value), head.expiring > 0);
		assert_int_equal(tree_is_overflow_head(HASH_HEAD_FLAGS, value), head.overflows > 0);
		assert_int_equal(tree_is_head(type_head_flags(TYPE_LIST), value), head.expiring == 0);
		assert_int_equal(tree_is_head(STRING_HEAD_FLAGS, value), turn == 0);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(random_changes_agree_with_a_model_and_leave_no_page),
		cmocka_unit_test(a_run_of_numbers_does_not_wrap_around),
		cmocka_unit_test(only_an_element_beyond_a_leaf_overflows),
		cmocka_unit_test(a_large_member_is_found_by_its_stem_and_leaves_no_page),
		cmocka_unit_test(a_head_with_overflow_pages_has_a_length_of_its_own),
	};

	return cmocka_run_group_tests_name("overflow pages", tests, NULL, NULL);
}
