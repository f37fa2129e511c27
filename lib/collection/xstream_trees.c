#include "collection/xstream_trees.h"

#include "base/check.h"
#include "collection/xstream_large.h"

void
xstream_insert(struct tree_place *place, const struct entry_key *key, struct view value)
{
	struct pages *pages = place->tree->pages;
	const uint32_t len = entry_len(key, value);

	if (len > PAGED_ELEMENT_MAX) /* such an entry would have overflow pages */
		workspace_fail(pages->space, FAULT_LONG_NAME);
	if (++pages->head.count > PAGED_COUNT_MAX)
		workspace_fail(pages->space, FAULT_TOO_MANY);
	pages->head.flat_len += len;
	tree_insert(place, key, value);
}

void
xstream_remove_run(struct tree_place *place, uint32_t count)
{
	struct pages *pages = place->tree->pages;
	const struct tree_step *leaf = place->path;

	if (!workspace_charge(pages->space, WORK_PER_STREAM_STEP))
		return;
	for (uint32_t i = leaf->index; pages->head.overflows > 0 && i < leaf->index + count; i++)
		if (entry_has_reference(entries_at(leaf->page, i)))
			xstream_free_text(pages, entries_at(leaf->page, i).value);
	pages->head.count -= count;
	pages->head.flat_len -= 4ull * count + entries_start(leaf->page, leaf->index + count) -
	    entries_start(leaf->page, leaf->index);
	tree_remove_run(place, count);
}

void
xstream_remove_range(struct tree *tree, uint32_t from, uint32_t count)
{
	const struct workspace *space = tree->pages->space;
	struct tree_place place;

	for (uint32_t run; count > 0 && space->fault == FAULT_NONE; count -= run) {
		CHECK(from + count <= tree->count);
		tree_seek_rank(&place, tree, from);
		if (place.levels == 0)
			return;
		run = tree_run_len(&place) < count ? tree_run_len(&place) : count;
		xstream_remove_run(&place, run);
	}
}

bool
xstream_pass(struct tree_place *place, bool backwards, struct entry *entry)
{
	struct workspace *space = place->tree->pages->space;

	if (workspace_charge(space, WORK_PER_STREAM_STEP) && (backwards ? tree_previous : tree_next)(place, entry))
		return true;
	workspace_fail(space, FAULT_DAMAGED); /* a count has promised it */
	return false;
}

uint32_t
xstream_rank_of_key(struct tree *tree, const struct entry_key *key, bool *is_there)
{
	struct tree_place place;

	workspace_charge(tree->pages->space, WORK_PER_SEARCH + key->rest.len / 4);
	*is_there = tree_seek(&place, tree, key);
	return tree_rank(&place);
}

static bool
check_leaf(struct view *leaf)
{
	static const uint8_t empty[PAGE_HEADER_LEN];

	if (!view_equal(*leaf, view_of(empty, sizeof empty)))
		return page_is_sound(*leaf) && entries_level(*leaf) == 0;
	leaf->len = 0;
	return true;
}

bool
xstream_split_flat(struct view value, uint32_t *first, struct view *records, struct view *entries)
{
	struct reader in = reader_of(value.data, value.len);
	const uint32_t magic = reader_le32(&in);

	*first = reader_le32(&in);
	*records = reader_view(&in, reader_le32(&in));
	*entries = reader_view(&in, (uint32_t)reader_left(&in));
	return !in.failed && magic == XSTREAM_MAGIC && check_leaf(records) && check_leaf(entries);
}
