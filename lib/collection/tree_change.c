/*
 * tree_change.c - inserts into a tree and removes from it, and splits and merges its pages.
 *
 * A stored tree may be damaged, which is a fault. So the assertions cover only what this code guarantees by itself.
 */
#include "collection/tree.h"

#include "base/check.h"
#include "collection/stem.h"

enum {
	LONE_MERGE_LEN = 2048, /* an inner page with one child joins a small one, however small pages should be */
	WORK_PER_CHANGE = 48,
};

static struct workspace *
space_of(const struct tree_place *place)
{
	return place->tree->pages->space;
}

static uint32_t
page_size(const struct tree_place *place)
{
	return space_of(place)->source->page_size;
}

static bool
has_failed(const struct tree_place *place)
{
	return space_of(place)->fault != FAULT_NONE;
}

/* The path leads from the root to a leaf: each page has its level, and is the child that its parent's index names. */
static void
check_path(const struct tree_place *place)
{
	CHECK(place->levels <= TREE_LEVELS_MAX);
	for (uint32_t level = 0; level < place->levels; level++) {
		const struct tree_step *step = &place->path[level];

		CHECK(entries_level(step->page) == level && step->index + (level > 0) <= entries_count(step->page));
		CHECK(step->number ==
		    (level + 1 < place->levels ? entries_child(step[1].page, step[1].index) : *place->tree->root));
	}
}

/* A step's page, with room for `more` bytes. NULL after a fault. */
static struct page_copy *
change_step(struct tree_place *place, struct tree_step *step, uint32_t more)
{
	struct page_copy *page = pages_change(place->tree->pages, step->number, step->page, more);

	if (!page)
		return NULL;
	CHECK(page->number == step->number && !page->is_freed && page->len + more <= page->size);
	step->page = page_bytes(page);
	return page;
}

/* The same for a change of its entries. The caller updates step->page afterwards. */
static struct page_copy *
settle_step(struct tree_place *place, struct tree_step *step, uint32_t more)
{
	struct page_copy *page = change_step(place, step, more);

	if (page)
		entries_settle((struct page_writer){ page->bytes, NULL }, step->total);
	return page;
}

/* A step's page, for a change that moves no byte. */
static struct page_writer
overwrite_step(struct tree_place *place, struct tree_step *step, uint32_t words)
{
	const struct page_writer page = pages_overwrite(place->tree->pages, step->number, step->page, words);

	if (page.bytes)
		step->page.data = page.bytes;
	return page;
}

static struct page_copy *
add_page(struct tree_place *place, uint32_t level, uint32_t more)
{
	struct page_copy *page = pages_add(place->tree->pages, PAGE_HEADER_LEN + more);

	if (page)
		entries_begin(page, level);
	return page;
}

/* The leaf gets `change` more entries. Returns false after a fault. */
static bool
count_change(struct tree_place *place, int change)
{
	if (has_failed(place))
		return false;
	check_path(place);
	place->tree->count += (uint32_t)change;
	for (uint32_t level = 0; place->tree->is_counted && level < place->levels; level++) {
		struct tree_step *step = &place->path[level];
		const struct page_writer page = level > 0 && !entries_is_implicit(step->page, step->index) ?
		    overwrite_step(place, step, COUNT_WORDS) : (struct page_writer){ 0 };

		if (page.bytes && place->tree->is_moving)
			entries_add_below(page, step->index, change);
		else if (page.bytes)
			entries_make_implicit(page, step->index, step->total);
		step->total += (uint32_t)change;
	}
	return workspace_charge(space_of(place), WORK_PER_CHANGE);
}

/* --- splitting -------------------------------------------------------------------------------- */

static void
insert_child(struct page_copy *page, uint32_t index, struct view separator, uint32_t child, uint32_t below)
{
	uint8_t value[CHILD_LEN];

	store_le32(value, child);
	store_le32(value + 4, below);
	entries_insert(page, index, &(struct entry_key){ .front = separator }, view_of(value, sizeof value));
}

static uint32_t
child_len(struct view separator)
{
	return entry_len(&(struct entry_key){ .front = separator }, view_of(NULL, CHILD_LEN));
}

static bool
add_root(struct tree_place *place)
{
	const struct tree_step *old = &place->path[place->levels - 1];
	struct page_copy *root;

	if (place->levels == TREE_LEVELS_MAX)
		workspace_fail(space_of(place), FAULT_TOO_LARGE);
	root = add_page(place, place->levels, child_len(view_of(NULL, 0)));
	if (!root)
		return false;
	insert_child(root, 0, view_of(NULL, 0), old->number, old->total);
	place->path[place->levels++] = (struct tree_step){ page_bytes(root), root->number, 0, old->total };
	*place->tree->root = root->number;
	return true;
}

/* In its parent, a level's page is replaced by `left` and `right`. The path stays at the left one. */
static void
link_pair(struct tree_place *place, uint32_t level, struct tree_step left, struct tree_step right)
{
	struct view separator = entries_at(right.page, 0).key;
	struct tree_step *step = &place->path[level + 1];
	struct page_copy *parent;

	CHECK(left.number != right.number && entries_level(left.page) == level && entries_level(right.page) == level);
	if (level == 0)
		separator =
		    stem_separator(place->tree, entries_at(left.page, entries_count(left.page) - 1).key, separator);
	if ((level + 1 == place->levels && !add_root(place)) ||
	    !(parent = settle_step(place, step, child_len(separator))))
		return;
	CHECK(step->index < entries_count(step->page));
	entries_set_child(parent, step->index, left.number, left.total);
	insert_child(parent, step->index + 1, separator, right.number, right.total);
	step->page = page_bytes(parent);
	place->path[level] = left;
}

static uint32_t
entries_min(struct view page)
{
	return entries_level(page) > 0 ? TREE_CHILDREN_MIN : 1;
}

/* The bytes of the entries from `index` on. */
static uint32_t
len_from(struct view page, uint32_t index)
{
	return entries_start(page, entries_count(page)) - entries_start(page, index) +
	    4 * (entries_count(page) - index);
}

/* Moves up to half of a changed page to a new one on its right. */
static void
split_page(struct tree_place *place, uint32_t level)
{
	struct tree_step left = place->path[level];
	const uint32_t half = left.page.len / 2 < page_size(place) ? left.page.len / 2 : page_size(place);
	const uint32_t count = entries_count(left.page), least = entries_min(left.page);
	struct page_copy *page = settle_step(place, &left, 0), *right;
	uint32_t cut = count - least, moved = 0;

	CHECK(count >= 2 * least);
	while (cut > least && PAGE_HEADER_LEN + len_from(left.page, cut - 1) <= half)
		cut--;
	right = add_page(place, level, len_from(left.page, cut));
	if (!page || !right)
		return;
	for (uint32_t i = cut; place->tree->is_counted && i < count; i++)
		moved += level > 0 ? entries_below(left.page, i, left.total) : 1;
	entries_cut(page, cut, right);
	CHECK(entries_count(page_bytes(page)) >= least && entries_count(page_bytes(right)) >= least &&
	    entries_count(page_bytes(page)) + entries_count(page_bytes(right)) == count);
	if (right->len > VALUE_LEN_MAX)
		workspace_fail(space_of(place), FAULT_TOO_LARGE);
	left.page = page_bytes(page);
	left.total -= moved;
	link_pair(place, level, left, (struct tree_step){ page_bytes(right), right->number, 0, moved });
}

/* A changed inner page may be too long for an item, but too short to be split, if it dates from feature level 10. */
static void
cut_separators(struct tree_place *place, struct tree_step *step)
{
	const uint32_t len = stem_begin(place->tree->pages);
	uint8_t *copy = workspace_take(space_of(place), len, 1);
	struct page_copy *page = copy ? settle_step(place, step, 0) : NULL;

	for (uint32_t i = 0; page && i < entries_count(step->page); i++) {
		const struct view separator = entries_at(step->page, i).key;
		const uint32_t child = entries_child(step->page, i), below = entries_below(step->page, i, step->total);

		if (separator.len <= len)
			continue;
		memcpy(copy, separator.data, len);
		entries_remove(page, i);
		insert_child(page, i, view_of(copy, len), child, below);
		step->page = page_bytes(page);
	}
}

/* Splits what has become too large, from a level upwards. */
static void
split_from(struct tree_place *place, uint32_t level)
{
	for (bool has_split = true; has_split && level < place->levels; level++) {
		struct tree_step *step = &place->path[level];

		if (level > 0 && step->page.len > VALUE_LEN_MAX &&
		    (entries_count(step->page) < 2 * TREE_CHILDREN_MIN || space_of(place)->source->has_level_11))
			cut_separators(place, step);
		for (has_split = false; step->page.len > page_size(place) && !has_failed(place) &&
		    entries_count(step->page) >= 2 * entries_min(step->page); has_split = true)
			split_page(place, level);
		if (step->page.len > VALUE_LEN_MAX)
			workspace_fail(space_of(place), FAULT_TOO_LARGE);
	}
}

/* --- inserting -------------------------------------------------------------------------------- */

/* Makes a leaf of one entry. Returns false after a fault. */
static bool
add_leaf(struct tree_place *place, const struct entry_key *key, struct view value, struct tree_step *leaf)
{
	struct page_copy *page;

	if (PAGE_HEADER_LEN + entry_len(key, value) > VALUE_LEN_MAX)
		workspace_fail(space_of(place), FAULT_TOO_LARGE);
	page = add_page(place, 0, entry_len(key, value));
	if (!page)
		return false;
	entries_insert(page, 0, key, value);
	*leaf = (struct tree_step){ page_bytes(page), page->number, 0, place->tree->is_counted };
	return true;
}

/* A full leaf stays as it is if the entry belongs at one of its ends. So lists have full leaves. */
static void
insert_beside(struct tree_place *place, const struct entry_key *key, struct view value)
{
	struct tree_step old = place->path[0], added;

	CHECK(old.index == 0 || old.index == entries_count(old.page));
	if (!add_leaf(place, key, value, &added))
		return;
	old.total -= added.total;
	if (old.index == 0)
		link_pair(place, 0, added, old);
	else
		link_pair(place, 0, old, added);
	split_from(place, 1);
}

void
tree_insert(struct tree_place *place, const struct entry_key *key, struct view value)
{
	const uint32_t len = entry_len(key, value);
	struct tree_step *leaf = place->path;
	struct page_copy *page;

	if (!count_change(place, 1))
		return;
	if (place->levels == 0) {
		CHECK(*place->tree->root == 0 && place->tree->count == 1);
		*place->tree->root = add_leaf(place, key, value, leaf) ? leaf->number : 0;
	} else if (leaf->page.len + len > page_size(place) &&
	    (leaf->index == 0 || leaf->index == entries_count(leaf->page))) {
		insert_beside(place, key, value);
	} else if ((page = change_step(place, leaf, len)) != NULL) {
		entries_insert(page, leaf->index, key, value);
		leaf->page = page_bytes(page);
		split_from(place, 0);
	}
}

void
tree_replace(struct tree_place *place, const struct entry_key *key, struct view value)
{
	struct tree_step *leaf = place->path;
	struct page_copy *page;

	CHECK(tree_run_len(place) > 0);
	if (tree_entry(place).value.len == value.len && entry_has_reference(tree_entry(place)) == key->has_reference) {
		const struct page_writer same = overwrite_step(place, leaf, value.len / 4 + 1);

		if (same.bytes)
			entries_set_value(same, leaf->index, value);
		return;
	}
	page = change_step(place, leaf, value.len + 4);
	if (!page)
		return;
	check_path(place);
	entries_remove(page, leaf->index);
	entries_insert(page, leaf->index, key, value);
	leaf->page = page_bytes(page);
	split_from(place, 0);
}

/* --- removing --------------------------------------------------------------------------------- */

/* Appends the entries of `right` to `left`. They are children `index` and the next of `parent`. */
static void
join_pages(struct tree_place *place, struct tree_step *parent, uint32_t index, struct tree_step left,
    struct tree_step right)
{
	const uint32_t count = entries_count(left.page) + entries_count(right.page);
	struct page_copy *above = settle_step(place, parent, 0);
	const struct view separator = entries_at(parent->page, index + 1).key;
	struct page_copy *page = settle_step(place, &left, right.page.len + separator.len);

	if (has_failed(place))
		return;
	CHECK(left.number != right.number && entries_level(left.page) == entries_level(right.page));
	CHECK(entries_child(parent->page, index) == left.number &&
	    entries_child(parent->page, index + 1) == right.number);
	for (uint32_t i = 0; i < entries_count(right.page); i++) {
		const struct entry entry = entries_at(right.page, i);
		const struct entry_key key = entry_key_of(entry);
		const uint32_t end = entries_count(page_bytes(page));

		if (entries_level(right.page) == 0)
			entries_insert(page, end, &key, entry.value);
		else
			insert_child(page, end, i == 0 ? separator : entry.key, entries_child(right.page, i),
			    entries_below(right.page, i, right.total));
	}
	CHECK(entries_count(page_bytes(page)) == count);
	pages_free(place->tree->pages, right.number);
	entries_set_child(above, index, left.number, left.total + right.total);
	entries_remove(above, index + 1);
	parent->page = page_bytes(above);
}

/* Merges a level's page with a neighbour if both are small. Returns whether it has. */
static bool
merge_page(struct tree_place *place, uint32_t level)
{
	struct tree_step *parent = &place->path[level + 1], own = place->path[level], other = { 0 };
	const uint32_t index = parent->index > 0 ? parent->index - 1 : 1;
	const bool is_lone = level > 0 && entries_count(own.page) == 1;

	if (entries_count(parent->page) < 2 || (own.page.len >= page_size(place) / 4 && !is_lone))
		return false;
	other.number = entries_child(parent->page, index);
	other.page = pages_read(place->tree->pages, other.number);
	other.total = place->tree->is_counted ? entries_below(parent->page, index, parent->total) : 0;
	if (other.page.len == 0 || entries_level(other.page) != level || other.number == own.number) {
		workspace_fail(space_of(place), FAULT_DAMAGED);
		return false;
	}
	if (own.page.len + other.page.len + entries_at(parent->page, parent->index + (index > parent->index)).key.len >
	    (is_lone && entries_count(other.page) <= TREE_CHILDREN_MIN ? LONE_MERGE_LEN : page_size(place) / 4 * 3))
		return false;
	if (index < parent->index)
		join_pages(place, parent, index, other, own);
	else
		join_pages(place, parent, parent->index, own, other);
	return !has_failed(place);
}

static void
drop_lone_roots(struct tree_place *place)
{
	struct view page = place->path[place->levels - 1].page;

	while (page.len > 0 && entries_level(page) > 0 && entries_count(page) == 1) {
		pages_free(place->tree->pages, *place->tree->root);
		*place->tree->root = entries_child(page, 0);
		page = pages_read(place->tree->pages, *place->tree->root);
	}
}

void
tree_remove_run(struct tree_place *place, uint32_t count)
{
	struct page_copy *page;
	uint32_t level = 0;

	if (place->tree->count < count)
		workspace_fail(space_of(place), FAULT_DAMAGED);
	if (!count_change(place, -(int)count))
		return;
	CHECK(place->levels > 0 && count > 0 && count <= tree_run_len(place));
	/* A page that becomes empty is one entry of its parent. */
	for (; level < place->levels && entries_count(place->path[level].page) == count; level++, count = 1)
		pages_free(place->tree->pages, place->path[level].number);
	if (level == place->levels) {
		*place->tree->root = 0;
		return;
	}
	page = settle_step(place, &place->path[level], 0);
	if (!page)
		return;
	for (; count > 0; count--)
		entries_remove(page, place->path[level].index);
	CHECK(entries_count(page_bytes(page)) > 0);
	place->path[level].page = page_bytes(page);
	while (level + 1 < place->levels && merge_page(place, level))
		level++;
	drop_lone_roots(place);
}

void
tree_remove(struct tree_place *place)
{
	tree_remove_run(place, 1);
}
