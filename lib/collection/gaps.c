#include "collection/gaps.h"

#include "base/check.h"
#include "collection/overflow.h"

void
gaps_begin(struct gap_walk *walk, const struct tree_name *name, const uint32_t roots[2], uint32_t pages)
{
	walk->name = *name;
	memcpy(walk->roots, roots, sizeof walk->roots);
	walk->unseen = roots[0] == 0 && roots[1] == 0 && pages <= STRING_LEN_MAX / PAGE_SIZE_DEFAULT ? pages : 0;
	walk->first = 1;
	walk->depth = walk->second = 0;
}

/* The first entry from `index` on that has a reference, or the leaf's count. */
static uint32_t
find_reference(struct view leaf, uint32_t index)
{
	while (index < entries_count(leaf) && !entry_has_reference(entries_at(leaf, index)))
		index++;
	return index;
}

/* Enters the next reference of a value, and passes its entry if that was the last one. */
static void
enter_overflow(struct gap_walk *walk, struct gap_step *step, struct view value)
{
	struct overflow overflow;

	walk->second = value.len == 2 * REFERENCE_LEN && !walk->second;
	step->index += !walk->second;
	if (!overflow_parse(view_after(value, walk->second ? 0 : value.len - REFERENCE_LEN), &overflow))
		return;
	walk->first = overflow.first;
	walk->unseen = overflow_page_count(&overflow);
}

/* Returns 0 if the innermost page has no further child. Then the walk enters its next overflow pages, or leaves it. */
static uint32_t
next_child(struct gap_walk *walk, struct page_source *source)
{
	struct gap_step *step = &walk->path[walk->depth - 1];
	const struct view page = source->find(source, &walk->name, step->number);

	if (page.len > 0 && entries_level(page) > 0 && step->index < entries_count(page))
		return entries_child(page, step->index++);
	if (page.len > 0 && entries_level(page) == 0 &&
	    (step->index = find_reference(page, step->index)) < entries_count(page))
		enter_overflow(walk, step, entries_at(page, step->index).value);
	else
		walk->depth--;
	return 0;
}

static uint32_t
next_root(struct gap_walk *walk)
{
	uint32_t *root = &walk->roots[walk->roots[0] == 0], number = *root;

	*root = 0;
	return number;
}

uint32_t
gaps_step(struct gap_walk *walk, struct page_source *source)
{
	const uint32_t above = walk->depth > 0 ? walk->path[walk->depth - 1].level : TREE_LEVELS_MAX;
	struct view page;
	uint32_t number;

	if (walk->unseen > 0) {
		number = walk->first + --walk->unseen;
		return source->find_bytes(source, &walk->name, number).data ? 0 : number;
	}
	number = walk->depth > 0 ? next_child(walk, source) : next_root(walk);
	if (number == 0)
		return 0;
	page = source->find(source, &walk->name, number);
	if (!page.data)
		return number;
	/* Levels must fall, so that damaged pages cannot lead in a circle. */
	if (page.len > 0 && entries_level(page) < above &&
	    (entries_level(page) > 0 || find_reference(page, 0) < entries_count(page))) {
		CHECK(walk->depth < TREE_LEVELS_MAX);
		walk->path[walk->depth++] = (struct gap_step){ number, entries_level(page), 0 };
	}
	return 0;
}
