#include "collection/entries.h"

#include "base/check.h"
#include "collection/packed.h"

enum { SEPARATOR_LEN_MIN = 4 }; /* entries_search() is faster with these */

bool
entries_are_sound(struct view page)
{
	const uint32_t count = entries_count(page), least = entries_level(page) > 0 ? 1 + CHILD_LEN : 1;
	const uint8_t *ends = page.data + PAGE_HEADER_LEN;
	uint32_t faults = load_le32(ends) < least;

	for (size_t i = 1; i < count; i++)
		faults |= (uint32_t)(load_le32(ends + 4 * i) < load_le32(ends + 4 * (i - 1))) |
		    (uint32_t)(load_le32(ends + 4 * i) - load_le32(ends + 4 * (i - 1)) < least);
	return faults == 0 && entries_start(page, count) == page.len - PAGE_HEADER_LEN - 4 * count &&
	    load_le16(page.data + 2) <= (entries_level(page) > 0 ? count : 0) &&
	    (entries_level(page) == 0 || count < UINT16_MAX / 2);
}

static inline int
compare_key(struct view stored, const struct entry_key *key, uint32_t first_word)
{
	const uint32_t len = stored.len < key->front.len ? stored.len : key->front.len;
	int order;

	if (len >= 4 && load_be32(stored.data) != first_word)
		return load_be32(stored.data) < first_word ? -1 : 1;
	order = packed_byte_order(view_of(stored.data, len), key->front);
	return order != 0 ? order : packed_byte_order(view_after(stored, len), key->rest);
}

uint32_t
entries_search(struct view page, uint32_t from, const struct entry_key *key, bool *is_equal)
{
	const uint32_t first_word = load_be32(key->front.data);
	uint32_t end = entries_count(page);

	*is_equal = false;
	while (from < end) {
		const uint32_t middle = (from + end) / 2;
		const int order = compare_key(entries_at(page, middle).key, key, first_word);

		if (order == 0) {
			*is_equal = true;
			return middle;
		}
		if (order < 0)
			from = middle + 1;
		else
			end = middle;
	}
	return from;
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
	*at++ = value.len < LONG_VALUE ? (uint8_t)value.len : LONG_VALUE;
	if (value.len >= LONG_VALUE) {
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

static uint8_t *
child_value(const struct page_copy *page, uint32_t index)
{
	const struct view all = page_bytes(page);

	return page->bytes + PAGE_HEADER_LEN + 4 * entries_count(all) + entries_start(all, index + 1) - CHILD_LEN;
}

void
entries_set_child(struct page_copy *page, uint32_t index, uint32_t child, uint32_t below)
{
	store_le32(child_value(page, index), child);
	store_le32(child_value(page, index) + 4, below);
}

void
entries_settle(struct page_copy *page, uint32_t total)
{
	const uint32_t implicit = load_le16(page->bytes + 2);

	if (implicit != 0)
		store_le32(child_value(page, implicit - 1) + 4, total - load_le32(page->bytes + 8));
	store_le16(page->bytes + 2, 0);
}

void
entries_add_below(struct page_copy *page, uint32_t index, int change)
{
	uint8_t *below = child_value(page, index) + 4;

	store_le32(below, load_le32(below) + (uint32_t)change);
	store_le32(page->bytes + 8, load_le32(page->bytes + 8) + (uint32_t)change);
}

void
entries_make_implicit(struct page_copy *page, uint32_t index, uint32_t total)
{
	entries_settle(page, total);
	store_le32(page->bytes + 8, total - entries_below(page_bytes(page), index, total));
	store_le16(page->bytes + 2, (uint16_t)(index + 1));
}
