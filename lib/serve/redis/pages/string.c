#include "serve/redis/pages/string.h"

#include "collection/paged.h"

enum { PAGE_LEN_MAX = 16384, WORK_PER_PUT = 400, BYTES_PER_WORK = 4 };

static uint32_t
least(uint32_t a, uint32_t b)
{
	return a < b ? a : b;
}

static uint32_t
page_len_of(const struct tree_head *head)
{
	return head->count;
}

bool
string_head_is_sound(const struct tree_head *head)
{
	return page_len_of(head) > 0 && page_len_of(head) <= PAGE_LEN_MAX && head->flat_len > VALUE_LEN_MAX &&
	    head->flat_len <= STRING_LEN_MAX && head->pages == (head->flat_len - 1) / page_len_of(head) + 1;
}

struct string
string_of_head(struct workspace *space, const struct tree_head *head)
{
	if (string_head_is_sound(head))
		return (struct string){ space, (uint32_t)head->flat_len, NULL, *head };
	workspace_fail(space, FAULT_MISSING);
	return string_of_value(space, view_of(NULL, 0));
}

/* --- reading ---------------------------------------------------------------------------------- */

static ON_WORKER struct view
find_page(const struct string *string, uint32_t index)
{
	struct page_source *source = string->space->source;
	struct view page = source->find_bytes(source, &string->head.name, index + 1);

	if (!page.data)
		workspace_fail(string->space, FAULT_MISSING);
	page.len = least(page.len, page_len_of(&string->head));
	return page;
}

struct view
string_at(const struct string *string, uint32_t offset)
{
	static const uint8_t zeros[PAGE_LEN_MAX];
	const uint32_t page_len = page_len_of(&string->head), left = string->len - offset;
	struct view page;

	if (offset >= string->len || string->space->fault != FAULT_NONE)
		return view_of(NULL, 0);
	if (string->flat)
		return view_of(string->flat + offset, left);
	CHECK(page_len > 0);
	if (!workspace_charge(string->space, WORK_PER_PAGE) || !(page = find_page(string, offset / page_len)).data)
		return view_of(NULL, 0);
	offset %= page_len;
	if (offset >= page.len)
		return view_of(zeros, least(page_len - offset, left));
	return view_of(page.data + offset, least(page.len - offset, left));
}

void
string_read(const struct string *string, uint64_t offset, uint32_t len, uint8_t *to)
{
	for (struct view part; len > 0 && offset < string->len &&
	    (part = string_at(string, (uint32_t)offset)).len > 0;) {
		part.len = least(part.len, len);
		memcpy(to, part.data, part.len);
		workspace_charge(string->space, part.len / BYTES_PER_WORK);
		to += part.len;
		offset += part.len;
		len -= part.len;
	}
	if (len > 0 && (string->space->fault == FAULT_NONE || len <= PAGE_LEN_MAX)) /* nobody reads a failed reply */
		memset(to, 0, len);
}

bool
string_equals(const struct string *string, struct view bytes)
{
	uint32_t at = 0;

	for (struct view part; bytes.len == string->len && (part = string_at(string, at)).len > 0; at += part.len) {
		if (memcmp(part.data, bytes.data + at, part.len) != 0)
			return false;
		workspace_charge(string->space, part.len / BYTES_PER_WORK);
	}
	return at == string->len && bytes.len == string->len;
}

/* --- writing ---------------------------------------------------------------------------------- */

static uint64_t
work_of(uint32_t pages, uint32_t bytes)
{
	return (uint64_t)pages * WORK_PER_PUT + bytes / BYTES_PER_WORK;
}

/* Writes bytes at `at` of a page, which exists or is the next one. */
static ON_WORKER void
write_page(struct string *string, uint32_t index, uint32_t at, struct view bytes)
{
	struct workspace *space = string->space;
	const bool is_new = index == string->head.pages;
	struct view old = { 0 };
	struct item *page;
	uint8_t *room;

	if (!workspace_charge(space, work_of(1, is_new ? at + bytes.len : page_len_of(&string->head))) ||
	    (!is_new && !(old = find_page(string, index)).data))
		return;
	page = storage_take_page(space, &string->head.name, index + 1,
	    old.len > at + bytes.len ? old.len : at + bytes.len);
	if (!page)
		return;
	room = item_value_room(page);
	if (old.len > 0)
		memcpy(room, old.data, old.len);
	if (at > old.len)
		memset(room + old.len, 0, at - old.len);
	if (bytes.len > 0)
		memcpy(room + at, bytes.data, bytes.len);
	storage_put_page(space, page);
	string->head.last_page = string->head.pages += is_new;
}

void
string_write(struct string *string, uint32_t offset, struct view bytes)
{
	const uint32_t page_len = page_len_of(&string->head), end = offset + bytes.len;

	if (bytes.len == 0 || string->space->fault != FAULT_NONE)
		return;
	CHECK(!string->flat && end <= STRING_LEN_MAX);
	/* A missing page would mean that the string was evicted, so a page of zeros is an empty item. */
	while (string->head.pages < offset / page_len && string->space->fault == FAULT_NONE)
		write_page(string, string->head.pages, 0, view_of(NULL, 0));
	for (uint32_t at = offset, len; at < end && string->space->fault == FAULT_NONE; at += len) {
		len = least(page_len - at % page_len, end - at);
		write_page(string, at / page_len, at % page_len, view_of(bytes.data + (at - offset), len));
	}
	string->head.flat_len = string->len = end > string->len ? end : string->len;
}

void
string_prepare(struct string *string, struct view key, uint32_t len, uint32_t bytes)
{
	struct workspace *space = string->space;
	const struct view flat = view_of(string->flat, string->flat ? string->len : 0);
	const uint32_t pages = (len - (string->flat ? 0 : string->len)) / STRING_PAGE_LEN;
	const uint64_t work = work_of(pages, bytes + flat.len);

	CHECK(len >= string->len && len > VALUE_LEN_MAX && len <= STRING_LEN_MAX);
	if (!storage_admits_string(space, bytes + flat.len))
		return;
	if ((int64_t)work > space->allowance->left) /* a beginning would be wasted */
		workspace_charge(space, work);
	if (!string->flat)
		return;
	*string = (struct string){ space, .head = { .name = storage_new_name(space, key), .count = STRING_PAGE_LEN } };
	string_write(string, 0, flat);
}

struct string
string_prepend(const struct string *old, struct view key, struct view bytes)
{
	struct string joined = string_of_value(old->space, view_of(NULL, 0));
	uint8_t page[STRING_PAGE_LEN];

	string_prepare(&joined, key, old->len + bytes.len, old->len + bytes.len);
	string_write(&joined, 0, bytes);
	for (uint32_t at = 0, len; at < old->len && old->space->fault == FAULT_NONE; at += len) {
		len = least(STRING_PAGE_LEN - joined.len % STRING_PAGE_LEN, old->len - at);
		string_read(old, at, len, page);
		string_write(&joined, joined.len, view_of(page, len));
	}
	return joined;
}

/* Pages stay as short as they are. */
struct string
string_copy(const struct string *from, struct view key)
{
	struct string copy = string_of_value(from->space, view_of(NULL, 0));
	uint8_t bytes[PAGE_LEN_MAX];

	if (from->space->fault != FAULT_NONE)
		return copy;
	string_prepare(&copy, key, from->len, 0);
	copy.head.count = from->head.count;
	tree_set_string_flags(&copy.head, from->head.string_flags);
	for (uint32_t index = 0; index < from->head.pages && from->space->fault == FAULT_NONE; index++) {
		const struct view page = find_page(from, index);

		if (page.len > 0)
			memcpy(bytes, page.data, page.len);
		write_page(&copy, index, 0, view_of(bytes, page.len));
	}
	copy.head.flat_len = copy.len = from->len;
	return copy;
}
