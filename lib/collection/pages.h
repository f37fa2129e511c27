/*
 * pages.h - the pages of one large collection during one command: those that it reads, and copies of those it changes.
 *
 * Purpose: nothing is stored before the command has succeeded. Its caller then stores the list `changed`.
 * Threads: one worker. Memory: the workspace; pages that are only read are borrowed for the command.
 */
#ifndef COLLECTION_PAGES_H
#define COLLECTION_PAGES_H

#include "base/tree_format.h"
#include "collection/workspace.h"

enum {
	PAGE_SIZE_DEFAULT = 512,
	PAGE_SIZE_ORDINARY = 256, /* with smaller pages every collection has them, however small it is */
	PAGES_RECENT = 32,
	PAGE_SPARE_LEN = 192,     /* a page's first copy has so much more room than was asked for */
};

/* Where stored pages come from. */
struct page_source {
	/* Returns a view without data if the page is missing. */
	struct view (*find)(struct page_source *source, const struct tree_name *name, uint32_t number);
	/* Whether pages of so many bytes may be written. NULL: any may. */
	bool (*expect)(struct page_source *source, uint64_t bytes);
	uint64_t room;      /* bytes that copies may still take in the place of larger collections */
	uint32_t removable_pages; /* a step may change about so many */
	uint32_t page_size; /* a page with several entries is split beyond it */
	bool may_store;     /* false: no further collection may get pages */
	bool is_reluctant;  /* only one that outgrows a flat value gets them */
	bool has_created;   /* one has got them */
};

struct page_copy {
	uint8_t *bytes;
	struct view stored; /* empty if it is new */
	uint32_t number, len, size;
	bool is_new, is_freed;
	bool is_filled; /* by tree_fill.h */
	struct page_copy *next, *next_freed;
};

struct pages {
	struct workspace *space;
	struct tree_head head;
	bool is_stored;            /* false: the command has created the collection */
	struct page_copy *changed; /* newest first */
	/* private */
	struct page_copy **table;  /* the same by number, with linear probing */
	uint32_t changed_count, places;
	uint32_t recent_numbers[PAGES_RECENT];
	struct view recent[PAGES_RECENT];
};

void pages_open(struct pages *pages, struct workspace *space, const struct tree_head *head, bool is_stored);

/* The view is empty after a fault. That of a changed page lasts until its next change. */
struct view pages_read(struct pages *pages, uint32_t number);
/* These two return a page with room for `more` bytes behind `len`, or NULL after a fault. */
struct page_copy *pages_change(struct pages *pages, uint32_t number, uint32_t more);
struct page_copy *pages_add(struct pages *pages, uint32_t more);
void pages_free(struct pages *pages, uint32_t number);
/* Frees a page into a list; takes one from there in place of pages_add(). Views of its former bytes stay valid. */
void pages_recycle(struct pages *pages, uint32_t number, struct page_copy **freed);
struct page_copy *pages_reuse(struct pages *pages, struct page_copy **freed, uint32_t more);
/* NULL if the command has not changed the page. */
struct page_copy *pages_find_changed(const struct pages *pages, uint32_t number);

/* Changes may cancel each other out. */
static inline bool
page_has_changed(const struct page_copy *page)
{
	return page->is_freed ? !page->is_new : !view_equal(page->stored, view_of(page->bytes, page->len));
}

#endif
