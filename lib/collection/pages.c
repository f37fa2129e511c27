#include "collection/pages.h"

enum { WORK_PER_COPY = 100, WORK_PER_COPY_READ = 16, WORK_PER_MOVED = 32 };
enum { CHANGES_WITHOUT_TABLE = 8, PLACES_MIN = 32 };

void
pages_open(struct pages *pages, struct workspace *space, const struct tree_head *head, bool is_stored)
{
	*pages = (struct pages){ .space = space, .is_stored = is_stored };
	pages->head = *head;
}

/* --- the table of changed pages --------------------------------------------------------------- */

/* The page's place, or the free one that it would get. */
static struct page_copy **
place_of(const struct pages *pages, uint32_t number)
{
	uint32_t i = (uint32_t)(number * 0x9e3779b97f4a7c15ull >> 32) & (pages->places - 1);

	while (pages->table[i] && pages->table[i]->number != number)
		i = (i + 1) & (pages->places - 1);
	return &pages->table[i];
}

struct page_copy *
pages_find_changed(const struct pages *pages, uint32_t number)
{
	struct page_copy *page = pages->changed;

	if (!(pages->changed_bits >> number % 64 & 1))
		return NULL;
	if (pages->table)
		return *place_of(pages, number);
	while (page && page->number != number)
		page = page->next;
	return page;
}

static bool
grow_table(struct pages *pages)
{
	const uint32_t places = pages->places > 0 ? 4 * pages->places : PLACES_MIN;
	struct page_copy **table = workspace_take(pages->space, places, sizeof(struct page_copy *));

	if (!table || !workspace_begin_apart(pages->space, (uint64_t)pages->changed_count * WORK_PER_MOVED))
		return false;
	memset(table, 0, places * sizeof(struct page_copy *));
	pages->table = table;
	pages->places = places;
	for (struct page_copy *page = pages->changed; page; page = page->next)
		*place_of(pages, page->number) = page;
	workspace_end_apart(pages->space);
	return true;
}

static struct page_copy *
note_change(struct pages *pages, uint32_t number)
{
	struct page_copy *page = workspace_take(pages->space, 1, sizeof *page);

	if (!page || !workspace_charge(pages->space, WORK_PER_COPY) || (pages->changed_count >= CHANGES_WITHOUT_TABLE &&
	    pages->changed_count >= pages->places / 4 * 3 && !grow_table(pages)))
		return NULL;
	*page = (struct page_copy){ .number = number, .next = pages->changed };
	pages->changed_count++;
	pages->changed_bits |= 1ull << number % 64;
	if (pages->table)
		*place_of(pages, number) = page;
	return pages->changed = page;
}

/* Moves the contents, which are `bytes`, to room of their own that has `more` to spare. */
static struct page_copy *
move_to_room(struct pages *pages, struct page_copy *page, struct view bytes, uint32_t more)
{
	const uint32_t spare = page->size > 0 ? pages->space->source->page_size / 2 : PAGE_SPARE_LEN;
	const uint32_t size = bytes.len + more + spare;
	uint8_t *room = workspace_take(pages->space, size, 1);

	if (!room || !workspace_charge(pages->space, (bytes.len + more) / 8))
		return NULL;
	if (bytes.len > 0)
		memcpy(room, bytes.data, bytes.len);
	page->bytes = room;
	page->len = bytes.len;
	page->size = size;
	return page;
}

/* --- operations ------------------------------------------------------------------------------- */

struct view
pages_read_changed(struct pages *pages, uint32_t number)
{
	const struct page_copy *page = pages_find_changed(pages, number);

	if (!page)
		return pages_read_stored(pages, number);
	if (page->is_freed || page->is_overflow)
		workspace_fail(pages->space, FAULT_DAMAGED);
	return workspace_charge(pages->space, WORK_PER_COPY_READ) ? view_of(page->bytes, page->len) : view_of(NULL, 0);
}

struct page_copy *
pages_change(struct pages *pages, uint32_t number, struct view page, uint32_t more)
{
	struct page_copy *copy = pages_find_changed(pages, number);

	pages->edits++;
	if (copy && (copy->is_freed || copy->is_overflow))
		workspace_fail(pages->space, FAULT_DAMAGED);
	if (pages->space->fault != FAULT_NONE)
		return NULL;
	if (copy)
		return copy->size >= copy->len + more ? copy :
		    move_to_room(pages, copy, view_of(copy->bytes, copy->len), more);
	if (!(copy = note_change(pages, number)))
		return NULL;
	copy->stored = page;
	return move_to_room(pages, copy, page, more);
}

struct page_writer
pages_overwrite(struct pages *pages, uint32_t number, struct view page, uint32_t words)
{
	struct page_undo *undo = pages->space->source->undo;
	const struct page_copy *copy;

	if (undo && words <= UNDO_WORDS - undo->count && pages->space->fault == FAULT_NONE &&
	    !pages_find_changed(pages, number)) {
		pages->edits++;
		return (struct page_writer){ (uint8_t *)(uintptr_t)page.data, undo };
	}
	copy = pages_change(pages, number, page, 0);
	return (struct page_writer){ copy ? copy->bytes : NULL, NULL };
}

void
pages_undo(struct page_undo *undo)
{
	while (undo->count > 0) {
		const struct undo_word *old = &undo->words[--undo->count];

		store_le32(old->page + old->at, old->word);
	}
}

/* The numbers of a busy queue wrap around within days. */
static bool
is_taken(struct pages *pages, uint32_t number)
{
	struct page_source *source = pages->space->source;

	return number == 0 || pages_find_changed(pages, number) || (pages->is_stored &&
	    workspace_charge(pages->space, WORK_PER_PAGE) && source->find(source, &pages->head.name, number).data);
}

static struct page_copy *
note_new(struct pages *pages, uint32_t number)
{
	struct page_copy *page = note_change(pages, number);

	if (!page)
		return NULL;
	page->is_new = true;
	pages->head.pages++;
	return page;
}

struct page_copy *
pages_add(struct pages *pages, uint32_t more)
{
	struct page_copy *page;

	pages->edits++;
	while (is_taken(pages, ++pages->head.last_page))
		;
	page = note_new(pages, pages->head.last_page);
	return page ? move_to_room(pages, page, view_of(NULL, 0), more) : NULL;
}

uint32_t
pages_add_overflow(struct pages *pages, struct view bytes, uint32_t page_len)
{
	const uint32_t count = (bytes.len - 1) / page_len + 1;
	struct page_copy *page;
	uint32_t first;

	for (uint32_t vacant = 0; vacant < count;)
		vacant = is_taken(pages, ++pages->head.last_page) ? 0 : vacant + 1;
	first = pages->head.last_page - count + 1;
	for (uint32_t i = 0; i < count && (page = note_new(pages, first + i)) != NULL; i++) {
		page->is_overflow = true;
		page->bytes = (uint8_t *)(uintptr_t)bytes.data + (size_t)i * page_len;
		page->len = i + 1 < count ? page_len : bytes.len - i * page_len;
	}
	return pages->space->fault == FAULT_NONE ? first : 0;
}

struct view
pages_read_overflow(struct pages *pages, uint32_t number)
{
	const struct page_copy *changed = pages_find_changed(pages, number);
	struct workspace *space = pages->space;
	struct view page = { 0 };

	if (changed && (changed->is_freed || !changed->is_overflow))
		workspace_fail(space, FAULT_DAMAGED);
	if (!workspace_charge(space, WORK_PER_PAGE))
		return page;
	if (changed)
		return view_of(changed->bytes, changed->len);
	if (pages->is_stored)
		page = space->source->find_bytes(space->source, &pages->head.name, number);
	if (!page.data)
		workspace_fail(space, FAULT_MISSING);
	return page;
}

/* The page has no room, so a change would copy it first. */
uint32_t
pages_borrow(struct pages *pages, struct view bytes)
{
	struct page_copy *page = note_change(pages, ++pages->head.last_page);

	if (!page)
		return 0;
	page->bytes = (uint8_t *)(uintptr_t)bytes.data;
	page->len = bytes.len;
	pages->head.pages++;
	return page->number;
}

void
pages_free(struct pages *pages, uint32_t number)
{
	struct page_copy *page = pages_find_changed(pages, number);

	pages->edits++;
	if (!page && !(page = note_change(pages, number)))
		return;
	page->is_freed = true;
	pages->head.pages--;
}

void
pages_recycle(struct pages *pages, uint32_t number, struct page_copy **freed)
{
	struct page_copy *page;

	pages_free(pages, number);
	page = pages->space->fault == FAULT_NONE ? pages_find_changed(pages, number) : NULL;
	if (!page)
		return;
	page->next_freed = *freed;
	*freed = page;
}

struct page_copy *
pages_reuse(struct pages *pages, struct page_copy **freed, uint32_t more)
{
	struct page_copy *page = *freed;

	pages->edits++;
	*freed = page->next_freed;
	page->is_freed = false;
	page->size = 0;
	pages->head.pages++;
	return move_to_room(pages, page, view_of(NULL, 0), more);
}
