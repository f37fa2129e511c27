/* Members and names with long common prefixes (lib/collection/stem.h), against a model. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/prng.h"
#include "collection/field_expiry.h"
#include "collection/paged_bulk.h"
#include "tests/support/page_store.h"
#include "tests/support/seed.h"

enum { MEMBERS = 96, MEMBER_SIZE = 260, COMMANDS = 500, LARGE_LEN = VALUE_LEN_MAX + 100 };

static struct page_store store;
static uint8_t bytes[MEMBERS][MEMBER_SIZE], large[8][LARGE_LEN];
static struct modelled {
	struct paged_element element;
	uint64_t date_ms;
	bool is_present;
} model[MEMBERS];

static struct view
member_at(uint32_t index)
{
	return model[index].element.element.member;
}

/* They differ from a run of one letter in at most one byte, and their lengths lie around those that matter. */
static void
draw_members(struct prng *prng, uint32_t page_size)
{
	const uint32_t lens[] = { TINY_STEM_LEN - 8, TINY_STEM_LEN - 4, TINY_STEM_LEN, page_size, 2 * page_size, 250 };

	for (uint32_t i = 0, other; i < MEMBERS; i += other == i) {
		const uint32_t len = lens[prng_below(prng, sizeof lens / sizeof *lens)] + (uint32_t)prng_below(prng, 3);

		memset(bytes[i], 'm', MEMBER_SIZE);
		bytes[i][prng_below(prng, 2) ? len - 1 : prng_below(prng, len)] = (uint8_t)('j' + prng_below(prng, 7));
		model[i] = (struct modelled){ .element.element = { view_of(bytes[i], len), .score = 1 } };
		for (other = 0; !view_equal(member_at(other), member_at(i));)
			other++;
	}
}

static uint32_t
rank_in_model(uint32_t index)
{
	uint32_t rank = 0;

	for (uint32_t i = 0; i < MEMBERS; i++)
		rank += model[i].is_present &&
		    packed_score_order(&model[i].element.element, &model[index].element.element) < 0;
	return rank;
}

static void
remove_ranks(struct paged *sorted, uint32_t rank, uint32_t count)
{
	bool goes[MEMBERS];

	for (uint32_t i = 0; i < MEMBERS; i++)
		goes[i] = rank_in_model(i) - rank < count;
	for (uint32_t i = 0; i < MEMBERS; i++)
		model[i].is_present &= !goes[i];
	paged_remove_range(sorted, rank, count);
}

static void
purge(struct paged *hash, uint64_t date_ms)
{
	for (uint32_t i = 0; i < MEMBERS; i++)
		if (model[i].date_ms != 0 && model[i].date_ms <= date_ms)
			model[i] = (struct modelled){ .element = model[i].element };
	field_expiry_purge(hash, date_ms, MEMBERS);
}

static void
change(struct paged *paged, struct prng *prng)
{
	const uint32_t value_lens[] = { 0, 1, REFERENCE_LEN, 2 * REFERENCE_LEN, 200 };
	struct modelled *one = &model[prng_below(prng, MEMBERS)];
	const uint64_t kind = prng_below(prng, 20);

	if (kind < 5) {
		assert_int_equal(paged_remove(paged, one->element.element.member), one->is_present);
		*one = (struct modelled){ .element = one->element };
	} else if (kind == 5 && paged->type == TYPE_SORTED_SET && paged_count(paged) > 8) {
		remove_ranks(paged, (uint32_t)prng_below(prng, paged_count(paged) - 8),
		    1 + (uint32_t)prng_below(prng, 8));
	} else if (kind == 5 && paged->type == TYPE_HASH) {
		purge(paged, 1);
	} else {
		if (paged->type == TYPE_SORTED_SET)
			one->element.element.score = prng_below(prng, 4) == 0;
		if (paged->type == TYPE_HASH)
			one->element.value = view_of(bytes[prng_below(prng, MEMBERS)], value_lens[prng_below(prng, 5)]);
		assert_int_equal(paged_put(paged, &one->element), !one->is_present);
		one->is_present = true;
		if (paged->type == TYPE_HASH && kind % 2)
			assert_int_equal(field_expiry_set(paged, one->element.element.member, kind / 2 % 4),
			    one->date_ms);
		if (paged->type == TYPE_HASH && kind % 2)
			one->date_ms = kind / 2 % 4;
	}
}

static void
compare_walk(struct paged *paged)
{
	uint64_t flat_len = paged->type == TYPE_HASH ? 0 : PACKED_HEADER_LEN;
	uint32_t count = 0, index;
	struct paged_element next;
	struct paged_walk walk;

	for (paged_walk(&walk, paged, 0); paged_next(&walk, false, &next); count++) {
		const uint64_t date_ms = field_expiry_of(paged, &next);

		flat_len += paged_element_len(paged->type, &next);
		assert_true(paged_load(paged, &next));
		for (index = 0; !view_equal(member_at(index), next.element.member);)
			assert_true(++index < MEMBERS);
		assert_true(model[index].is_present && date_ms == model[index].date_ms);
		assert_true(paged->type != TYPE_HASH || view_equal(next.value, model[index].element.value));
		assert_true(paged->type != TYPE_SORTED_SET || rank_in_model(index) == count);
	}
	assert_true(count == paged_count(paged) && flat_len == paged->pages.head.flat_len);
}

static void
compare_with_model(struct paged *paged)
{
	struct paged_element found;

	for (uint32_t i = 0; i < MEMBERS; i++) {
		const struct bound bound = { BOUND_ELEMENT, .at = model[i].element.element };

		assert_int_equal(paged_find(paged, member_at(i), &found), model[i].is_present);
		assert_int_equal(field_expiry_of(paged, &model[i].element), model[i].date_ms);
		assert_true(paged->type != TYPE_SORTED_SET || paged_rank(paged, &bound) == rank_in_model(i));
	}
	compare_walk(paged);
	assert_int_equal(store.space.fault, FAULT_NONE);
}

static void
run_commands(enum value_type type, uint32_t page_size, struct prng *prng)
{
	struct paged *paged;

	page_store_clear(&store, page_size);
	draw_members(prng, page_size);
	for (uint32_t command = 0; command < COMMANDS; command++) {
		store.source.has_level_11 = command >= COMMANDS / 5;
		paged = page_store_open(&store, type);
		for (uint64_t left = 1 + prng_below(prng, 3); left > 0; left--)
			change(paged, prng);
		if (command % 5 == 0)
			compare_with_model(paged);
		page_store_save(&store, paged);
		assert_true(store.source.has_level_11 || store.head.stem_len == 0);
		if (command % 100 == 99) {
			page_store_check_names(&store);
			compare_with_model(paged_copy(page_store_open(&store, type)));
		}
	}
	assert_true(store.head.stem_len == TINY_STEM_LEN && store.head.overflows > 0);
	paged = page_store_open(&store, type);
	for (uint32_t i = 0; i < MEMBERS; i++)
		assert_int_equal(paged_remove(paged, member_at(i)), model[i].is_present);
	page_store_save(&store, paged);
	assert_true(store.count == 0 && store.head.pages == 0 && store.head.overflows == 0);
}

static void
random_changes_agree_with_a_model_and_leave_no_page(void **state)
{
	struct prng prng = { test_seed(1) };

	(void)state;
	for (enum value_type type = TYPE_HASH; type <= TYPE_SORTED_SET; type++)
		for (uint32_t page_size = 32; page_size <= 128; page_size *= 2)
			run_commands(type, page_size, &prng);
}

/* Member `index` has `len` bytes, and differs from the others in its last one. Returns the fault. */
static enum workspace_fault
add_large(enum value_type type, uint32_t index, uint32_t len)
{
	struct paged *paged = page_store_open(&store, type);

	memset(large[index], 'm', len);
	large[index][len - 1] = (uint8_t)('a' + index * 5 % 8);
	model[index] = (struct modelled){ .element = { .element = { view_of(large[index], len), .score = 1 },
		.value = view_text("") } };
	model[index].is_present = paged_put(paged, &model[index].element) && store.space.fault == FAULT_NONE;
	if (model[index].is_present)
		page_store_save(&store, paged);
	return store.space.fault;
}

static void
begin_large(void)
{
	page_store_clear(&store, PAGE_SIZE_DEFAULT);
	for (uint32_t i = 0; i < MEMBERS; i++)
		model[i] = (struct modelled){ .element.element.member = view_text("absent") };
}

static void
what_level_10_refuses_is_added_to_its_collections_later(void **state)
{
	const uint32_t lens[] = { LARGE_LEN, LONG_STEM_LEN - 1, 300 << 10 };

	(void)state;
	for (uint32_t turn = 0; turn < 5; turn++) {
		const enum value_type type = turn < 3 ? TYPE_SORTED_SET : turn == 3 ? TYPE_SET : TYPE_HASH;
		uint32_t count = 0;

		begin_large();
		while (add_large(type, count, lens[turn < 3 ? turn : 0]) == FAULT_NONE)
			assert_true(++count < 8);
		assert_true(store.space.fault == FAULT_LEVEL && store.head.stem_len == 0 && (count > 0) == (turn < 3));
		store.source.has_level_11 = true;
		for (; count < 8; count++)
			assert_int_equal(add_large(type, count, lens[turn < 3 ? turn : 0]), FAULT_NONE);
		assert_int_equal(store.head.stem_len, STEM_LEN);
		compare_with_model(page_store_open(&store, type));
		if (type == TYPE_SORTED_SET) {
			struct paged *sorted = page_store_open(&store, type);

			remove_ranks(sorted, 0, 8);
			page_store_save(&store, sorted);
			assert_int_equal(store.count, 0);
		}
	}
}

static void
a_new_score_does_not_copy_a_large_member(void **state)
{
	struct paged *sorted;

	(void)state;
	begin_large();
	store.source.has_level_11 = true;
	assert_int_equal(add_large(TYPE_SORTED_SET, 0, LARGE_LEN), FAULT_NONE);
	assert_true(store.written < LARGE_LEN + 3 * STEM_LEN);
	model[0].element.element.score = 2;
	assert_false(paged_put(sorted = page_store_open(&store, TYPE_SORTED_SET), &model[0].element));
	page_store_save(&store, sorted);
	assert_true(store.written < 3 * STEM_LEN);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(random_changes_agree_with_a_model_and_leave_no_page),
		cmocka_unit_test(what_level_10_refuses_is_added_to_its_collections_later),
		cmocka_unit_test(a_new_score_does_not_copy_a_large_member),
	};

	return cmocka_run_group_tests_name("stems", tests, NULL, NULL);
}
