#include "collection/entries.h"

#include "base/check.h"
#include "collection/packed.h"

enum { SEPARATOR_LEN_MIN = 4 }; /* entries_search() is faster with these */

static bool
is_sound_entry(struct view entry, bool is_child)
{
	if (is_child)
		return entry.len > CHILD_LEN && entry.data[0] == CHILD_LEN;
	if (entry.data[0] != LONG_VALUE)
		return entry.data[0] < entry.len;
	return entry.len >= 5 && load_le32(entry.data + 1) <= entry.len - 5;
}

bool
page_is_sound(struct view page)
{
	uint32_t count, start = 0;
	struct view all;

	if (page.len <= PAGE_HEADER_LEN || (count = entries_count(page)) - 1 >= (page.len - PAGE_HEADER_LEN) / 4)
		return false;
	all = view_after(page, PAGE_HEADER_LEN + 4 * count);
	for (uint32_t i = 0, end; i < count; i++, start = end) {
		end = entries_start(page, i + 1);
		if (end <= start || end > all.len ||
		    !is_sound_entry(view_of(all.data + start, end - start), entries_level(page) > 0))
			return false;
	}
	if (entries_level(page) == 0)
		return start == all.len && load_le16(page.data + 2) == 0 && load_le32(page.data + 8) == 0;
	return start == all.len && load_le16(page.data + 2) <= count && count < UINT16_MAX / 2;
}

/* --- searching -------------------------------------------------------------------------------- */

/* The keys agree in their fronts, as far as the stored one has one. */
static int
compare_rest(struct view stored, const struct entry_key *key)
{
	return stored.len < key->front.len ? -1 : packed_byte_order(view_after(stored, key->front.len), key->rest);
}

/*
 * The first `width` bytes of a key as a number. A shorter separator gets zeros, which keeps the order. Only a damaged
 * tree has a shorter key in a leaf, or one of fewer than 4 bytes; its number is arbitrary.
 */
static inline __attribute__((always_inline)) uint64_t
front_at(struct view page, const uint8_t *all, size_t index, uint32_t width, bool is_leaf)
{
	const uint8_t *ends = page.data + PAGE_HEADER_LEN, *last = page.data + page.len - width;
	const uint32_t start = load_le32(ends + 4 * index - 4); /* a leaf has 0 in front of its table */
	const uint32_t separator_len = load_le32(ends + 4 * index) - start - 1 - CHILD_LEN;
	const uint8_t *key = all + start + 1;

	if (is_leaf && __builtin_expect(all[start] == LONG_VALUE, 0))
		key = entries_at(page, (uint32_t)index).key.data;
	if (is_leaf && key > last)
		key = last;
	if (width == 4)
		return load_be32(key);
	return load_be64(key) & ~(is_leaf || separator_len >= 8 ? 0 : UINT64_MAX >> 8 * separator_len);
}

/* The CPU cannot predict a step, so there is no branch on its direction. */
static inline __attribute__((always_inline)) uint32_t
search(struct view page, const struct entry_key *key, bool *is_equal, uint32_t width, bool is_leaf)
{
	const uint64_t wanted = width == 4 ? load_be32(key->front.data) : load_be64(key->front.data);
	const uint8_t *all = page.data + PAGE_HEADER_LEN + 4 * entries_count(page);
	size_t from = !is_leaf;

	*is_equal = false;
	for (size_t left = entries_count(page) - from; left > 0;) {
		const size_t middle = from + left / 2;
		const uint64_t front = front_at(page, all, middle, width, is_leaf);
		size_t is_below = front < wanted;

		if (__builtin_expect(front == wanted, 0)) {
			const int order = compare_rest(entries_at(page, (uint32_t)middle).key, key);

			if ((*is_equal = order == 0))
				return (uint32_t)middle;
			is_below = order < 0;
		}
		from += (left / 2 + 1) & -is_below;
		left = (left - is_below) / 2;
	}
	return (uint32_t)from;
}

uint32_t
entries_search(struct view leaf, const struct entry_key *key, bool *is_equal)
{
	return key->front.len == 4 ? search(leaf, key, is_equal, 4, true) : search(leaf, key, is_equal, 8, true);
}

uint32_t
entries_search_child(struct view page, const struct entry_key *key)
{
	bool is_equal;
	const uint32_t behind =
	    key->front.len == 4 ? search(page, key, &is_equal, 4, false) : search(page, key, &is_equal, 8, false);

	return behind - !is_equal;
}

static inline __attribute__((always_inline)) bool
is_between(struct view page, uint32_t index, uint64_t front, uint32_t width)
{
	const uint32_t count = entries_count(page);
	const uint8_t *all = page.data + PAGE_HEADER_LEN + 4 * count;

	return index < count && (index == 0 || front_at(page, all, index, width, false) < front) &&
	    (index + 1 == count || front < front_at(page, all, index + 1, width, false));
}

bool
entries_is_child(struct view page, uint32_t index, const struct entry_key *key)
{
	return key->front.len == 4 ? is_between(page, index, entry_key_front(key), 4) :
	    is_between(page, index, entry_key_front(key), 8);
}

struct view
entries_separator(struct view left, struct view right)
{
	uint32_t len = 0;

	while (len < left.len && len < right.len && left.data[len] == right.data[len])
		len++;
	len = len + 1 > SEPARATOR_LEN_MIN ? len + 1 : SEPARATOR_LEN_MIN;
	return view_of(right.data, len < right.len ? len : right.len);
}

/* --- entries ---------------------------------------------------------------------------------- */

void
entries_begin(struct page_copy *page, uint32_t level)
{
	memset(page->bytes, 0, PAGE_HEADER_LEN);
	page->bytes[0] = (uint8_t)level;
	page->len = PAGE_HEADER_LEN;
}

static uint8_t *
put_bytes(uint8_t *at, struct view bytes)
{
	if (bytes.len > 0)
		memcpy(at, bytes.data, bytes.len);
	return at + bytes.len;
}

static inline void
put_entry(uint8_t *at, const struct entry_key *key, struct view value)
{
	const bool is_long = entry_is_long(key, value);

	*at++ = is_long ? LONG_VALUE : (uint8_t)value.len;
	if (is_long) {
		store_le32(at, value.len);
		at += 4;
	}
	put_bytes(put_bytes(put_bytes(at, key->front), key->rest), value);
}

void
entries_insert(struct page_copy *page, uint32_t index, const struct entry_key *key, struct view value)
{
	const uint32_t count = entries_count(page_bytes(page)), start = entries_start(page_bytes(page), index);
	const uint32_t len = entry_len(key, value) - 4;
	uint8_t *ends = page->bytes + PAGE_HEADER_LEN, *at = ends + 4 * count + start;

	CHECK(index <= count && page->len + 4 + len <= page->size);
	memmove(at + 4 + len, at, (size_t)(page->bytes + page->len - at));
	memmove(ends + 4 * index + 4, ends + 4 * index, 4 * (count - index) + start);
	store_le32(ends + 4 * index, start);
	for (size_t i = index; i <= count; i++)
		store_le32(ends + 4 * i, load_le32(ends + 4 * i) + len);
	put_entry(at + 4, key, value);
	store_le32(page->bytes + 4, count + 1);
	page->len += 4 + len;
}

void
entries_gather(struct page_copy *page, uint32_t *ends, const struct entry_key *key, struct view value)
{
	const uint32_t count = entries_count(page_bytes(page)), start = count > 0 ? ends[count - 1] : 0;
	const uint32_t len = entry_len(key, value);

	CHECK(page->len + len <= page->size);
	put_entry(page->bytes + PAGE_HEADER_LEN + start, key, value);
	ends[count] = start + len - 4;
	store_le32(page->bytes + 4, count + 1);
	page->len += len;
}

void
entries_end_gathering(struct page_copy *page, const uint32_t *ends)
{
	const size_t count = entries_count(page_bytes(page));
	uint8_t *table = page->bytes + PAGE_HEADER_LEN;

	memmove(table + 4 * count, table, ends[count - 1]);
	for (size_t i = 0; i < count; i++)
		store_le32(table + 4 * i, ends[i]);
}

void
entries_remove(struct page_copy *page, uint32_t index)
{
	const uint32_t count = entries_count(page_bytes(page)), start = entries_start(page_bytes(page), index);
	const uint32_t len = entries_start(page_bytes(page), index + 1) - start;
	uint8_t *ends = page->bytes + PAGE_HEADER_LEN, *at = ends + 4 * count + start;

	CHECK(index < count);
	memmove(ends + 4 * index, ends + 4 * index + 4, 4 * (count - index - 1) + start);
	memmove(at - 4, at + len, (size_t)(page->bytes + page->len - at) - len);
	for (size_t i = index; i + 1 < count; i++)
		store_le32(ends + 4 * i, load_le32(ends + 4 * i) - len);
	store_le32(page->bytes + 4, count - 1);
	page->len -= 4 + len;
}

void
entries_cut(struct page_copy *page, uint32_t index, struct page_copy *right)
{
	const struct view all = page_bytes(page);
	const uint32_t count = entries_count(all), moved = count - index, start = entries_start(all, index);
	const uint32_t len = entries_start(all, count) - start;
	uint8_t *ends = page->bytes + PAGE_HEADER_LEN;

	CHECK(index > 0 && index < count && right->len + 4 * moved + len <= right->size);
	for (uint32_t i = 0; i < moved; i++)
		store_le32(right->bytes + PAGE_HEADER_LEN + 4 * i, entries_start(all, index + i + 1) - start);
	memcpy(right->bytes + PAGE_HEADER_LEN + 4 * moved, ends + 4 * count + start, len);
	store_le32(right->bytes + 4, moved);
	right->len += 4 * moved + len;
	memmove(ends + 4 * index, ends + 4 * count, start);
	store_le32(page->bytes + 4, index);
	page->len -= 4 * moved + len;
}

/* --- children --------------------------------------------------------------------------------- */

void
entries_set_child(struct page_copy *page, uint32_t index, uint32_t child, uint32_t below)
{
	uint8_t *value = page->bytes + entries_end(page->bytes, index) - CHILD_LEN;

	store_le32(value, child);
	store_le32(value + 4, below);
}

/* --- overwriting ------------------------------------------------------------------------------ */

static inline void
put_word(struct page_writer page, uint32_t at, uint32_t word)
{
	page_note_overwrite(page, at);
	store_le32(page.bytes + at, word);
}

/* `implicit` is as in the header. */
static void
set_implicit(struct page_writer page, uint32_t implicit, uint32_t total)
{
	const uint32_t former = load_le16(page.bytes + 2);

	if (former != 0)
		put_word(page, entries_end(page.bytes, former - 1) - 4, total - load_le32(page.bytes + 8));
	put_word(page, 0, load_le16(page.bytes) | implicit << 16);
}

void
entries_settle(struct page_writer page, uint32_t total)
{
	set_implicit(page, 0, total);
}

void
entries_add_below(struct page_writer page, uint32_t index, int change)
{
	const uint32_t at = entries_end(page.bytes, index) - 4;

	put_word(page, at, load_le32(page.bytes + at) + (uint32_t)change);
	put_word(page, 8, load_le32(page.bytes + 8) + (uint32_t)change);
}

void
entries_make_implicit(struct page_writer page, uint32_t index, uint32_t total)
{
	set_implicit(page, index + 1, total);
	put_word(page, 8, total - load_le32(page.bytes + entries_end(page.bytes, index) - 4));
}

/* The words are counted from the value's end, because bytes follow it only if it is not the last. */
void
entries_set_value(struct page_writer page, uint32_t index, struct view value)
{
	const uint32_t end = entries_end(page.bytes, index);

	for (uint32_t noted = 0; page.undo && noted < value.len; noted += 4)
		page_note_overwrite(page, end - noted - 4);
	put_bytes(page.bytes + end - value.len, value);
}
