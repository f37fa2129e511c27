/*
 * Damages the pages and the head of a large collection, and then reads and changes it. Logs and peers bring pages, and
 * any protocol can store a head. No operation may leave a page, or go on without end.
 *
 * The first byte chooses the type, whether fields expire, and whether there are overflow pages. Each three
 * bytes behind it are a page (0: the head), a place in it, and a byte.
 */
#include "collection/field_expiry.h"
#include "collection/flatten.h"
#include "collection/gaps.h"
#include "collection/paged_bulk.h"
#include "collection/probe.h"
#include "tests/support/page_store.h"

enum { ELEMENTS = 60, PAGE_SIZE = 64, WORK = 1 << 20 };

static struct page_store store;

static void
put(struct paged *paged, uint8_t number)
{
	static const uint8_t zeros[256];
	const uint8_t name[3] = { number, number, number };
	const bool overflows = number % 8 == 5;
	const struct view member = view_of(name, 1 + number % 3), large = view_of(zeros, number | PAGE_SIZE);

	if (paged->type == TYPE_LIST)
		paged_insert_at(paged, (uint32_t)(number % (paged_count(paged) + 1ull)), overflows ? large : member);
	else
		paged_put(paged, &(struct paged_element){ { .member = member, .score = number % 7 },
		    overflows && paged->type == TYPE_HASH ? large : view_of(name, paged->type == TYPE_HASH), NULL });
}

static void
set_dates(struct paged *hash, uint8_t first)
{
	for (uint8_t number = first; number < ELEMENTS && store.space.fault == FAULT_NONE; number += 2)
		field_expiry_set(hash, view_of((uint8_t[]){ number, number, number }, 1 + number % 3),
		    first + number % 9u);
}

static void
remove_one(struct paged *paged, uint8_t number)
{
	const uint8_t name[3] = { number, number, number };

	if (paged->type != TYPE_LIST)
		paged_remove(paged, view_of(name, 1 + number % 3));
	else if (paged_count(paged) > 0)
		paged_remove_at(paged, number % paged_count(paged));
}

static void
read_all(struct paged *paged, uint8_t choice)
{
	uint32_t count = ELEMENTS;
	struct paged_element element;
	struct paged_scan scan;
	struct paged_walk walk;

	paged_walk(&walk, paged, 0);
	flatten_walk(&walk, &count, VALUE_LEN_MAX);
	if (paged->type >= TYPE_SORTED_SET)
		for (paged_walk(&walk, paged, choice % paged_count(paged)); paged_next(&walk, true, &element);)
			;
	if (paged->type == TYPE_SORTED_SET)
		paged_rank(paged, &(struct bound){ .by = choice % 3, .at.score = choice % 7 });
	if (paged->type == TYPE_LIST)
		return;
	paged_sample(paged, choice, &element);
	for (paged_scan(&scan, paged, (uint64_t)choice << 24, 20); paged_scan_next(&scan, &element);)
		;
}

static bool
alternates(void *context, const struct paged_element *element)
{
	uint32_t *count = context;

	(void)element;
	return ++*count / 5 % 2;
}

static void
find_gaps(void)
{
	struct gap_walk walk;

	gaps_begin(&walk, &store.head.name, store.head.roots, 0);
	for (uint32_t steps = 0; steps < 10 * ELEMENTS && !gaps_have_ended(&walk); steps++)
		gaps_step(&walk, &store.source);
}

/* Leaves hints for the changes that follow. */
static void
send_probes(uint8_t number)
{
	static struct tree_hints hints;
	struct probe probe;
	double score;

	memset(&hints, 0, sizeof hints);
	store.source.hints = &hints;
	for (uint32_t tree = 0; tree < 2; tree++) {
		struct view page = page_store_find(&store.source, NULL, store.head.roots[tree]);

		if (tree == 0)
			probe_member(&probe, store.head.name.id, view_of(&number, 1));
		else
			probe_score(&probe, number % 7, view_of(&number, 1));
		for (uint32_t level = 0; level < TREE_LEVELS_MAX && page.len > 0 && probe_level(page) > 0; level++)
			page = page_store_find(&store.source, NULL, probe_child(&probe, page, &hints));
		if (page.len > 0 && probe_level(page) == 0)
			probe_find_score(&probe, page, &score);
	}
}

static bool
damage(enum value_type type, struct view changes)
{
	uint8_t room[TREE_HEAD_LEN_MAX];
	const struct view head = tree_head_write(room, &store.head);

	for (const uint8_t *at = changes.data; at + 3 <= changes.data + changes.len; at += 3) {
		const struct view page = at[0] == 0 ? head : store.pages[at[0] % store.highest + 1];

		if (page.len > 0)
			((uint8_t *)(uintptr_t)page.data)[at[1] % page.len] = at[2];
	}
	store.head = tree_head_read(head, 0);
	store.is_damaged = true;
	return type_of(type_head_flags(type), head) == type;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	enum value_type type;
	struct paged *paged;
	bool has_dates;

	if (size < 1 || size > 256)
		return 0;
	type = TYPE_HASH + data[0] % 4;
	has_dates = type == TYPE_HASH && data[0] & 8;
	page_store_clear(&store, PAGE_SIZE);
	paged = page_store_open(&store, type);
	for (uint32_t i = 0; i < ELEMENTS; i++)
		put(paged, (uint8_t)i);
	if (has_dates)
		set_dates(paged, 0);
	page_store_save(&store, paged);
	if (!damage(type, view_of(data + 1, (uint32_t)size - 1)))
		return 0;
	find_gaps();
	send_probes(data[0] / 4);
	store.source.undo = data[0] & 4 ? &store.undo : NULL;
	for (uint32_t step = 0; step < 6; step++) { /* each begins anew, since a fault ends all work */
		paged = page_store_open(&store, type);
		store.allowance.left = WORK;
		if (!paged)
			break;
		if (has_dates && step < 3)
			field_expiry_hide(paged, data[0] / 32);
		if (has_dates && step == 3)
			field_expiry_purge(paged, data[0] / 16, ELEMENTS);
		if (has_dates && step == 5)
			set_dates(paged, 1);
		if (step == 0 && paged_count(paged) > 0)
			read_all(paged, data[0]);
		if (step == 3 && type >= TYPE_SORTED_SET)
			paged_remove_range(paged, data[0] / 16 % paged_count(paged) / 2, paged_count(paged) / 2);
		if (step == 4)
			paged_copy(paged);
		if (step == 5 && type != TYPE_SORTED_SET)
			paged_filter(paged, alternates, &(uint32_t){ data[0] });
		for (uint32_t i = 0; (step == 1 || step == 2) && i < ELEMENTS && store.space.fault == FAULT_NONE;
		    i++)
			(step == 1 ? put : remove_one)(paged, (uint8_t)(i + data[0] / 4 * (step == 1)));
		for (const struct page_copy *page = paged->pages.changed; page && !store.space.fault; page = page->next)
			/* A node would not check the page again. */
			CHECK(page->is_freed || page->is_overflow || page_is_sound(page_bytes(page)));
		pages_undo(&store.undo);
	}
	return 0;
}
