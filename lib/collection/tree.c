/* tree.c - finds places in a tree, and walks through it. */
#include "collection/tree.h"

#include "base/check.h"
#include "collection/stem.h"

static bool
fail_place(struct tree_place *place)
{
	workspace_fail(place->tree->pages->space, FAULT_DAMAGED);
	place->levels = 0;
	return false;
}

/* The steps below return false if the tree is empty, or after a fault. */

static bool
enter_root(struct tree_place *place, struct tree *tree)
{
	struct view page;

	place->tree = tree;
	place->levels = 0;
	if (*tree->root == 0)
		return tree->count > 0 && fail_place(place);
	page = pages_read(tree->pages, *tree->root);
	if (page.len == 0 || entries_level(page) >= TREE_LEVELS_MAX)
		return fail_place(place);
	place->levels = entries_level(page) + 1;
	place->path[entries_level(page)] = (struct tree_step){ page, *tree->root, 0, tree->count };
	return true;
}

/* Goes from a level to the start of the child at its index. */
static inline bool
enter_child(struct tree_place *place, uint32_t level)
{
	const struct tree_step *step = &place->path[level];
	const uint32_t number = entries_child(step->page, step->index);
	const struct view page = pages_read(place->tree->pages, number);

	if (page.len == 0 || entries_level(page) != level - 1)
		return fail_place(place);
	place->path[level - 1] = (struct tree_step){ page, number, 0,
		place->tree->is_counted ? entries_below(step->page, step->index, step->total) : 0 };
	return true;
}

static __attribute__((cold)) bool
seek_long_key(struct tree_place *place, const struct entry_key *key)
{
	bool is_equal;

	for (uint32_t level = place->levels - 1; level > 0; level--) {
		place->path[level].index = stem_search_child(place->tree, place->path[level].page, key);
		if (!enter_child(place, level))
			return false;
	}
	place->path[0].index = stem_search(place->tree, place->path[0].page, key, &is_equal);
	return is_equal;
}

bool
tree_seek(struct tree_place *place, struct tree *tree, const struct entry_key *key)
{
	const struct tree_hints *hints = tree->pages->space->source->hints;
	const struct tree_hint *hint = hints ? &hints->by_front[tree_hint_place(entry_key_front(key))] : NULL;
	const bool has_hint = hint && hint->front == entry_key_front(key);
	bool is_equal;

	if (!enter_root(place, tree))
		return false;
	if (stem_may_matter(tree, key))
		return seek_long_key(place, key);
	for (uint32_t level = place->levels - 1; level > 0; level--) {
		struct tree_step *step = &place->path[level];

		if (has_hint)
			step->index = hint->indexes[(level - 1) % sizeof hint->indexes];
		if (!has_hint || !entries_is_child(step->page, step->index, key))
			step->index = entries_search_child(step->page, key);
		if (!enter_child(place, level))
			return false;
	}
	place->path[0].index = entries_search(place->path[0].page, key, &is_equal);
	return is_equal;
}

/* Chooses the child that has a rank, from the nearer end of the page. Returns the rank within that child. */
static uint32_t
choose_child(struct tree_step *step, uint32_t rank)
{
	const uint32_t last = entries_count(step->page) - 1;
	uint32_t below;

	if (rank > step->total / 2) {
		uint32_t start = step->total;

		for (step->index = last;; step->index--) {
			start -= entries_below(step->page, step->index, step->total);
			if (start <= rank || step->index == 0)
				return rank - start;
		}
	}
	for (; rank > 0 && step->index < last && rank >= (below = entries_below(step->page, step->index, step->total));
	    step->index++)
		rank -= below;
	return rank;
}

void
tree_seek_rank(struct tree_place *place, struct tree *tree, uint32_t rank)
{
	const bool is_end = rank == tree->count;

	CHECK(rank <= tree->count && (tree->is_counted || rank == 0));
	if (!enter_root(place, tree))
		return;
	for (uint32_t level = place->levels - 1; level > 0; level--) {
		rank = choose_child(&place->path[level], rank);
		if (!enter_child(place, level))
			return;
	}
	place->path[0].index = rank;
	if ((uint64_t)rank + !is_end > entries_count(place->path[0].page))
		fail_place(place);
}

uint32_t
tree_rank(const struct tree_place *place)
{
	uint32_t rank = place->levels > 0 ? place->path[0].index : 0;

	for (const struct tree_step *step = place->path + 1; step < place->path + place->levels; step++)
		for (uint32_t i = 0; i < step->index; i++)
			rank += entries_below(step->page, i, step->total);
	return rank < place->tree->count ? rank : place->tree->count;
}

void
tree_seek_mark(struct tree_place *place, struct tree *tree, const struct tree_mark *mark)
{
	if (!enter_root(place, tree))
		return;
	for (uint32_t level = place->levels; level-- > 0;) {
		CHECK(mark->indexes[level] + (level > 0) <= entries_count(place->path[level].page));
		place->path[level].index = mark->indexes[level];
		if (level > 0 && !enter_child(place, level))
			return;
	}
}

struct tree_mark
tree_mark_of(const struct tree_place *place)
{
	struct tree_mark mark = { { 0 } };

	for (uint32_t level = 0; level < place->levels; level++)
		mark.indexes[level] = place->path[level].index;
	return mark;
}

/* --- walks ------------------------------------------------------------------------------------ */

static bool
enter_next_leaf(struct tree_place *place)
{
	uint32_t level = 1;

	while (level < place->levels && place->path[level].index + 1 == entries_count(place->path[level].page))
		level++;
	if (level == place->levels)
		return false;
	place->path[level].index++;
	while (level > 0 && enter_child(place, level))
		level--;
	return level == 0;
}

bool
tree_next(struct tree_place *place, struct entry *entry)
{
	struct tree_step *leaf = place->path;

	if (place->levels == 0 || (leaf->index == entries_count(leaf->page) && !enter_next_leaf(place)))
		return false;
	*entry = entries_at(leaf->page, leaf->index++);
	return true;
}

static bool
enter_previous_leaf(struct tree_place *place)
{
	uint32_t level = 1;

	while (level < place->levels && place->path[level].index == 0)
		level++;
	if (level == place->levels)
		return false;
	for (; level > 0; level--) {
		place->path[level].index--;
		if (!enter_child(place, level))
			return false;
		place->path[level - 1].index = entries_count(place->path[level - 1].page);
	}
	return true;
}

bool
tree_previous(struct tree_place *place, struct entry *entry)
{
	struct tree_step *leaf = place->path;

	if (place->levels == 0 || (leaf->index == 0 && !enter_previous_leaf(place)))
		return false;
	*entry = entries_at(leaf->page, --leaf->index);
	return true;
}
