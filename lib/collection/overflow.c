#include "collection/overflow.h"

#define XXH_STATIC_LINKING_ONLY /* for a state on the stack */
#include <xxhash.h>

#include "base/check.h"

enum { BYTES_PER_WORK = 4, WORK_PER_WRITTEN_PAGE = 400, TINY_PAGES_MAX = 16, PAGES_MAX = 1 << 16 };

_Static_assert(OVERFLOW_LEN_MAX / OVERFLOW_PAGE_LEN < PAGES_MAX, "the longest value");

/* A step that cannot finish so much work in this round should not begin it. Returns false after a fault. */
static bool
may_begin(struct workspace *space, uint64_t work)
{
	return workspace_charge(space, (int64_t)work > space->allowance->left ? work : 0);
}

bool
overflow_parse(struct view reference, struct overflow *overflow)
{
	*overflow = (struct overflow){ .len = load_le32(reference.data), .first = load_le32(reference.data + 4),
		.page_len = load_le32(reference.data + 8) };
	return overflow->len - 1 < OVERFLOW_LEN_MAX && overflow->page_len > 0 && overflow->first > 0 &&
	    overflow_page_count(overflow) <= PAGES_MAX &&
	    overflow_page_count(overflow) - 1 <= UINT32_MAX - overflow->first;
}

struct overflow *
overflow_open(struct pages *pages, struct view reference)
{
	struct overflow *overflow = workspace_take(pages->space, 1, sizeof *overflow);

	if (!overflow)
		return NULL;
	if (!overflow_parse(reference, overflow) || pages->head.overflows == 0) {
		workspace_fail(pages->space, FAULT_DAMAGED);
		return NULL;
	}
	overflow->pages = pages;
	return overflow;
}

/* --- writing ---------------------------------------------------------------------------------- */

struct view
overflow_reference(const struct overflow *overflow, uint8_t room[REFERENCE_LEN])
{
	store_le32(room, overflow->len);
	store_le32(room + 4, overflow->first);
	store_le32(room + 8, overflow->page_len);
	return view_of(room, REFERENCE_LEN);
}

struct view
overflow_write(struct pages *pages, struct view bytes, uint8_t room[REFERENCE_LEN])
{
	struct workspace *space = pages->space;
	struct page_source *source = space->source;
	const bool is_tiny = source->page_size < PAGE_SIZE_ORDINARY && bytes.len <= TINY_PAGES_MAX * source->page_size;
	const uint32_t page_len = is_tiny ? source->page_size : OVERFLOW_PAGE_LEN;

	if (space->fault == FAULT_NONE && source->expect && !source->expect(source, bytes.len))
		workspace_fail(space, FAULT_CALLER);
	if (!may_begin(space, bytes.len / BYTES_PER_WORK + (uint64_t)(bytes.len / page_len) * WORK_PER_WRITTEN_PAGE))
		return view_of(memset(room, 0, REFERENCE_LEN), REFERENCE_LEN);
	CHECK(bytes.data && bytes.len - 1 < OVERFLOW_LEN_MAX);
	return overflow_reference(&(struct overflow){ .len = bytes.len, .page_len = page_len,
	    .first = pages_add_overflow(pages, bytes, page_len) }, room);
}

/* A damaged reference may name a page of the tree, which the command's other changes rely on. */
void
overflow_free(const struct overflow *overflow)
{
	struct pages *pages = overflow->pages;

	for (uint32_t i = 0; i < overflow_page_count(overflow) && pages->space->fault == FAULT_NONE; i++) {
		const struct page_copy *changed = pages_find_changed(pages, overflow->first + i);

		if (changed && (changed->is_freed || !changed->is_overflow))
			workspace_fail(pages->space, FAULT_DAMAGED);
		else
			pages_free(pages, overflow->first + i);
	}
}

/* --- reading ---------------------------------------------------------------------------------- */

struct view
overflow_bytes_at(const struct overflow *overflow, uint32_t offset, uint32_t len)
{
	const uint32_t index = offset / overflow->page_len, start = index * overflow->page_len;
	const uint32_t left = overflow->len - start, page_len = left < overflow->page_len ? left : overflow->page_len;
	struct workspace *space = overflow->pages->space;
	struct view page;

	len = len < start + page_len - offset ? len : start + page_len - offset;
	workspace_charge(space, len / BYTES_PER_WORK);
	page = pages_read_overflow(overflow->pages, overflow->first + index);
	if (page.len != page_len)
		workspace_fail(space, FAULT_DAMAGED);
	return space->fault == FAULT_NONE ? view_of(page.data + (offset - start), len) : view_of(NULL, 0);
}

void
overflow_read(const struct overflow *overflow, uint32_t offset, uint32_t len, struct writer *out)
{
	uint8_t *to = writer_take(out, len);
	struct view part;

	CHECK(offset <= overflow->len && len <= overflow->len - offset);
	if (!to || !may_begin(overflow->pages->space, len / BYTES_PER_WORK))
		return;
	for (uint32_t done = 0; done < len && (part = overflow_bytes_at(overflow, offset + done, len - done)).len > 0;
	    done += part.len)
		memcpy(to + done, part.data, part.len);
}

bool
overflow_equals(const struct overflow *overflow, struct view bytes)
{
	uint32_t at = 0;
	struct view part;

	if (bytes.len != overflow->len)
		return false;
	while (at < bytes.len && (part = overflow_bytes_at(overflow, at, bytes.len - at)).len > 0 &&
	    memcmp(part.data, bytes.data + at, part.len) == 0)
		at += part.len;
	return at == bytes.len;
}

struct view
overflow_load(const struct overflow *overflow)
{
	struct workspace *space = overflow->pages->space;
	struct writer out = workspace_writer(space, overflow->len);
	const uint8_t *room = out.at;

	overflow_read(overflow, 0, overflow->len, &out);
	return space->fault == FAULT_NONE ? view_of(room, overflow->len) : view_text("");
}

uint64_t
overflow_hash(const struct overflow *overflow, uint64_t seed)
{
	XXH3_state_t state;
	struct view part;

	XXH3_INITSTATE(&state);
	XXH3_64bits_reset_withSeed(&state, seed);
	for (uint32_t at = 0; at < overflow->len &&
	    (part = overflow_bytes_at(overflow, at, overflow->len - at)).len > 0;
	    at += part.len)
		XXH3_64bits_update(&state, part.data, part.len);
	return XXH3_64bits_digest(&state);
}
