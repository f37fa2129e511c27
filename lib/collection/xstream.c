#include "collection/xstream.h"

#include "base/check.h"
#include "collection/tree_fill.h"
#include "collection/xstream_large.h"
#include "collection/xstream_trees.h"

enum {
	USUAL_AFTER = 3,  /* entries; a stream that stays shorter would save nothing */
	NUMBER_LEN_MAX = 5,
	COPY_AFTER = 256, /* pages; to remove fewer is cheap in any case */
};

/* --- the state -------------------------------------------------------------------------------- */

static void
write_state(const struct xstream *stream, uint8_t state[XSTREAM_STATE_LEN])
{
	xid_store(state, stream->last_id);
	xid_store(state + 16, stream->max_deleted);
	store_le64(state + 32, stream->removed);
	store_le64(state + 40, stream->last_number);
	store_le32(state + 48, stream->records.count);
}

/* Returns the count of records, or 0 after a fault. */
static uint32_t
read_state(struct xstream *stream)
{
	struct tree_place place;
	struct entry state;

	tree_seek_rank(&place, &stream->records, 0);
	if (!xstream_pass(&place, false, &state) || state.value.len != XSTREAM_STATE_LEN ||
	    state.key.len - SECTION_LEN > XSTREAM_USUAL_MAX || load_be64(state.key.data) != 0)
		return xstream_is_damaged(stream);
	stream->usual_len = state.key.len - SECTION_LEN;
	memcpy(stream->usual, state.key.data + SECTION_LEN, stream->usual_len);
	memcpy(stream->stored_state, state.value.data, XSTREAM_STATE_LEN);
	stream->last_id = xid_load(state.value.data);
	stream->max_deleted = xid_load(state.value.data + 16);
	stream->removed = load_le64(state.value.data + 32);
	stream->last_number = load_le64(state.value.data + 40);
	return load_le32(state.value.data + 48);
}

/* Returns whether there is a state. */
static bool
seek_state(struct xstream *stream, struct tree_place *place)
{
	tree_seek_rank(place, &stream->records, 0);
	return place->levels > 0 && stream->records.count > 0;
}

static void
insert_state(struct xstream *stream)
{
	uint8_t room[SECTION_LEN];
	const struct entry_key key = xstream_record_key(room, 0, view_of(stream->usual, stream->usual_len));
	struct tree_place place;

	seek_state(stream, &place);
	xstream_insert(&place, &key, view_of(stream->stored_state, XSTREAM_STATE_LEN));
}

static void
store_state(struct xstream *stream)
{
	uint8_t room[SECTION_LEN], state[XSTREAM_STATE_LEN];
	const struct entry_key key = xstream_record_key(room, 0, view_of(stream->usual, stream->usual_len));
	struct tree_place place;

	write_state(stream, state);
	if (memcmp(state, stream->stored_state, sizeof state) != 0 && seek_state(stream, &place))
		tree_replace(&place, &key, view_of(state, sizeof state));
}

/* --- opening and closing ---------------------------------------------------------------------- */

static void
use_pages(struct xstream *stream, struct pages *pages, uint32_t entries, uint32_t records)
{
	stream->entries = (struct tree){ pages, &pages->head.roots[1], entries, .is_counted = true };
	stream->records = (struct tree){ pages, &pages->head.roots[0], records, .is_counted = true };
	stream->end_edits = UINT64_MAX;
}

static void
open_missing(struct xstream *stream, struct workspace *space)
{
	memset(stream, 0, offsetof(struct xstream, usual));
	stream->space = space;
	pages_open(&stream->unstored, space, &(struct tree_head){ 0 }, false);
	use_pages(stream, &stream->unstored, 0, 0);
}

void
xstream_open_paged(struct xstream *stream, struct workspace *space, struct paged *paged)
{
	const uint32_t count = paged ? paged_count(paged) : 0;
	uint32_t records;

	open_missing(stream, space);
	if (!paged)
		return;
	use_pages(stream, &paged->pages, 0, count);
	records = read_state(stream);
	if (records == 0 || records > count) {
		xstream_is_damaged(stream);
		open_missing(stream, space);
		return;
	}
	use_pages(stream, &paged->pages, count - records, records);
	stream->paged = paged;
	stream->exists = true;
}

/* Each leaf of the value is a whole tree. So a read searches it as it is. */
static void
open_flat(struct xstream *stream, struct view value)
{
	struct tree_head *head = &stream->unstored.head;
	struct view records, entries;
	uint32_t first;

	if (!workspace_charge(stream->space, value.len / 8) || !xstream_split_flat(value, &first, &records, &entries) ||
	    first != 0 || records.len == 0) {
		xstream_is_damaged(stream);
		return;
	}
	head->flat_len = value.len;
	head->roots[0] = pages_borrow(&stream->unstored, records);
	head->roots[1] = entries.len > 0 ? pages_borrow(&stream->unstored, entries) : 0;
	use_pages(stream, &stream->unstored, entries.len > 0 ? entries_count(entries) : 0, entries_count(records));
	read_state(stream);
	stream->exists = true;
	if (stream->space->fault != FAULT_NONE)
		open_missing(stream, stream->space);
}

void
xstream_open(struct xstream *stream, struct collection *collection)
{
	xstream_open_paged(stream, collection->space, collection->paged);
	if (!collection->paged && collection->value.len > 0)
		open_flat(stream, collection->value);
}

static void
copy_tree(struct tree *to, struct tree *from, uint32_t rank)
{
	struct tree_head *head = &to->pages->head;
	struct tree_filler filler;
	struct tree_place place;
	struct entry entry;

	tree_fill_begin(&filler, to);
	for (tree_seek_rank(&place, from, rank); rank < from->count && xstream_pass(&place, false, &entry); rank++) {
		const struct entry_key key = entry_key_of(entry);
		uint8_t room[LARGE_ENTRY_LEN];

		if (key.has_reference)
			entry.value = xstream_copy_text(to->pages, from->pages, entry.value, room);
		head->count++;
		head->flat_len += entry_len(&key, entry.value);
		tree_fill_add(&filler, &key, entry.value);
	}
	tree_fill_end(&filler);
}

/* Continues in new pages, without the first `dropped` entries. The old ones stay as they are. */
static void
move_to_new_pages(struct xstream *stream, uint32_t dropped)
{
	struct paged *paged = paged_create(stream->space, TYPE_STREAM, view_of(NULL, 0));
	struct tree entries = stream->entries, records = stream->records;

	if (!paged)
		return;
	paged->pages.head.flat_len = XSTREAM_FLAT_HEADER_LEN + 2 * PAGE_HEADER_LEN;
	use_pages(stream, &paged->pages, 0, 0);
	stream->paged = paged;
	if (records.count > 0)
		copy_tree(&stream->records, &records, 0);
	if (entries.count > dropped)
		copy_tree(&stream->entries, &entries, dropped);
}

void
xstream_begin_change(struct xstream *stream)
{
	if (!stream->paged)
		move_to_new_pages(stream, 0);
	if (!stream->exists) {
		write_state(stream, stream->stored_state);
		insert_state(stream);
	}
	stream->exists = stream->has_changed = true;
}

void
xstream_close(struct xstream *stream, struct collection *collection)
{
	if (!stream->has_changed || stream->space->fault != FAULT_NONE)
		return;
	store_state(stream);
	CHECK(stream->space->fault != FAULT_NONE ||
	    paged_count(stream->paged) == stream->entries.count + stream->records.count);
	collection->paged = stream->paged;
	collection->count = collection->applied_count = paged_count(stream->paged);
	collection->has_changed = true;
}

struct paged *
xstream_copy(struct paged *from)
{
	struct workspace *space = from->pages.space;
	struct xstream stream;

	paged_expect(space, TYPE_STREAM, paged_count(from), from->pages.head.flat_len);
	xstream_open_paged(&stream, space, from);
	move_to_new_pages(&stream, 0);
	return space->fault == FAULT_NONE ? stream.paged : NULL;
}

/* --- fields ----------------------------------------------------------------------------------- */

static uint8_t *
put_number(uint8_t *at, uint32_t number)
{
	for (; number >= 128; number >>= 7)
		*at++ = (uint8_t)(number | 128);
	*at++ = (uint8_t)number;
	return at;
}

static uint8_t *
put_string(uint8_t *at, struct view string)
{
	at = put_number(at, string.len);
	if (string.len > 0)
		memcpy(at, string.data, string.len);
	return at + string.len;
}

/* These two return false if the bytes end too early. */
static inline bool
take_number(struct view *bytes, uint32_t *number)
{
	*number = 0;
	for (uint32_t i = 0; i < bytes->len && i < NUMBER_LEN_MAX; i++) {
		*number |= (bytes->data[i] & 127u) << 7 * i;
		if (bytes->data[i] < 128) {
			*bytes = view_after(*bytes, i + 1);
			return true;
		}
	}
	return false;
}

static inline bool
take_string(struct view *bytes, struct view *string)
{
	uint32_t len;

	if (!take_number(bytes, &len) || len > bytes->len)
		return false;
	*string = view_of(bytes->data, len);
	*bytes = view_after(*bytes, len);
	return true;
}

static bool
has_usual_names(const struct xstream *stream, const struct view *fields, uint32_t count)
{
	struct view usual = view_of(stream->usual, stream->usual_len), name;

	for (size_t i = 0; i < count; i++)
		if (!take_string(&usual, &name) || !view_equal(name, fields[2 * i]))
			return false;
	return true;
}

/* Most streams have one kind of entry. Its names are chosen once, because entries refer to them. */
static void
choose_usual_names(struct xstream *stream, const struct view *fields, uint32_t count)
{
	uint8_t *at = stream->usual;
	struct tree_place place;

	for (size_t i = 0; i < count; i++) {
		if (fields[2 * i].len + 2 > stream->usual + XSTREAM_USUAL_MAX - at)
			return;
		at = put_string(at, fields[2 * i]);
	}
	stream->usual_len = (uint32_t)(at - stream->usual);
	if (seek_state(stream, &place))
		xstream_remove_run(&place, 1);
	insert_state(stream);
}

/* The view is empty after a fault. */
static struct view
write_fields(struct xstream *stream, const struct view *fields, uint32_t count)
{
	const bool is_usual = has_usual_names(stream, fields, count);
	uint32_t size = NUMBER_LEN_MAX;
	uint8_t *room, *at;

	for (uint32_t i = is_usual; i < 2 * count; i += 1 + is_usual)
		size += NUMBER_LEN_MAX + fields[i].len;
	room = workspace_take(stream->space, size, 1);
	if (!room || !workspace_charge(stream->space, size / 4))
		return view_of(NULL, 0);
	at = put_number(room, 2 * count + is_usual);
	for (uint32_t i = is_usual; i < 2 * count; i += 1 + is_usual)
		at = put_string(at, fields[i]);
	return view_of(room, (uint32_t)(at - room));
}

static bool
read_entry(struct xstream *stream, struct entry stored, struct xstream_entry *entry)
{
	uint32_t number;

	entry->rest = stored.value;
	entry->text = NULL;
	if (!xid_read_key(stored.key, &entry->id))
		return xstream_is_damaged(stream);
	if (entry_has_reference(stored))
		return xstream_read_large(stream->entries.pages, stored.value, entry);
	if (!take_number(&entry->rest, &number))
		return xstream_is_damaged(stream);
	entry->count = number / 2;
	entry->names = number % 2 ? view_of(stream->usual, stream->usual_len) : view_of(NULL, 0);
	return true;
}

bool
xstream_next_field(struct xstream *stream, struct xstream_entry *entry, struct view *name, struct view *value)
{
	if (entry->count == 0)
		return false;
	entry->count--;
	return (take_string(entry->names.data ? &entry->names : &entry->rest, name) &&
	    take_string(&entry->rest, value)) || xstream_is_damaged(stream);
}

/* --- reading ---------------------------------------------------------------------------------- */

static struct entry_key
key_of(uint8_t room[XID_KEY_MAX], struct xid id)
{
	const struct view key = xid_write_key(room, id);

	return (struct entry_key){ .front = view_of(key.data, 8), .rest = view_after(key, 8) };
}

/* An addition looks at the last entry first, and then inserts behind it. */
static struct tree_place *
seek_end(struct xstream *stream)
{
	if (stream->end_edits != stream->entries.pages->edits)
		tree_seek_rank(&stream->end, &stream->entries, xstream_count(stream));
	stream->end_edits = stream->entries.pages->edits;
	return &stream->end;
}

static struct xid
id_at(struct xstream *stream, const struct tree_place *place, uint32_t before)
{
	const struct tree_step *leaf = place->path;
	struct xid id = XID_MIN;

	if (place->levels > 0 && stream->space->fault == FAULT_NONE &&
	    (leaf->index < before || !xid_read_key(entries_at(leaf->page, leaf->index - before).key, &id)))
		xstream_is_damaged(stream);
	return id;
}

struct xid
xstream_first_id(struct xstream *stream)
{
	struct tree_place place;

	tree_seek_rank(&place, &stream->entries, 0);
	return id_at(stream, &place, 0);
}

struct xid
xstream_top_id(struct xstream *stream)
{
	return id_at(stream, seek_end(stream), 1);
}

struct xid
xstream_last_id(struct xstream *stream)
{
	return xid_later(stream->last_id, xstream_top_id(stream));
}

uint32_t
xstream_rank(struct xstream *stream, struct xid id)
{
	uint8_t room[XID_KEY_MAX];
	const struct entry_key key = key_of(room, id);
	bool is_there;

	return xid_equal(id, XID_MIN) ? 0 : xstream_rank_of_key(&stream->entries, &key, &is_there);
}

uint32_t
xstream_rank_behind(struct xstream *stream, struct xid id)
{
	return xid_equal(id, XID_MAX) ? xstream_count(stream) : xstream_rank(stream, xid_next(id));
}

static bool
seek_id(struct xstream *stream, struct xid id, struct tree_place *place)
{
	uint8_t room[XID_KEY_MAX];
	const struct entry_key key = key_of(room, id);

	return workspace_charge(stream->space, WORK_PER_SEARCH) && tree_seek(place, &stream->entries, &key);
}

bool
xstream_find(struct xstream *stream, struct xid id, struct xstream_entry *entry)
{
	struct tree_place place;

	return seek_id(stream, id, &place) && read_entry(stream, tree_entry(&place), entry);
}

void
xstream_walk(struct tree_place *walk, struct xstream *stream, uint32_t rank)
{
	tree_seek_rank(walk, &stream->entries, rank < xstream_count(stream) ? rank : xstream_count(stream));
}

bool
xstream_next(struct xstream *stream, struct tree_place *walk, bool backwards, struct xstream_entry *entry)
{
	struct entry stored;

	return xstream_pass(walk, backwards, &stored) && read_entry(stream, stored, entry);
}

/* --- changing --------------------------------------------------------------------------------- */

void
xstream_add_text(struct xstream *stream, struct xid id, struct view text, uint32_t count)
{
	uint8_t room[XID_KEY_MAX], value[LARGE_ENTRY_LEN];
	struct entry_key key = key_of(room, id);

	key.has_reference = true;
	xstream_write_text(stream->entries.pages, text, count, value);
	if (stream->space->fault == FAULT_NONE)
		xstream_insert(seek_end(stream), &key, view_of(value, sizeof value));
}

void
xstream_add(struct xstream *stream, struct xid id, const struct view *fields, uint32_t count, struct view command)
{
	uint8_t room[XID_KEY_MAX];
	const struct entry_key key = key_of(room, id);
	struct view value;

	if (stream->space->fault != FAULT_NONE)
		return;
	CHECK(stream->has_changed && count > 0);
	value = xstream_text_of(stream->entries.pages, fields, count, command);
	if (value.len > 0) {
		xstream_add_text(stream, id, value, count);
		return;
	}
	if (stream->usual_len == 0 && xstream_added(stream) >= USUAL_AFTER)
		choose_usual_names(stream, fields, count);
	value = write_fields(stream, fields, count);
	if (entry_len(&key, value) > PAGED_ELEMENT_MAX)
		workspace_fail(stream->space, FAULT_LEVEL);
	xstream_insert(seek_end(stream), &key, value);
}

bool
xstream_delete(struct xstream *stream, struct xid id)
{
	struct tree_place place;

	if (!seek_id(stream, id, &place))
		return false;
	xstream_begin_change(stream);
	stream->last_id = xstream_last_id(stream);
	stream->max_deleted = xid_later(stream->max_deleted, id);
	stream->removed++;
	if (!seek_id(stream, id, &place)) /* it may have new pages */
		return xstream_is_damaged(stream);
	xstream_remove_run(&place, 1);
	return true;
}

/*
 * If fewer elements stay than go, it is cheaper to copy them, and to leave the old pages to the sweep. But until then a
 * node needs room for both. Takes that room.
 */
static bool
may_copy_rest(struct xstream *stream, uint32_t dropped)
{
	const struct pages *pages = stream->entries.pages;
	struct page_source *source = stream->space->source;
	const uint32_t rest = pages->head.count - dropped;
	/* Headers and size classes add up to half. */
	const uint64_t bytes = pages->head.flat_len / pages->head.count * rest * 3 / 2;

	if (pages->head.pages < COPY_AFTER || pages->head.overflows > 0 || rest >= dropped || bytes > source->room)
		return false;
	source->room -= bytes;
	return true;
}

uint32_t
xstream_trim(struct xstream *stream, uint32_t count, bool whole_pages)
{
	struct tree_place place;

	if (count == 0 || stream->space->fault != FAULT_NONE)
		return 0;
	CHECK(count <= xstream_count(stream));
	if (whole_pages && stream->paged && count < xstream_count(stream)) {
		tree_seek_rank(&place, &stream->entries, count);
		if (place.levels == 0 || place.path[0].index >= count)
			return 0;
		count -= place.path[0].index;
	}
	if (count == xstream_count(stream))
		stream->last_id = xstream_last_id(stream);
	stream->removed += count;
	if (!stream->paged || may_copy_rest(stream, count))
		move_to_new_pages(stream, count);
	else
		xstream_remove_range(&stream->entries, 0, count);
	stream->has_changed = true;
	return count;
}
