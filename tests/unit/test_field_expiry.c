/* Dates of fields against a model: hiding, purging, copies and the flat form (collection/field_expiry.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>

#include "base/prng.h"
#include "collection/collection.h"
#include "collection/dated_hash.h"
#include "collection/field_expiry.h"
#include "collection/flatten.h"
#include "collection/paged_bulk.h"
#include "tests/support/page_store.h"
#include "tests/support/seed.h"

enum { FIELDS = 300, NAME_SIZE = 200, ROUNDS = 400 };

static struct page_store store;
static struct prng prng;
static char names[FIELDS][NAME_SIZE];
static struct {
	uint64_t date_ms;
	bool is_stored; /* it may have expired */
} model[FIELDS];

static uint64_t
date_of(struct paged *hash, uint32_t number)
{
	return field_expiry_of(hash, &(struct paged_element){ .element.member = view_text(names[number]) });
}

static uint32_t
draw(uint32_t below)
{
	return (uint32_t)prng_below(&prng, below);
}

static bool
is_visible(uint32_t field, uint64_t date_ms)
{
	return model[field].is_stored && (model[field].date_ms == 0 || model[field].date_ms > date_ms);
}

static uint32_t
number_of(const struct paged_element *field)
{
	return (uint32_t)strtoul(memcpy((char[8]){ 0 }, field->value.data, field->value.len), NULL, 10);
}

static void
check_head(const struct tree_head *head)
{
	struct tree_head expected = { 0 };

	for (uint32_t i = 0; i < FIELDS; i++) {
		const uint64_t date_ms = model[i].is_stored ? model[i].date_ms : 0;

		expected.count += model[i].is_stored;
		expected.expiring += date_ms != 0;
		expected.first_ms = date_ms != 0 && date_ms - 1 < expected.first_ms - 1 ? date_ms : expected.first_ms;
		expected.last_ms = date_ms > expected.last_ms ? date_ms : expected.last_ms;
	}
	assert_int_equal(head->count, expected.count);
	assert_int_equal(head->expiring, expected.expiring);
	assert_int_equal(head->first_ms, expected.first_ms);
	assert_int_equal(head->last_ms, expected.last_ms);
	assert_int_equal(head->roots[1] != 0, expected.expiring > 0);
}

static void
check_reads(struct paged *hash, uint64_t date_ms)
{
	uint32_t visible = 0, walked = 0, scanned = 0;
	struct paged_element field;
	struct paged_scan scan = { 0 };

	check_head(&hash->pages.head);
	for (uint32_t i = 0; i < FIELDS; i++) {
		visible += is_visible(i, date_ms);
		assert_int_equal(paged_find(hash, view_text(names[i]), &field), is_visible(i, date_ms));
		assert_int_equal(date_of(hash, i), model[i].is_stored ? model[i].date_ms : 0);
	}
	for (paged_walk(&scan.walk, hash, 0); paged_next(&scan.walk, false, &field); walked++)
		assert_true(is_visible(number_of(&field), date_ms));
	do
		for (paged_scan(&scan, hash, scan.cursor, 7); paged_scan_next(&scan, &field); scanned++)
			assert_true(is_visible(number_of(&field), date_ms));
	while (scan.cursor != 0);
	if (visible > 0)
		assert_true(paged_sample(hash, prng_next(&prng), &field) && is_visible(number_of(&field), date_ms));
	assert_true(paged_count(hash) == visible && walked == visible && scanned == visible);
}

static void
change_field(struct paged *hash, uint32_t number, uint64_t date_ms)
{
	const struct view name = view_text(names[number]);
	const bool was_visible = is_visible(number, date_ms);
	char value[8];

	if (was_visible && draw(5) == 0) {
		assert_true(paged_remove(hash, name));
		model[number].is_stored = false;
		return;
	}
	(void)snprintf(value, sizeof value, "%u", number);
	assert_int_equal(paged_put(hash, &(struct paged_element){ .element.member = name, .value = view_text(value) }),
	    !was_visible);
	model[number].is_stored = true;
	model[number].date_ms = was_visible ? model[number].date_ms : 0;
	if (draw(3) > 0)
		field_expiry_set(hash, name, model[number].date_ms = draw(6) ? date_ms + 1 + draw(30) : 0);
}

static void
purge_some(uint64_t date_ms, uint32_t most)
{
	struct paged *hash = page_store_open(&store, TYPE_HASH);
	uint32_t purged = field_expiry_purge(hash, date_ms, most), left = 0;

	page_store_save(&store, hash);
	for (uint32_t i = 0; i < FIELDS; i++) {
		if (!model[i].is_stored || is_visible(i, date_ms))
			continue;
		model[i].is_stored = date_of(hash, i) != 0;
		left += model[i].is_stored;
		most -= !model[i].is_stored;
		purged -= !model[i].is_stored;
	}
	assert_true(purged == 0 && (left == 0 || most == 0));
}

static void
random_changes_agree_with_a_model_and_leave_no_page(void **state)
{
	(void)state;
	prng.state = test_seed(1);
	page_store_clear(&store, 32 << draw(5));
	for (uint32_t i = 1; i < FIELDS; i++) /* the first is empty, and some are longer than a page */
		(void)snprintf(names[i], sizeof names[i], "%*u", i % 40 == 0 ? NAME_SIZE - 1 : 1, i);
	for (uint64_t date_ms = 1; date_ms < ROUNDS; date_ms++) {
		struct paged *hash;

		store.source.undo = draw(2) ? &store.undo : NULL;
		hash = page_store_open(&store, TYPE_HASH);
		field_expiry_hide(hash, date_ms);
		for (uint32_t left = 1 + draw(25); left > 0; left--)
			change_field(hash, draw(FIELDS), date_ms);
		check_reads(hash, date_ms);
		page_store_save(&store, hash);
		purge_some(date_ms, draw(12));
		if (date_ms % 50 != 0 || store.head.expiring == 0)
			continue;
		hash = page_store_open(&store, TYPE_HASH);
		check_reads(paged_copy(hash), 0);
		assert_int_equal(flatten_all(hash).len, dated_hash_len(&store.head));
		check_reads(dated_hash_load(&store.space, flatten_all(hash)), 0);
	}
	for (uint32_t i = 0; i < FIELDS; i++) {
		struct paged *hash = page_store_open(&store, TYPE_HASH);

		if (model[i].is_stored)
			field_expiry_set(hash, view_text(names[i]), model[i].date_ms = ROUNDS + i % 3);
		page_store_save(&store, hash);
	}
	assert_true(!tree_is_spent(&store.head, ROUNDS + 1) && tree_is_spent(&store.head, ROUNDS + 2));
	purge_some(ROUNDS + 2, FIELDS);
	assert_true(store.head.count == 0 && store.count == 0);
}

static void
malformed_flat_values_have_no_fields(void **state)
{
	static const char *const dates[] = { "$0\r\n\r\nx", "$1\r\n1\r\n", "$15\r\n000000000000000\r\n", "",
		"$15\r\n070368744177664\r\n", "$15\r\n00000000000001x\r\n", "$15\r\n-00000000000001\r\n" };
	char text[80];

	(void)state;
	for (uint32_t i = 0; i < sizeof dates / sizeof *dates; i++) {
		(void)snprintf(text, sizeof text, "+dated\r\n$1\r\nf\r\n$1\r\nv\r\n%s", dates[i]);
		assert_int_equal(dated_hash_count(view_text(text)), 0);
	}
	assert_int_equal(dated_hash_count(view_text("+dated\r\n$1\r\nf\r\n$1\r\nv\r\n$15\r\n070368744177663\r\n")), 1);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(random_changes_agree_with_a_model_and_leave_no_page),
		cmocka_unit_test(malformed_flat_values_have_no_fields),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
