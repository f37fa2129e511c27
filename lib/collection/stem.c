#include "collection/stem.h"

enum { BYTES_PER_WORK = 16 };

uint32_t
stem_begin(struct pages *pages)
{
	pages->head.stem_len = stem_len_for(pages->space->source, &pages->head);
	if (pages->head.stem_len == 0)
		workspace_fail(pages->space, FAULT_LEVEL);
	return pages->space->fault == FAULT_NONE ? pages->head.stem_len : 0;
}

struct view
stem_separator(struct tree *tree, struct view left, struct view right)
{
	struct pages *pages = tree->pages;
	const uint32_t len = stem_len_for(pages->space->source, &pages->head);
	struct view separator;

	if (len != 0 && right.len > len)
		right.len = len;
	separator = entries_separator(left, right);
	if (len != 0 && separator.len == len)
		pages->head.stem_len = len;
	return separator;
}

/* --- comparisons, with results as memcmp()'s -------------------------------------------------- */

/* Some bytes of a key's rest from `at` on. Empty at its end, and after a fault. */
static struct view
rest_at(const struct entry_key *key, uint32_t at)
{
	if (at < key->rest.len)
		return view_after(key->rest, at);
	return key->whole && at < key->whole->len ? overflow_bytes_at(key->whole, at, key->whole->len - at) :
	    view_of(NULL, 0);
}

/* `stored` is a key as a page has it. With `whole` it ends with a stem. */
static int
compare(struct workspace *space, struct view stored, const struct overflow *whole, const struct entry_key *key)
{
	const uint32_t front_len = stored.len < key->front.len ? stored.len : key->front.len;
	const struct entry_key other = { .rest = view_after(stored, front_len), .whole = whole };
	int order = packed_byte_order(view_of(stored.data, front_len), key->front);

	if (order != 0 || (whole && key->whole && whole->first == key->whole->first))
		return order;
	for (uint32_t at = 0, len; order == 0; at += len) {
		const struct view left = rest_at(&other, at), right = rest_at(key, at);

		len = left.len < right.len ? left.len : right.len;
		if (len == 0 || !workspace_charge(space, len / BYTES_PER_WORK))
			return (left.len > 0) - (right.len > 0);
		order = memcmp(left.data, right.data, len);
	}
	return order;
}

static int
compare_entry(struct tree *tree, struct entry entry, const struct entry_key *key)
{
	const struct view reference = stem_reference(tree, entry);
	struct overflow whole;

	if (reference.len == 0)
		return compare(tree->pages->space, entry.key, NULL, key);
	if (!overflow_parse(reference, &whole)) {
		workspace_fail(tree->pages->space, FAULT_DAMAGED);
		return 0;
	}
	whole.pages = tree->pages;
	return compare(tree->pages->space, entry.key, &whole, key);
}

static bool
begins_with(const struct entry_key *key, struct view separator)
{
	return separator.len >= key->front.len && view_begins_with(separator, key->front) &&
	    view_begins_with(key->rest, view_after(separator, key->front.len));
}

static int
compare_child(struct tree *tree, struct view page, uint32_t index, const struct entry_key *key)
{
	const struct view separator = entries_at(page, index).key;

	if (separator.len != tree->pages->head.stem_len || !begins_with(key, separator))
		return compare(tree->pages->space, separator, NULL, key);
	for (uint32_t level = entries_level(page); level > 0; level--, index = 0) {
		page = pages_read(tree->pages, entries_child(page, index));
		if (page.len == 0 || entries_level(page) != level - 1) {
			workspace_fail(tree->pages->space, FAULT_DAMAGED);
			return 0;
		}
	}
	return compare_entry(tree, entries_at(page, 0), key);
}

/* --- searches --------------------------------------------------------------------------------- */

uint32_t
stem_search(struct tree *tree, struct view page, const struct entry_key *key, bool *is_equal)
{
	const bool is_leaf = entries_level(page) == 0;
	uint32_t from = !is_leaf;

	*is_equal = false;
	for (uint32_t to = entries_count(page); from < to;) {
		const uint32_t middle = from + (to - from) / 2;
		const int order =
		    is_leaf ? compare_entry(tree, entries_at(page, middle), key) :
		    compare_child(tree, page, middle, key);

		if (order == 0) {
			*is_equal = tree->pages->space->fault == FAULT_NONE;
			return middle;
		}
		*(order < 0 ? &from : &to) = middle + (order < 0);
	}
	return from;
}

uint32_t
stem_search_child(struct tree *tree, struct view page, const struct entry_key *key)
{
	bool is_equal;
	const uint32_t behind = stem_search(tree, page, key, &is_equal);

	return behind - !is_equal;
}
