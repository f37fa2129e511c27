#include "collection/gaps.h"

#include "base/check.h"

void
gaps_begin(struct gap_walk *walk, const struct tree_name *name, const uint32_t roots[2], uint32_t pages)
{
	walk->name = *name;
	memcpy(walk->roots, roots, sizeof walk->roots);
	walk->unseen = roots[0] == 0 && roots[1] == 0 && pages <= STRING_LEN_MAX / PAGE_SIZE_DEFAULT ? pages : 0;
	walk->depth = 0;
}

/* Returns 0, and leaves the innermost page, if that has no further child. */
static uint32_t
next_child(struct gap_walk *walk, struct page_source *source)
{
	struct gap_step *step = &walk->path[walk->depth - 1];
	const struct view page = source->find(source, &walk->name, step->number);

	if (page.len > 0 && step->index < entries_count(page))
		return entries_child(page, step->index++);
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
	const uint32_t number = walk->depth > 0 ? next_child(walk, source) : next_root(walk);
	struct view page;

	if (walk->unseen > 0)
		return source->find_bytes(source, &walk->name, walk->unseen--).data ? 0 : walk->unseen + 1;
	if (number == 0)
		return 0;
	page = source->find(source, &walk->name, number);
	if (!page.data)
		return number;
	/* Levels must fall, so that damaged pages cannot lead in a circle. */
	if (page.len > 0 && entries_level(page) > 0 && entries_level(page) < above) {
		CHECK(walk->depth < TREE_LEVELS_MAX);
		walk->path[walk->depth++] = (struct gap_step){ number, entries_level(page), 0 };
	}
	return 0;
}
