/*
 * pages.h - the pages of one large collection during one command: those that it reads, and copies of those it changes.
 *
 * Purpose: nothing is stored before the command has succeeded. Its caller then stores the list `changed`.
 *   If the caller provides an undo log, counts and short values are overwritten in the stored pages instead. No byte
 *   moves there, so views of members stay valid.
 * Threads: one worker. Memory: the workspace; pages that are only read are borrowed for the command.
 */
#ifndef COLLECTION_PAGES_H
#define COLLECTION_PAGES_H

#include "base/tree_format.h"
#include "collection/workspace.h"

enum {
	PAGE_SIZE_DEFAULT = 512,
	PAGE_SIZE_ORDINARY = 256, /* with smaller pages every collection has them, however small it is */
	WORK_PER_PAGE = 64,       /* that is read */
	PAGE_SPARE_LEN = 192,     /* a page's first copy has so much more room than was asked for */
	UNDO_WORDS = 64,
	TREE_HINT_BITS = 9,
};

/* What a command has overwritten in stored pages. */
struct page_undo {
	uint32_t count;
	struct undo_word {
		uint8_t *page;
		uint32_t at, word;
	} words[UNDO_WORDS];
};

/* The children that probes (probe.h) have chosen lately. A search tries those first. */
struct tree_hints {
	struct tree_hint {
		uint64_t front;      /* of the key */
		uint8_t indexes[8];  /* by level, from 1 on */
	} by_front[1 << TREE_HINT_BITS];
};

/* Where stored pages come from. */
struct page_source {
	/* The view has no data if the page is missing, and no length unless page_is_sound(). */
	struct view (*find)(struct page_source *source, const struct tree_name *name, uint32_t number);
	/* The same for a string's pages and overflow pages, which have no format. */
	struct view (*find_bytes)(struct page_source *source, const struct tree_name *name, uint32_t number);
	const struct tree_hints *hints; /* may be NULL */
	struct page_undo *undo; /* NULL: stored pages are only read */
	/* Whether pages with this total size may be written. NULL: there is no limit. */
	bool (*expect)(struct page_source *source, uint64_t bytes);
	/* A keyed hash. A client that could guess an id could store a head that has another key's pages. NULL: none. */
	uint64_t (*conceal)(const struct page_source *source, uint64_t id);
	uint64_t date_ms;   /* the time of the command, which decides whether a field has expired (field_expiry.h) */
	uint64_t room;      /* bytes still allowed for smaller copies that replace large collections */
	uint32_t removable_pages; /* about how many pages one step may change */
	uint32_t page_size; /* a page with several entries is split when it exceeds this size */
	bool stays_flat;    /* convert a collection to pages only if it no longer fits into a flat value */
	bool has_level_11;  /* the formats of that feature level may be stored (stem.h) */
	bool has_created;   /* a collection has been converted to pages */
};

struct page_copy {
	uint8_t *bytes;
	struct view stored; /* empty if it is new */
	uint32_t number, len, size;
	bool is_new, is_freed;
	bool is_overflow;    /* its bytes are borrowed, and have no format */
	bool is_filled;      /* by tree_fill.h */
	bool stays_in_place; /* for the caller: the bytes will go back to `stored` */
	struct page_copy *next, *next_freed;
};

struct pages {
	struct workspace *space;
	struct tree_head head;
	bool is_stored;            /* false: the command has created the collection */
	struct page_copy *changed; /* newest first */
	uint64_t edits;            /* rises with each change */
	/* private */
	uint64_t changed_bits;     /* number % 64 of each one in `changed` */
	struct page_copy **table;  /* the same by number, with linear probing; NULL while they are few */
	uint32_t changed_count, places;
};

/* A page in which bytes may be overwritten, after page_note_overwrite(). */
struct page_writer {
	uint8_t *bytes; /* NULL after a fault */
	struct page_undo *undo;
};

/* Whether a page has the format of entries.h. All functions of this folder rely on that, and keep it so. */
bool page_is_sound(struct view page);

void pages_open(struct pages *pages, struct workspace *space, const struct tree_head *head, bool is_stored);

/* The slow path of pages_read(). */
struct view pages_read_changed(struct pages *pages, uint32_t number);

static inline struct view
pages_read_stored(struct pages *pages, uint32_t number)
{
	struct workspace *space = pages->space;
	struct view page = { 0 };

	if (workspace_charge(space, WORK_PER_PAGE) && pages->is_stored)
		page = space->source->find(space->source, &pages->head.name, number);
	if (__builtin_expect(page.len == 0, 0))
		workspace_fail(space, page.data ? FAULT_DAMAGED : FAULT_MISSING);
	return page;
}

/* The view is empty after a fault. That of a changed page lasts until its next change. */
static inline struct view
pages_read(struct pages *pages, uint32_t number)
{
	return pages->changed_bits >> number % 64 & 1 ? pages_read_changed(pages, number) :
	    pages_read_stored(pages, number);
}

/*
 * These two return a page with room for `more` bytes behind `len`, or NULL after a fault. `page` is what pages_read()
 * has returned at some time.
 */
struct page_copy *pages_change(struct pages *pages, uint32_t number, struct view page, uint32_t more);
struct page_copy *pages_add(struct pages *pages, uint32_t more);
/* Makes sound bytes from elsewhere a page of a collection that is never stored. Returns its number, or 0. */
uint32_t pages_borrow(struct pages *pages, struct view bytes);
/* Makes overflow pages of borrowed bytes. Their numbers are consecutive. Returns the first one, or 0 after a fault. */
uint32_t pages_add_overflow(struct pages *pages, struct view bytes, uint32_t page_len);
/* As pages_read(), for one of those. */
struct view pages_read_overflow(struct pages *pages, uint32_t number);
/* For a change of at most `words` words that moves no byte. */
struct page_writer pages_overwrite(struct pages *pages, uint32_t number, struct view page, uint32_t words);
void pages_free(struct pages *pages, uint32_t number);
/* Frees a page into a list; takes one from there in place of pages_add(). Views of its former bytes stay valid. */
void pages_recycle(struct pages *pages, uint32_t number, struct page_copy **freed);
struct page_copy *pages_reuse(struct pages *pages, struct page_copy **freed, uint32_t more);
/* NULL if the command has not changed the page. */
struct page_copy *pages_find_changed(const struct pages *pages, uint32_t number);

static inline void
page_note_overwrite(struct page_writer page, uint32_t at)
{
	if (page.undo)
		page.undo->words[page.undo->count++] = (struct undo_word){ page.bytes, at, load_le32(page.bytes + at) };
}

/* Restores the stored pages, and empties the log. */
void pages_undo(struct page_undo *undo);

/* Changes may cancel each other out. */
static inline bool
page_has_changed(const struct page_copy *page)
{
	return page->is_freed ? !page->is_new : !view_equal(page->stored, view_of(page->bytes, page->len));
}

#endif
