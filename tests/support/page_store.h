/*
 * page_store.h - the pages of one large collection in an array, for tests of lib/collection.
 *
 * Threads: one. Memory: malloc; each page is exactly as long as its contents, for the sanitizer.
 */
#ifndef TESTS_PAGE_STORE_H
#define TESTS_PAGE_STORE_H

#include <stdlib.h>

#include "base/check.h"
#include "collection/gaps.h"
#include "collection/paged.h"

enum { PAGE_STORE_PAGES = 1 << 20, PAGE_STORE_REGION_LEN = 32 << 20 };

struct page_store {
	struct page_source source;
	struct tree_head head; /* its count is 0 while nothing is stored */
	uint32_t count, highest;
	uint64_t written; /* bytes of the last save */
	bool is_damaged;  /* the test has written into pages */
	struct page_undo undo;
	struct allowance allowance;
	struct workspace space;
	struct view pages[PAGE_STORE_PAGES];
	uint64_t region[PAGE_STORE_REGION_LEN / 8];
};

static inline struct view
page_store_find(struct page_source *source, const struct tree_name *name, uint32_t number)
{
	const struct page_store *store = (struct page_store *)(void *)source;
	const struct view page = number < PAGE_STORE_PAGES ? store->pages[number] : view_of(NULL, 0);

	(void)name;
	return view_of(page.data, !store->is_damaged || page_is_sound(page) ? page.len : 0);
}

static inline struct view
page_store_find_bytes(struct page_source *source, const struct tree_name *name, uint32_t number)
{
	(void)name;
	return number < PAGE_STORE_PAGES ? ((struct page_store *)(void *)source)->pages[number] : view_of(NULL, 0);
}

/* An empty view removes the page. */
static inline void
page_store_put(struct page_store *store, uint32_t number, struct view page)
{
	const void *copy = page.len > 0 ? memcpy(malloc(page.len), page.data, page.len) : NULL;

	CHECK(number < PAGE_STORE_PAGES);
	store->count += (uint32_t)(page.len > 0) - (uint32_t)(store->pages[number].len > 0);
	store->highest = number > store->highest ? number : store->highest;
	free((void *)(uintptr_t)store->pages[number].data);
	store->pages[number] = view_of(copy, page.len);
}

static inline void
page_store_clear(struct page_store *store, uint32_t page_size)
{
	for (uint32_t number = 0; number <= store->highest; number++)
		page_store_put(store, number, view_of(NULL, 0));
	store->highest = 0;
	store->is_damaged = false;
	store->head = (struct tree_head){ 0 };
	store->source = (struct page_source){ .find = page_store_find, .find_bytes = page_store_find_bytes,
		.page_size = page_size };
}

/* Begins a command. */
static inline struct paged *
page_store_open(struct page_store *store, enum value_type type)
{
	store->undo.count = 0;
	store->allowance = (struct allowance){ .left = 1 << 30 };
	store->space = (struct workspace){ .region = writer_of(store->region, sizeof store->region),
		.allowance = &store->allowance, .source = &store->source, .seed_of_ids = 1 };
	if (store->head.count > 0)
		return paged_open(&store->space, type, &store->head);
	return paged_create(&store->space, type, view_of(NULL, 0));
}

/* Ends a command that had no fault. */
static inline void
page_store_save(struct page_store *store, const struct paged *paged)
{
	CHECK(store->space.fault == FAULT_NONE);
	store->written = 0;
	for (const struct page_copy *page = paged->pages.changed; page; page = page->next) {
		if (!page_has_changed(page))
			continue;
		CHECK(page->is_freed || page->is_overflow || page_is_sound(view_of(page->bytes, page->len)));
		page_store_put(store, page->number, view_of(page->bytes, page->is_freed ? 0 : page->len));
		store->written += store->pages[page->number].len;
	}
	store->head = paged->pages.head;
}

/* The number of the only page that a walk misses, or 0. */
static inline uint32_t
page_store_find_gap(struct page_store *store)
{
	uint32_t gap = 0, number;
	struct gap_walk walk;

	for (gaps_begin(&walk, &store->head.name, store->head.roots, store->head.pages); !gaps_have_ended(&walk);)
		if ((number = gaps_step(&walk, &store->source)) != 0) {
			CHECK(gap == 0);
			gap = number;
		}
	return gap;
}

/* A page that no tree or reference names would not be missed. */
static inline void
page_store_check_names(struct page_store *store)
{
	CHECK(store->head.pages == store->count && page_store_find_gap(store) == 0);
	for (uint32_t number = 1; number <= store->highest; number++) {
		const struct view page = store->pages[number];

		store->pages[number] = view_of(NULL, 0);
		CHECK(!page.data || page_store_find_gap(store) == number);
		store->pages[number] = page;
	}
}

#endif
