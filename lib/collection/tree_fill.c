#include "collection/tree_fill.h"

#include "base/check.h"
#include "collection/stem.h"

enum { WORK_PER_ENTRY = 24, WORK_PER_FILTERED = 12, ENTRY_LEN_MIN = 5 };

static struct workspace *
space_of(const struct tree_filler *filler)
{
	return filler->tree->pages->space;
}

static uint32_t
page_size(const struct tree_filler *filler)
{
	return space_of(filler)->source->page_size;
}

/* --- filling ---------------------------------------------------------------------------------- */

void
tree_fill_begin(struct tree_filler *filler, struct tree *tree)
{
	*filler = (struct tree_filler){ .tree = tree };
	filler->ends = workspace_take(space_of(filler), page_size(filler) / ENTRY_LEN_MIN + 1, sizeof *filler->ends);
}

/* The level's open page, with room for `len` more bytes. NULL after a fault. */
static struct page_copy *
make_room(struct tree_filler *filler, uint32_t level, uint32_t len)
{
	struct pages *pages = filler->tree->pages;
	struct page_copy *page = filler->levels[level].page;
	const uint32_t needed = (page ? page->len : PAGE_HEADER_LEN) + len;
	const uint32_t size = needed + PAGE_SPARE_LEN < page_size(filler) ? page_size(filler) - PAGE_SPARE_LEN : needed;

	if (needed > VALUE_LEN_MAX || level == TREE_LEVELS_MAX)
		workspace_fail(pages->space, FAULT_TOO_LARGE);
	if (pages->space->fault != FAULT_NONE)
		return NULL;
	if (page)
		return needed <= page->size ? page : pages_change(pages, page->number, page_bytes(page), len);
	page = filler->freed ? pages_reuse(pages, &filler->freed, size) : pages_add(pages, size);
	if (!page)
		return NULL;
	entries_begin(page, level);
	page->is_filled = true;
	filler->levels[level] = (struct open_page){ .page = page };
	return page;
}

static bool
is_full(const struct tree_filler *filler, uint32_t level, uint32_t len)
{
	const struct page_copy *page = filler->levels[level].page;

	return page && page->len + len > page_size(filler) &&
	    entries_count(page_bytes(page)) >= (level > 0 ? TREE_CHILDREN_MIN : 1);
}

/* Appends a child to a level. A page that is full for it becomes a child of the next level. */
static void
add_child(struct tree_filler *filler, uint32_t level, struct view separator, uint32_t number, uint32_t total)
{
	for (bool has_closed = true; has_closed; level++) {
		struct open_page *open = &filler->levels[level], closed = *open;
		uint8_t value[CHILD_LEN];
		struct entry_key key = { .front = separator };
		struct page_copy *page;

		has_closed = is_full(filler, level, entry_len(&key, view_of(value, sizeof value)));
		if (has_closed)
			open->page = NULL;
		if (!open->page)
			key.front.len = 0; /* the first key has no meaning */
		page = make_room(filler, level, entry_len(&key, view_of(value, sizeof value)));
		if (!page)
			return;
		if (entries_count(page_bytes(page)) == 0)
			open->separator = separator;
		store_le32(value, number);
		store_le32(value + 4, filler->tree->is_counted ? total : 0);
		entries_insert(page, entries_count(page_bytes(page)), &key, view_of(value, sizeof value));
		open->total += total;
		separator = closed.separator;
		number = has_closed ? closed.page->number : 0;
		total = closed.total;
	}
}

/* The leaf does not change any more, so its keys can stand for separators. */
static void
add_leaf(struct tree_filler *filler, uint32_t number, struct view leaf)
{
	const uint32_t count = entries_count(leaf);

	add_child(filler, 1, stem_separator(filler->tree, filler->last_key, entries_at(leaf, 0).key), number, count);
	filler->last_key = entries_at(leaf, count - 1).key;
	filler->count += count;
}

static void
close_leaf(struct tree_filler *filler)
{
	struct page_copy *page = filler->levels[0].page;

	filler->levels[0].page = NULL;
	if (!page)
		return;
	entries_end_gathering(page, filler->ends);
	add_leaf(filler, page->number, page_bytes(page));
}

void
tree_fill_add(struct tree_filler *filler, const struct entry_key *key, struct view value)
{
	const uint32_t len = entry_len(key, value);
	struct page_copy *page;

	if (!workspace_charge(space_of(filler), WORK_PER_ENTRY + len / 8))
		return;
	if (is_full(filler, 0, len))
		close_leaf(filler);
	page = make_room(filler, 0, len);
	if (page)
		entries_gather(page, filler->ends, key, value);
}

void
tree_fill_end(struct tree_filler *filler)
{
	struct tree *tree = filler->tree;

	close_leaf(filler);
	*tree->root = 0;
	tree->count = filler->count;
	for (const struct open_page *open = filler->levels + 1; open->page && !space_of(filler)->fault; open++) {
		const struct view page = page_bytes(open->page);

		if (open[1].page) {
			add_child(filler, entries_level(page) + 1, open->separator, open->page->number, open->total);
		} else if (entries_count(page) == 1) { /* the only leaf needs no parent */
			*tree->root = entries_child(page, 0);
			pages_free(tree->pages, open->page->number);
		} else {
			*tree->root = open->page->number;
		}
	}
}

/* --- filtering -------------------------------------------------------------------------------- */

struct filter {
	struct tree_filler filler;
	bool (*stays)(void *context, struct entry entry);
	void *context;
	uint32_t asked;
};

static void
copy_entry(struct tree_filler *filler, struct entry entry)
{
	const struct entry_key key = entry_key_of(entry);

	tree_fill_add(filler, &key, entry.value);
}

static void
filter_leaf(struct filter *filter, uint32_t number, struct view leaf)
{
	struct tree_filler *filler = &filter->filler;
	const struct page_copy *open = filler->levels[0].page;
	const uint32_t count = entries_count(leaf);
	uint32_t first_gone = 0;

	if (!workspace_charge(space_of(filler), (uint64_t)count * WORK_PER_FILTERED))
		return;
	filter->asked += count;
	while (first_gone < count && filter->stays(filter->context, entries_at(leaf, first_gone)))
		first_gone++;
	/* A small rest of the leaves before takes this one in, as a removal would merge them. */
	if (first_gone == count && !(open && open->len < page_size(filler) / 4 &&
	    open->len + leaf.len <= page_size(filler))) {
		close_leaf(filler);
		add_leaf(filler, number, leaf);
		return;
	}
	pages_recycle(filler->tree->pages, number, &filler->freed);
	for (uint32_t i = 0; i < count; i++)
		if (i < first_gone || (i > first_gone && filter->stays(filter->context, entries_at(leaf, i))))
			copy_entry(filler, entries_at(leaf, i));
}

/* Returns false after a fault. A damaged tree may lead to a page twice, which is then freed or filled. */
static bool
enter_page(struct filter *filter, struct tree_step *step, uint32_t number, uint32_t level)
{
	struct pages *pages = filter->filler.tree->pages;
	const struct page_copy *changed = pages_find_changed(pages, number);

	*step = (struct tree_step){ .page = pages_read(pages, number), .number = number };
	if (step->page.len == 0 || entries_level(step->page) != level || (changed && changed->is_filled))
		workspace_fail(pages->space, FAULT_DAMAGED);
	return pages->space->fault == FAULT_NONE;
}

void
tree_filter(struct tree *tree, bool (*stays)(void *context, struct entry entry), void *context)
{
	struct filter filter = { .stays = stays, .context = context };
	struct workspace *space = tree->pages->space;
	struct tree_place place;
	uint32_t level;

	tree_seek_rank(&place, tree, 0);
	tree_fill_begin(&filter.filler, tree);
	for (level = 0; level < place.levels && space->fault == FAULT_NONE;) {
		struct tree_step *step = &place.path[level];

		if (level > 0 && step->index < entries_count(step->page)) {
			if (enter_page(&filter, step - 1, entries_child(step->page, step->index), level - 1))
				level--;
			continue;
		}
		if (level == 0)
			filter_leaf(&filter, step->number, step->page);
		else
			pages_recycle(tree->pages, step->number, &filter.filler.freed);
		if (++level < place.levels)
			place.path[level].index++;
	}
	if (filter.asked != tree->count)
		workspace_fail(space, FAULT_DAMAGED);
	tree_fill_end(&filter.filler);
}
