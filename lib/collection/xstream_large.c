#include "collection/xstream_large.h"

enum {
	STRING_OVERHEAD_MAX = 13, /* "$67108864\r\n" and "\r\n" */
	INLINE_TEXT_MAX = PAGED_ELEMENT_MAX - 64, /* leaves room for the id, in a leaf and in a reply */
	TINY_INLINE_PAGES = 8,
};

/* --- writing ---------------------------------------------------------------------------------- */

/* Whether `text` has the fields, each behind its head. The parser has checked the heads. */
static bool
has_fields_in_place(struct view text, const struct view *fields, uint32_t count)
{
	const uint8_t *end = text.data;

	for (size_t i = 0; i < 2 * (size_t)count; i++) {
		end += hash_string_size(fields[i]);
		if (fields[i].data != end - 2 - fields[i].len)
			return false;
	}
	return true;
}

struct view
xstream_text_of(struct pages *pages, const struct view *fields, uint32_t count, struct view command)
{
	const struct page_source *source = pages->space->source;
	const uint32_t most =
	    source->page_size < PAGE_SIZE_ORDINARY ? TINY_INLINE_PAGES * source->page_size : INLINE_TEXT_MAX;
	uint64_t len = 0;
	uint8_t *text, *at;

	for (size_t i = 0; i < 2 * (size_t)count; i++)
		len += fields[i].len;
	if (len + 2 * (uint64_t)count * STRING_OVERHEAD_MAX <= most || stem_len_for(source, &pages->head) == 0)
		return view_of(NULL, 0);
	for (size_t i = 0; i < 2 * (size_t)count; i++)
		len += hash_string_size(fields[i]) - fields[i].len;
	if (len > OVERFLOW_LEN_MAX)
		workspace_fail(pages->space, FAULT_TOO_LARGE);
	if (len <= most || len > OVERFLOW_LEN_MAX)
		return view_of(NULL, 0);
	if (command.len >= len && has_fields_in_place(view_after(command, command.len - (uint32_t)len), fields, count))
		return view_after(command, command.len - (uint32_t)len);
	if (!workspace_charge(pages->space, len / 4) || !(at = text = workspace_take(pages->space, (uint32_t)len, 1)))
		return view_of(NULL, 0);
	for (size_t i = 0; i < 2 * (size_t)count; i++)
		at = hash_put_string(at, fields[i]);
	return view_of(text, (uint32_t)len);
}

struct view
xstream_write_text(struct pages *pages, struct view text, uint32_t count, uint8_t room[LARGE_ENTRY_LEN])
{
	stem_begin(pages);
	store_le32(room, count);
	overflow_write(pages, text, room + 4);
	pages->head.overflows++;
	pages->head.flat_len += text.len;
	return view_of(room, LARGE_ENTRY_LEN);
}

struct view
xstream_copy_text(struct pages *to, struct pages *from, struct view value, uint8_t room[LARGE_ENTRY_LEN])
{
	struct xstream_entry entry;

	if (!xstream_read_large(from, value, &entry))
		return value;
	return xstream_write_text(to, overflow_load(entry.text), entry.count, room);
}

void
xstream_free_text(struct pages *pages, struct view value)
{
	struct xstream_entry entry;

	if (!xstream_read_large(pages, value, &entry))
		return;
	overflow_free(entry.text);
	pages->head.overflows--;
	pages->head.flat_len -= entry.text->len;
}

/* --- reading ---------------------------------------------------------------------------------- */

bool
xstream_read_large(struct pages *pages, struct view value, struct xstream_entry *entry)
{
	if (value.len != LARGE_ENTRY_LEN || load_le32(value.data) - 1 >= OVERFLOW_LEN_MAX / HASH_FIELD_LEN_MIN) {
		workspace_fail(pages->space, FAULT_DAMAGED);
		return false;
	}
	entry->count = load_le32(value.data);
	entry->names = entry->rest = view_of(NULL, 0);
	entry->text = overflow_open(pages, view_after(value, 4));
	return entry->text != NULL;
}

uint32_t
xstream_next_len(const struct overflow *text, uint32_t *at)
{
	uint8_t head[STRING_OVERHEAD_MAX] = { 0 };
	const uint32_t left = text->len - *at, head_len = left < sizeof head ? left : sizeof head;
	struct writer out = writer_of(head, head_len);
	uint32_t digits = 1;
	uint64_t len = 0;

	overflow_read(text, *at, head_len, &out);
	for (; digits < head_len && head[digits] != '\r'; digits++)
		len = 10 * len + (uint8_t)(head[digits] - '0');
	if (digits + len + 4 > left) {
		workspace_fail(text->pages->space, FAULT_DAMAGED);
		return 0;
	}
	*at += digits + 2;
	return (uint32_t)len;
}
