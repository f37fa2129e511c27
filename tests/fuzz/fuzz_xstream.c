/*
 * Damages a stream, as pages or as a flat value, and then reads and changes it. Logs and peers bring pages, and any
 * client can store a flat value or send a part. No operation may leave a page, or go on without end.
 *
 * The first byte chooses the form. Each three bytes behind it are a page (0: the head), a place in it, and a byte. For
 * a flat value the first two are the place. With the first byte 255, the rest is the flat value itself.
 */
#include "collection/flatten.h"
#include "collection/xstream_flat.h"
#include "collection/xstream_groups.h"
#include "tests/support/page_store.h"

enum { ENTRIES = 24, PAGE_SIZE = 128, WORK = 1 << 20, STEPS = 9, PART_LEN = 300 };

static struct page_store store;
static struct view flat; /* empty: the stream is in pages */

static struct xid
id_of(uint32_t number)
{
	return (struct xid){ 1 + number / 4, number % 4 * 200 };
}

static void
open_stream(struct xstream *stream, struct collection *collection)
{
	const struct tree_head head = store.head;

	store.head.count = 1; /* so that no collection is created */
	page_store_open(&store, TYPE_STREAM);
	store.head = head;
	store.allowance.left = WORK;
	if (head.count > 0 && flat.len == 0)
		collection_init_paged(collection, &store.space, TYPE_STREAM, &head);
	else
		collection_init(collection, &store.space, TYPE_STREAM, flat, true);
	xstream_open(stream, collection);
}

static void
add_entries(struct xstream *stream, uint32_t first)
{
	const struct view fields[] = { view_text("name"), view_text("value"), view_text("other"), view_text("") };

	xstream_begin_change(stream);
	for (uint32_t i = first; i < first + ENTRIES; i++)
		xstream_add(stream, xid_later(id_of(i), xid_next(xstream_last_id(stream))), fields + i % 5 / 4 * 2, 1,
		    view_text(""));
}

static void
deliver(struct xstream *stream, const char *name)
{
	struct xconsumer consumer;
	struct xgroup group;

	xstream_begin_change(stream);
	xgroup_find(stream, view_text(name), &group);
	xgroup_put(stream, &group);
	for (uint32_t i = 0; i < ENTRIES / 2; i++) {
		xconsumer_find(stream, &group, view_text(i % 3 ? "one" : name), &consumer);
		xconsumer_put(stream, &group, &consumer);
		xpending_put(stream, &group, &(struct xpending){ id_of(i), consumer.number, i, 1 });
	}
}

static void
read_entries(struct xstream *stream, uint8_t choice)
{
	const uint32_t rank = xstream_rank(stream, id_of(choice % ENTRIES));
	struct xstream_entry entry;
	struct tree_place walk;
	struct view name, value;

	xstream_first_id(stream);
	xstream_find(stream, xstream_top_id(stream), &entry);
	for (uint32_t backwards = 0; backwards < 2; backwards++) {
		xstream_walk(&walk, stream, rank);
		for (uint32_t left = backwards ? rank : xstream_count(stream) - rank;
		    left > 0 && xstream_next(stream, &walk, backwards, &entry); left--)
			while (xstream_next_field(stream, &entry, &name, &value))
				CHECK(view_equal(name, name) && view_equal(value, value)); /* for the sanitizer */
	}
}

static void
read_groups(struct xstream *stream)
{
	struct xlist groups, consumers, list;
	struct xconsumer consumer;
	struct xpending pending;
	struct xgroup group;

	for (xlist_groups(&groups, stream); xlist_next_group(&groups, &group);) {
		xlist_pending(&list, stream, &group, NULL, XID_MIN, XID_MAX);
		xlist_skip(&list, list.left / 2);
		for (xlist_next_pending(&list, &pending), xlist_consumers(&consumers, stream, &group);
		    xlist_next_consumer(&consumers, &consumer);)
			for (xlist_pending(&list, stream, &group, &consumer, id_of(1), XID_MAX);
			    xlist_next_pending(&list, &pending);)
				xconsumer_name(stream, pending.consumer);
	}
}

static void
remove_groups(struct xstream *stream)
{
	struct xconsumer consumer;
	struct xgroup group;

	if (!xgroup_find(stream, view_text("g"), &group))
		return;
	xpending_remove(stream, &group, id_of(2));
	xstream_begin_change(stream);
	if (xconsumer_find(stream, &group, view_text("one"), &consumer))
		xconsumer_remove(stream, &group, &consumer);
	xgroup_remove(stream, &group);
}

/* Takes a stream with pages apart, and loads the parts into a new one. */
static void
reload(struct xstream *stream)
{
	struct collection collection = collection_open(&store.space, TYPE_STREAM, view_of(NULL, 0));
	struct xstream loaded;

	xstream_open(&loaded, &collection);
	for (uint32_t first = 0, count = 1; stream->paged && count > 0 && first < paged_count(stream->paged) &&
	    first < 4 * ENTRIES; first += count) {
		count = ENTRIES;
		xstream_load(&loaded, &collection, xstream_flatten(stream->paged, first, &count, PART_LEN));
	}
	if (!stream->paged)
		xstream_load(&loaded, &collection, flat);
	xstream_close(&loaded, &collection);
}

static void
take_step(struct xstream *stream, uint32_t step, uint8_t choice)
{
	if (step == 0)
		read_entries(stream, choice);
	else if (step == 1)
		read_groups(stream);
	else if (step == 2)
		add_entries(stream, ENTRIES);
	else if (step == 3)
		deliver(stream, choice & 8 ? "g" : "f");
	else if (step == 4)
		remove_groups(stream);
	else if (step == 5)
		xstream_trim(stream, choice % (xstream_count(stream) + 1), choice & 16);
	else if (step == 6 && stream->paged)
		xstream_copy(stream->paged);
	else if (step == 7)
		reload(stream);
	for (uint32_t i = 0; step == 8 && i < ENTRIES; i += 1 + choice % 3)
		xstream_delete(stream, id_of(i));
}

static void
damage_pages(struct view changes)
{
	uint8_t room[TREE_HEAD_LEN];
	const struct view head = tree_head_write(room, &store.head);

	for (const uint8_t *at = changes.data; at + 3 <= changes.data + changes.len; at += 3) {
		const struct view page = at[0] == 0 ? head : store.pages[at[0] % store.highest + 1];

		if (page.len > 0)
			((uint8_t *)(uintptr_t)page.data)[at[1] % page.len] = at[2];
	}
	store.head = tree_head_read(head, 0);
	store.is_damaged = true;
}

static struct view
damaged_copy(struct view value, struct view changes)
{
	uint8_t *copy = memcpy(malloc(value.len), value.data, value.len);

	for (const uint8_t *at = changes.data; at + 3 <= changes.data + changes.len; at += 3)
		copy[load_le16(at) % value.len] = at[2];
	return view_of(copy, value.len);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct collection collection;
	struct xstream stream;
	struct view rest;

	if (size < 2 || size > 512)
		return 0;
	rest = view_of(data + 1, (uint32_t)size - 1);
	page_store_clear(&store, PAGE_SIZE);
	flat = view_of(NULL, 0);
	open_stream(&stream, &collection);
	add_entries(&stream, 0);
	deliver(&stream, "g");
	deliver(&stream, "h");
	xstream_close(&stream, &collection);
	page_store_save(&store, stream.paged);
	if (data[0] == 255)
		flat = damaged_copy(rest, view_of(rest.data, 0));
	else if (data[0] & 1)
		flat = damaged_copy(flatten_all(stream.paged), rest);
	else
		damage_pages(rest);
	store.source.undo = data[0] % 4 == 2 ? &store.undo : NULL;
	for (uint32_t step = 0; step < STEPS; step++) { /* each begins anew, since a fault ends all work */
		open_stream(&stream, &collection);
		take_step(&stream, step, data[0] / 4);
		xstream_close(&stream, &collection);
		for (const struct page_copy *page = stream.paged ? stream.paged->pages.changed : NULL;
		    page && !store.space.fault; page = page->next)
			CHECK(page->is_freed || page_is_sound(page_bytes(page))); /* a node would not check it again */
		pages_undo(&store.undo);
	}
	free((void *)(uintptr_t)flat.data);
	return 0;
}
