/*
 * entries.h - the contents of one page of a tree (tree.h); private to this folder.
 *
 * Format, little-endian and without padding. Logs contain it, so it never changes.
 *   u8  level        0 in a leaf
 *   u8  0
 *   u16 implicit     1 plus the index of the child whose count is not stored, or 0
 *   u32 count        of entries; at least 1
 *   u32 others       with `implicit`: the elements below all other children; 0 in a leaf
 *   u32 ends[count]  where each entry ends
 *   entries          u8 length of the value, or 255 and a u32; the key; the value
 * A value of 12 to 24 bytes whose length has the long form ends with one or two *references* to overflow pages
 * (overflow.h), as many as fit.
 * In an inner page a value is u32 page and u32 elements below it, and the first key has no meaning.
 * Threads: any. Memory: borrowed. Pure.
 * Invariants: all functions need a page that page_is_sound(), and an index below its count. Keys may be in any order.
 */
#ifndef COLLECTION_ENTRIES_H
#define COLLECTION_ENTRIES_H

#include "collection/pages.h"

enum { PAGE_HEADER_LEN = 12, CHILD_LEN = 8, LONG_VALUE = 255, REFERENCE_LEN = 12, COUNT_WORDS = 3 };

struct entry {
	struct view key, value;
};

struct overflow;

/* A key in two parts, so that nobody has to join them. */
struct entry_key {
	struct view front, rest;
	bool has_reference;           /* for writers: the entry's value has one */
	const struct overflow *whole; /* for searches: `rest` is only the stem of this (stem.h); or NULL */
};

static inline uint32_t
entries_level(struct view page)
{
	return page.data[0];
}

static inline uint32_t
entries_count(struct view page)
{
	return load_le32(page.data + 4);
}

/* Relative to the first entry. `index` may be the count. */
static inline uint32_t
entries_start(struct view page, uint32_t index)
{
	return index > 0 ? load_le32(page.data + PAGE_HEADER_LEN + 4 * (index - 1)) : 0;
}

/* Where an entry ends in its page. */
static inline uint32_t
entries_end(const uint8_t *page, uint32_t index)
{
	return PAGE_HEADER_LEN + 4 * load_le32(page + 4) + load_le32(page + PAGE_HEADER_LEN + 4 * (size_t)index);
}

static inline struct entry
entries_at(struct view page, uint32_t index)
{
	const uint8_t *start = page.data + PAGE_HEADER_LEN + 4 * entries_count(page) + entries_start(page, index);
	const uint8_t *end = page.data + entries_end(page.data, index);
	uint32_t value_len = *start++;

	if (__builtin_expect(value_len == LONG_VALUE, 0)) {
		value_len = load_le32(start);
		start += 4;
	}
	return (struct entry){ view_of(start, (uint32_t)(end - start) - value_len),
		view_of(end - value_len, value_len) };
}

/* The byte in front of the key is the length, or in the long form its highest byte. */
static inline bool
entry_has_reference(struct entry entry)
{
	return __builtin_expect(entry.value.len - REFERENCE_LEN <= REFERENCE_LEN && entry.key.data[-1] == 0, 0);
}

/* For writing an entry of a leaf again. */
static inline struct entry_key
entry_key_of(struct entry entry)
{
	return (struct entry_key){ .front = entry.key, .has_reference = entry_has_reference(entry) };
}

/* The page of an inner entry. */
static inline uint32_t
entries_child(struct view page, uint32_t index)
{
	return load_le32(page.data + entries_end(page.data, index) - CHILD_LEN);
}

/* The elements below an entry of an inner page, below which there are `total`. */
static inline uint32_t
entries_below(struct view page, uint32_t index, uint32_t total)
{
	if (index + 1 == load_le16(page.data + 2))
		return total - load_le32(page.data + 8);
	return load_le32(page.data + entries_end(page.data, index) - 4);
}

static inline bool
entries_is_implicit(struct view page, uint32_t index)
{
	return index + 1 == load_le16(page.data + 2);
}

static inline struct view
page_bytes(const struct page_copy *page)
{
	return view_of(page->bytes, page->len);
}

/* The front of a key as a number. It has 4 or 8 bytes in the keys that are searched for. */
static inline uint64_t
entry_key_front(const struct entry_key *key)
{
	return key->front.len == 4 ? load_be32(key->front.data) : load_be64(key->front.data);
}

static inline bool
entry_is_long(const struct entry_key *key, struct view value)
{
	return value.len >= LONG_VALUE || key->has_reference;
}

/* What an entry adds to a page. */
static inline uint32_t
entry_len(const struct entry_key *key, struct view value)
{
	return 4 + (entry_is_long(key, value) ? 5 : 1) + key->front.len + key->rest.len + value.len;
}

/* The first entry that is not below a key; the child that would have the key. */
uint32_t entries_search(struct view leaf, const struct entry_key *key, bool *is_equal);
uint32_t entries_search_child(struct view page, const struct entry_key *key);
/* Whether the fronts alone show that this is that child. `index` may be any number. */
bool entries_is_child(struct view page, uint32_t index, const struct entry_key *key);
/* The shortest key that is above `left`, and not above `right`, whose beginning it is. */
struct view entries_separator(struct view left, struct view right);

/* Writers. The page has the room that they need. */

void entries_begin(struct page_copy *page, uint32_t level);
void entries_insert(struct page_copy *page, uint32_t index, const struct entry_key *key, struct view value);
/* Appends an entry to a page that has only such, and whose table stays in `ends` until the second function. */
void entries_gather(struct page_copy *page, uint32_t *ends, const struct entry_key *key, struct view value);
void entries_end_gathering(struct page_copy *page, const uint32_t *ends);
void entries_remove(struct page_copy *page, uint32_t index);
/* Moves the entries from `index` on to a page that has just begun. */
void entries_cut(struct page_copy *page, uint32_t index, struct page_copy *right);
void entries_set_child(struct page_copy *page, uint32_t index, uint32_t child, uint32_t below);

/* Writers that move no byte. Each of the first three overwrites at most COUNT_WORDS words. */

/* Stores the counts of all children. Entries of an inner page may be added or removed only after this. */
void entries_settle(struct page_writer page, uint32_t total);
/* Changes the count of a child that is not implicit. */
void entries_add_below(struct page_writer page, uint32_t index, int change);
/* From now on, changes of the total are those of this child. */
void entries_make_implicit(struct page_writer page, uint32_t index, uint32_t total);
/* The new value has the length of the old one. Overwrites at most one word more than it has whole ones. */
void entries_set_value(struct page_writer page, uint32_t index, struct view value);

#endif
