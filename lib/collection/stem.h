/*
 * stem.h - long keys in a tree (tree.h), whatever prefix they share; private to this folder.
 *
 * Stems: a key that is too long for a leaf has its front and its *stem* there, which is the beginning of its rest. The
 *   entry's value ends with a reference to the whole rest (overflow.h). A search that agrees with a stem reads on.
 * Separators: none is longer than the head's `stem_len`. One of exactly that length may have been *cut*. If a key
 *   begins with such a separator, the first key below its child takes its place. So inner pages refer to no overflow
 *   pages, and need no update when that first key changes.
 * Feature level 10: `stem_len` is 0, and no separator is cut. Only sorted sets have stems, of LONG_STEM_LEN bytes, and
 *   no two of these are equal. Such stems and long separators may stay when `stem_len` is set.
 * Threads: one worker. Memory: borrowed.
 */
#ifndef COLLECTION_STEM_H
#define COLLECTION_STEM_H

#include "collection/overflow.h"
#include "collection/tree.h"

enum { STEM_LEN = 4096, TINY_STEM_LEN = 24, LONG_STEM_LEN = VALUE_LEN_MAX - 1037, FRONT_LEN_MAX = 8 };

/* The length that new stems get. 0: the collection must stay at feature level 10. */
static inline uint32_t
stem_len_for(const struct page_source *source, const struct tree_head *head)
{
	if (head->stem_len != 0 || !source->has_level_11)
		return head->stem_len;
	return source->page_size < PAGE_SIZE_ORDINARY ? TINY_STEM_LEN : STEM_LEN;
}

/* Takes a collection to feature level 11. Returns the length of its stems, or 0 after a fault. */
uint32_t stem_begin(struct pages *pages);

/* Whether a search for this key may have to look beyond a stem or a separator. */
static inline bool
stem_may_matter(const struct tree *tree, const struct entry_key *key)
{
	const uint32_t len = tree->pages->head.stem_len;

	return __builtin_expect(key->rest.len + FRONT_LEN_MAX >= (len != 0 ? len : (uint32_t)LONG_STEM_LEN), 0);
}

/* The reference to the whole rest of an entry's key. Empty if the entry has it all. */
static inline struct view
stem_reference(const struct tree *tree, struct entry entry)
{
	const bool has_stem = tree->stems == STEMS_BY_LENGTH ? entry.value.len >= REFERENCE_LEN :
	    tree->stems == STEMS_BEHIND_VALUE && entry.value.len == 2 * REFERENCE_LEN && entry_has_reference(entry);

	return view_after(entry.value, entry.value.len - (has_stem ? REFERENCE_LEN : 0));
}

/* As entries_search() and entries_search_child(), for such a key. The results mean nothing after a fault. */
uint32_t stem_search(struct tree *tree, struct view page, const struct entry_key *key, bool *is_equal);
uint32_t stem_search_child(struct tree *tree, struct view page, const struct entry_key *key);
/* As entries_separator(), but cut if it is long. */
struct view stem_separator(struct tree *tree, struct view left, struct view right);

#endif
