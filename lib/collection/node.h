/*
 * node.h - the contents of one page of a tree (tree.h); private to this folder.
 *
 * Format, little-endian and without padding. Logs contain it, so it never changes.
 *   u8  level        0 in a leaf
 *   u8  0
 *   u16 implicit     1 plus the index of the child whose count is not stored, or 0
 *   u32 count        of entries; at least 1
 *   u32 others       with `implicit`: the elements below all other children
 *   u32 ends[count]  where each entry ends
 *   entries          u8 length of the value, or 255 and a u32; the key; the value
 * In an inner page a value is u32 page and u32 elements below it, and the first key has no meaning.
 * Threads: any. Memory: borrowed. Pure.
 * Invariants: readers never leave a page, whatever its bytes are. Writers need one that node_is_sound().
 */
#ifndef COLLECTION_NODE_H
#define COLLECTION_NODE_H

#include "collection/pages.h"

enum { NODE_HEADER_LEN = 12, NODE_CHILD_LEN = 8, NODE_LONG_VALUE = 255 };

struct node_entry {
	struct view key, value;
};

/* A key in two parts, so that nobody has to join them. */
struct node_key {
	struct view front, rest;
};

static inline uint32_t
node_level(struct view page)
{
	return page.data[0];
}

static inline uint32_t
node_count(struct view page)
{
	return load_le32(page.data + 4);
}

/* The other readers need this. */
static inline bool
node_has_header(struct view page)
{
	return page.len > NODE_HEADER_LEN && node_count(page) - 1 < (page.len - NODE_HEADER_LEN) / 4;
}

/* Relative to the first entry. `index` may be the count. */
static inline uint32_t
node_start(struct view page, uint32_t index)
{
	return index > 0 ? load_le32(page.data + NODE_HEADER_LEN + 4 * (index - 1)) : 0;
}

/* A damaged entry is empty. */
static inline struct node_entry
node_entry(struct view page, uint32_t index)
{
	const struct view all = view_after(page, NODE_HEADER_LEN + 4 * node_count(page));
	const struct node_entry empty = { view_of(page.data, 0), view_of(page.data, 0) };
	const uint32_t end = node_start(page, index + 1);
	uint32_t start = node_start(page, index), value_len;

	if (start >= end || end > all.len)
		return empty;
	value_len = all.data[start++];
	if (value_len == NODE_LONG_VALUE && end - start >= 4) {
		value_len = load_le32(all.data + start);
		start += 4;
	}
	if (value_len > end - start)
		return empty;
	return (struct node_entry){ view_of(all.data + start, end - start - value_len),
		view_of(all.data + end - value_len, value_len) };
}

/* The page of an inner entry; 0 if it is damaged. */
static inline uint32_t
node_child(struct view page, uint32_t index)
{
	const struct view value = node_entry(page, index).value;

	return value.len == NODE_CHILD_LEN ? load_le32(value.data) : 0;
}

/* The elements below an entry of an inner page, below which there are `total`. */
static inline uint32_t
node_below(struct view page, uint32_t index, uint32_t total)
{
	const uint64_t end = NODE_HEADER_LEN + 4ull * node_count(page) + node_start(page, index + 1);

	if (index + 1 == load_le16(page.data + 2))
		return total - load_le32(page.data + 8);
	return end <= page.len ? load_le32(page.data + end - 4) : 0;
}

static inline bool
node_is_implicit(struct view page, uint32_t index)
{
	return index + 1 == load_le16(page.data + 2);
}

static inline struct view
node_of(const struct page_copy *page)
{
	return view_of(page->bytes, page->len);
}

/* What an entry adds to a page. */
static inline uint32_t
node_entry_len(const struct node_key *key, struct view value)
{
	return 4 + (value.len < NODE_LONG_VALUE ? 1 : 5) + key->front.len + key->rest.len + value.len;
}

bool node_is_sound(struct view page);
/* The first entry from `from` on whose key is not below `key`, whose front has 4 bytes at least. */
uint32_t node_search(struct view page, uint32_t from, const struct node_key *key, bool *is_equal);

/* Writers. The page has the room that they need. */

void node_begin(struct page_copy *page, uint32_t level);
void node_insert(struct page_copy *page, uint32_t index, const struct node_key *key, struct view value);
void node_remove(struct page_copy *page, uint32_t index);
/* Moves the entries from `index` on to a page that has just begun. */
void node_cut(struct page_copy *page, uint32_t index, struct page_copy *right);
void node_set_child(struct page_copy *page, uint32_t index, uint32_t child, uint32_t below);
/* Stores the counts of all children. Entries of an inner page may be added or removed only after this. */
void node_settle(struct page_copy *page, uint32_t total);
/* Changes the count of a child that is not implicit. */
void node_add_below(struct page_copy *page, uint32_t index, int change);
/* From now on, changes of the total are those of this child. */
void node_make_implicit(struct page_copy *page, uint32_t index, uint32_t total);

#endif
