#include "collection/xstream_flat.h"

#include "base/check.h"
#include "collection/xstream_trees.h"

enum { ELEMENT_LEN_MIN = 5 };

/* --- writing ---------------------------------------------------------------------------------- */

struct flattening {
	uint8_t *at;
	uint32_t *ends;
	uint32_t count, most; /* of elements */
	uint32_t len_left;
};

/* Writes a leaf of a tree's elements from a rank on. Returns whether it has them all. */
static bool
write_leaf(struct flattening *flat, struct tree *tree, uint32_t rank)
{
	struct page_copy leaf = { .bytes = flat->at, .size = 2 * VALUE_LEN_MAX };
	struct tree_place place;
	struct entry entry;

	entries_begin(&leaf, 0);
	tree_seek_rank(&place, tree, rank);
	for (; rank < tree->count && flat->count < flat->most && xstream_pass(&place, false, &entry); rank++) {
		const struct entry_key key = { .front = entry.key };
		const uint32_t len = entry_len(&key, entry.value);

		if (entry_has_reference(entry) || (len > flat->len_left && flat->count > 0) ||
		    !workspace_charge(tree->pages->space, len / 4))
			break;
		entries_gather(&leaf, flat->ends, &key, entry.value);
		flat->len_left -= len < flat->len_left ? len : flat->len_left;
		flat->count++;
	}
	if (leaf.len > PAGE_HEADER_LEN)
		entries_end_gathering(&leaf, flat->ends);
	flat->at += leaf.len;
	return rank == tree->count;
}

struct view
xstream_flatten(struct paged *paged, uint32_t first, uint32_t *count, uint32_t len)
{
	const uint32_t overhead = XSTREAM_FLAT_HEADER_LEN + 2 * PAGE_HEADER_LEN;
	const uint32_t most = *count < len / ELEMENT_LEN_MIN ? *count : len / ELEMENT_LEN_MIN;
	struct workspace *space = paged->pages.space;
	uint8_t *value = workspace_take(space, overhead + VALUE_LEN_MAX, 1);
	struct flattening flat = { .ends = workspace_take(space, most, sizeof *flat.ends), .most = most,
		.len_left = len - overhead };
	struct xstream stream;
	uint32_t records;

	CHECK(len > overhead && len <= VALUE_LEN_MAX && first <= paged_count(paged));
	xstream_open_paged(&stream, space, paged);
	*count = 0;
	if (space->fault != FAULT_NONE)
		return view_of(NULL, 0);
	records = stream.records.count;
	flat.at = value + XSTREAM_FLAT_HEADER_LEN;
	if (!write_leaf(&flat, &stream.records, first < records ? first : records))
		flat.most = flat.count;
	store_le32(value, XSTREAM_MAGIC);
	store_le32(value + 4, first);
	store_le32(value + 8, (uint32_t)(flat.at - value) - XSTREAM_FLAT_HEADER_LEN);
	write_leaf(&flat, &stream.entries, first > records ? first - records : 0);
	*count = flat.count;
	if (flat.at - value > VALUE_LEN_MAX)
		xstream_is_damaged(&stream);
	return view_of(value, space->fault == FAULT_NONE ? (uint32_t)(flat.at - value) : 0);
}

/* --- loading ---------------------------------------------------------------------------------- */

static void
append_leaf(struct xstream *stream, struct tree *tree, struct view leaf)
{
	struct tree_place place;

	for (uint32_t i = 0; leaf.len > 0 && i < entries_count(leaf) && stream->space->fault == FAULT_NONE; i++) {
		const struct entry entry = entries_at(leaf, i);

		tree_seek_rank(&place, tree, tree->count);
		xstream_insert(&place, &(struct entry_key){ .front = entry.key }, entry.value);
	}
}

bool
xstream_load(struct xstream *stream, struct collection *collection, struct view part)
{
	struct view records, entries;
	uint32_t first;

	if (!workspace_charge(stream->space, part.len / 8) || !xstream_split_flat(part, &first, &records, &entries))
		return xstream_is_damaged(stream);
	if (first != stream->records.count + stream->entries.count)
		return false;
	if (!stream->exists) {
		collection->value = part;
		xstream_open(stream, collection);
		records.len = entries.len = 0;
	}
	xstream_begin_change(stream);
	append_leaf(stream, &stream->records, records);
	append_leaf(stream, &stream->entries, entries);
	return true;
}
