/* Redis streams and their groups (collection/xstream.h), in small pages and against a model. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/prng.h"
#include "collection/xstream_flat.h"
#include "collection/xstream_groups.h"
#include "tests/support/page_store.h"
#include "tests/support/seed.h"

enum { ENTRIES = 600, PAGE_SIZE = 128, CONSUMERS = 3 };

static struct page_store store;
static struct collection collection;
static struct xstream stream;
static struct model {
	uint32_t added;
	bool is_there[ENTRIES];
	uint8_t holder[ENTRIES]; /* the consumer for whom the entry is pending, from 1; 0: none */
} model;

static struct xid
id_of(uint32_t number)
{
	return (struct xid){ 1 + number / 4, number % 4 * 200ull };
}

/* Most entries have the stream's usual name, and some are longer than a page. */
static struct view
text_of(uint32_t number, bool is_value)
{
	static char letters[2 * ENTRIES];

	for (uint32_t i = 0; !letters[sizeof letters - 1]; i++)
		letters[i] = (char)('a' + i % 26);
	return is_value ? view_of(letters + number, number % 50 ? number % 9 : 300) :
	    view_text(number % 5 == 4 ? "other" : "usual");
}

static struct view
name_of(uint32_t consumer)
{
	return view_of("ccc", consumer);
}

static void
begin_command(void)
{
	page_store_open(&store, TYPE_STREAM);
	if (store.head.count > 0)
		collection_init_paged(&collection, &store.space, TYPE_STREAM, &store.head);
	else
		collection_init(&collection, &store.space, TYPE_STREAM, view_of(NULL, 0), true);
	xstream_open(&stream, &collection);
	xstream_begin_change(&stream);
}

static void
next_command(void)
{
	xstream_close(&stream, &collection);
	page_store_save(&store, stream.paged);
	begin_command();
}

static void
check_entries(struct xstream *checked)
{
	struct xstream_entry entry;
	struct tree_place walk;
	struct view name, value;
	uint32_t rank = 0;

	xstream_walk(&walk, checked, 0);
	for (uint32_t i = 0; i < model.added; rank += model.is_there[i++]) {
		assert_int_equal(xstream_rank(checked, id_of(i)), rank);
		assert_int_equal(xstream_find(checked, id_of(i), &entry), model.is_there[i]);
		if (!model.is_there[i])
			continue;
		assert_true(xstream_next(checked, &walk, false, &entry) && xid_equal(entry.id, id_of(i)));
		assert_true(xstream_next_field(checked, &entry, &name, &value) && entry.count == 0);
		assert_true(view_equal(name, text_of(i, false)) && view_equal(value, text_of(i, true)));
	}
	assert_int_equal(xstream_count(checked), rank);
	assert_int_equal(xstream_added(checked), model.added);
	assert_true(xid_equal(xstream_last_id(checked), id_of(model.added - 1)));
}

/* Holder 0 stands for the whole group. */
static void
check_pending(struct xstream *checked)
{
	struct xconsumer consumer;
	struct xpending pending;
	struct xgroup group;
	struct xlist list;

	assert_true(xgroup_find(checked, view_text("group"), &group));
	for (uint32_t holder = 0; holder <= CONSUMERS; holder++) {
		if (holder > 0 && !xconsumer_find(checked, &group, name_of(holder), &consumer))
			continue;
		xlist_pending(&list, checked, &group, holder > 0 ? &consumer : NULL, XID_MIN, XID_MAX);
		for (uint32_t i = 0; i < model.added; i++) {
			if (holder > 0 ? model.holder[i] != holder : model.holder[i] == 0)
				continue;
			assert_true(xlist_next_pending(&list, &pending) && xid_equal(pending.id, id_of(i)));
			assert_true(view_equal(xconsumer_name(checked, pending.consumer), name_of(model.holder[i])));
			assert_int_equal(pending.delivered_ms, i);
		}
		assert_int_equal(list.left, 0);
	}
}

static void
trim(uint32_t count, bool whole_pages)
{
	uint32_t removed = xstream_trim(&stream, count, whole_pages);

	assert_true(whole_pages ? removed <= count : removed == count);
	for (uint32_t i = 0; removed > 0; model.is_there[i++] = false)
		removed -= model.is_there[i];
}

static void
change_at_random(struct prng *prng, const struct xgroup *group)
{
	const uint32_t i = (uint32_t)prng_below(prng, model.added), choice = (uint32_t)prng_below(prng, 100);
	const uint8_t holder = (uint8_t)(1 + prng_below(prng, CONSUMERS));
	struct xconsumer consumer;
	const bool is_known = xconsumer_find(&stream, group, name_of(holder), &consumer);

	if (choice < 55) {
		xconsumer_put(&stream, group, &consumer);
		xpending_put(&stream, group, &(struct xpending){ id_of(i), consumer.number, i, 1 });
		model.holder[i] = holder;
	} else if (choice < 75) {
		assert_int_equal(xpending_remove(&stream, group, id_of(i)), model.holder[i] != 0);
		model.holder[i] = 0;
	} else if (choice < 96) {
		assert_int_equal(xstream_delete(&stream, id_of(i)), model.is_there[i]);
		model.is_there[i] = false;
	} else if (choice < 99) {
		trim(xstream_count(&stream) / 8, choice % 2);
	} else if (is_known) {
		uint32_t held = xconsumer_remove(&stream, group, &consumer);

		for (uint8_t *at; (at = memchr(model.holder, holder, ENTRIES)) != NULL; held--)
			*at = 0;
		assert_int_equal(held, 0);
	}
}

/* Runs a command for each entry, and returns the group. */
static struct xgroup
fill(uint64_t seed)
{
	struct prng prng = { test_seed(seed) };
	struct xgroup group = { .name = view_text("group") };

	page_store_clear(&store, PAGE_SIZE);
	model = (struct model){ 0 };
	begin_command();
	xgroup_put(&stream, &group);
	for (uint32_t i = 0; i < ENTRIES; i++) {
		xstream_add(&stream, id_of(i), (struct view[]){ text_of(i, false), text_of(i, true) }, 1,
		    view_text(""));
		model.is_there[model.added++] = true;
		change_at_random(&prng, &group);
		next_command();
		if (i % 20 == 19) {
			check_entries(&stream);
			check_pending(&stream);
		}
	}
	return group;
}

static void
an_emptied_stream_keeps_its_last_id_and_frees_its_pages(void **state)
{
	const struct xgroup group = fill(1);

	(void)state;
	assert_true(store.count > 50);
	trim(xstream_count(&stream), false);
	next_command();
	check_entries(&stream);
	check_pending(&stream); /* entries stay pending when they are gone */
	xgroup_remove(&stream, &group);
	next_command();
	assert_int_equal(stream.records.count, 1);
	assert_in_range(store.count, 1, 2);
}

static void
a_copy_and_a_stream_that_was_loaded_in_parts_are_equal(void **state)
{
	struct collection target;
	struct xstream other;

	(void)state;
	fill(2);
	xstream_open_paged(&other, &store.space, xstream_copy(stream.paged));
	check_entries(&other);
	check_pending(&other);
	target = collection_open(&store.space, TYPE_STREAM, view_of(NULL, 0));
	xstream_open(&other, &target);
	for (uint32_t first = 0, count; first < paged_count(stream.paged); first += count) {
		struct view part;

		count = 40;
		part = xstream_flatten(stream.paged, first, &count, 1000);
		assert_true(count > 0 && xstream_load(&other, &target, part));
		assert_false(xstream_load(&other, &target, part)); /* a repeated part */
	}
	check_entries(&other);
	check_pending(&other);
}

static void
the_keys_of_ids_ascend_with_them(void **state)
{
	static const struct xid ids[] = { { 0, 1 }, { 0, 247 }, { 0, 248 }, { 0, 255 }, { 0, 256 }, { 0, 1ull << 56 },
		{ 0, UINT64_MAX }, { 1, 0 }, { 256, 0 }, { UINT64_MAX, UINT64_MAX } };
	uint8_t rooms[2][XID_KEY_MAX];
	struct xid read;

	(void)state;
	for (size_t i = 0; i < sizeof ids / sizeof *ids; i++) {
		const struct view key = xid_write_key(rooms[0], ids[i]);
		const struct view below = xid_write_key(rooms[1], xid_previous(ids[i]));

		assert_true(memcmp(below.data, key.data, below.len < key.len ? below.len : key.len) < 0);
		assert_true(xid_read_key(below, &read) && xid_equal(xid_next(read), ids[i]));
		assert_false(xid_read_key(view_of(key.data, key.len - 1), &read));
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_emptied_stream_keeps_its_last_id_and_frees_its_pages),
		cmocka_unit_test(a_copy_and_a_stream_that_was_loaded_in_parts_are_equal),
		cmocka_unit_test(the_keys_of_ids_ascend_with_them),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
