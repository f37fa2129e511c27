#include "collection/pages.h"

enum { WORK_PER_READ = 100, WORK_PER_COPY = 100, WORK_PER_MOVED = 32, PLACES_MIN = 16 };

void
pages_open(struct pages *pages, struct workspace *space, const struct tree_head *head, bool is_stored)
{
	memset(pages, 0, offsetof(struct pages, recent));
	pages->space = space;
	pages->head = *head;
	pages->is_stored = is_stored;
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
	return pages->changed ? *place_of(pages, number) : NULL;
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

	if (!page || !workspace_charge(pages->space, WORK_PER_COPY) ||
	    (pages->changed_count >= pages->places / 4 * 3 && !grow_table(pages)))
		return NULL;
	*page = (struct page_copy){ .number = number, .next = pages->changed };
	pages->changed_count++;
	return pages->changed = *place_of(pages, number) = page;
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

static struct view
find_stored(struct pages *pages, uint32_t number)
{
	struct page_source *source = pages->space->source;
	const uint32_t i = number % PAGES_RECENT;

	if (!pages->is_stored || number == 0 || pages->space->fault != FAULT_NONE)
		return view_of(NULL, 0);
	if (pages->recent_numbers[i] != number) {
		workspace_charge(pages->space, WORK_PER_READ);
		pages->recent_numbers[i] = number;
		pages->recent[i] = source->find(source, &pages->head.name, number);
	}
	return pages->recent[i];
}

struct view
pages_read(struct pages *pages, uint32_t number)
{
	const struct page_copy *page = pages_find_changed(pages, number);
	const struct view bytes = page ? view_of(page->bytes, page->len) : find_stored(pages, number);

	if (page ? page->is_freed : !bytes.data)
		workspace_fail(pages->space, page ? FAULT_DAMAGED : FAULT_MISSING);
	return pages->space->fault == FAULT_NONE ? bytes : view_of(NULL, 0);
}

struct page_copy *
pages_change(struct pages *pages, uint32_t number, uint32_t more)
{
	const struct view bytes = pages_read(pages, number);
	struct page_copy *page = pages_find_changed(pages, number);

	if (pages->space->fault != FAULT_NONE || (!page && !(page = note_change(pages, number))))
		return NULL;
	if (page->size == 0)
		page->stored = bytes;
	return page->size >= bytes.len + more ? page : move_to_room(pages, page, bytes, more);
}

struct page_copy *
pages_add(struct pages *pages, uint32_t more)
{
	struct tree_head *head = &pages->head;
	struct page_copy *page;

	/* The numbers of a busy queue wrap around within days. */
	while (++head->last_page == 0 || pages_find_changed(pages, head->last_page) ||
	    find_stored(pages, head->last_page).data)
		;
	page = note_change(pages, head->last_page);
	if (!page)
		return NULL;
	page->is_new = true;
	head->pages++;
	return move_to_room(pages, page, view_of(NULL, 0), more);
}

void
pages_free(struct pages *pages, uint32_t number)
{
	struct page_copy *page = pages_find_changed(pages, number);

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

	*freed = page->next_freed;
	page->is_freed = false;
	page->size = 0;
	pages->head.pages++;
	return move_to_room(pages, page, view_of(NULL, 0), more);
}
