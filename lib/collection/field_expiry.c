#include "collection/field_expiry.h"

#include "base/check.h"
#include "collection/paged_keys.h"
#include "collection/tree_fill.h"

#define BY_NAME (1ull << 63)

enum { DATE_LEN = 8, PURGED_LEN_MAX = 64 << 10, WORK_PER_SORTED = 48 };

static struct entry_key
date_key(uint8_t room[DATE_LEN], uint64_t date_ms, struct view name)
{
	store_be64(room, date_ms);
	return (struct entry_key){ .front = view_of(room, DATE_LEN), .rest = name };
}

static struct entry_key
field_key(uint8_t room[DATE_LEN], uint64_t front, const struct paged_element *field)
{
	struct entry_key key = date_key(room, front, field->element.member);

	key.whole = field->whole;
	return key;
}

static struct entry_key
name_key(uint8_t room[DATE_LEN], const struct paged *hash, const struct paged_element *field)
{
	return field_key(room, BY_NAME | digest_of_read(hash, field), field);
}

/* The first `len` bytes of `room`, and the reference of a stem. */
static struct view
field_value(uint8_t *room, uint32_t len, const struct paged_element *field)
{
	return view_of(room, len + (field->whole ? overflow_reference(field->whole, room + len).len : 0));
}

/* Returns 0, with a fault, unless it is a date. */
static uint64_t
check_date(const struct paged *hash, uint64_t date_ms)
{
	if (date_ms == 0 || date_ms > FIELD_DATE_MAX)
		workspace_fail(hash->pages.space, FAULT_DAMAGED);
	return hash->pages.space->fault == FAULT_NONE ? date_ms : 0;
}

/* Passes a field in the order of dates, and returns its date; 0 after a fault. */
static uint64_t
next_date(struct paged *hash, struct tree_place *place, struct paged_element *field)
{
	struct entry entry;

	if (!tree_next(place, &entry) || entry.key.len < DATE_LEN)
		return check_date(hash, 0);
	*field = (struct paged_element){ .element.member = view_after(entry.key, DATE_LEN) };
	if (entry.value.len >= REFERENCE_LEN)
		read_stem(hash, stem_reference(place->tree, entry), field);
	return check_date(hash, load_be64(entry.key.data));
}

static uint64_t
date_at(struct paged *hash, uint32_t rank, struct paged_element *field)
{
	struct tree_place place;

	if (hash->pages.space->fault != FAULT_NONE)
		return 0;
	tree_seek_rank(&place, &hash->by_rank, rank);
	return next_date(hash, &place, field);
}

/* Goes to a field's entry by name, and returns its date, or 0. */
static uint64_t
seek_name(struct paged *hash, struct tree_place *place, const struct entry_key *key)
{
	struct view value;

	if (!tree_seek(place, &hash->by_rank, key))
		return 0;
	value = tree_entry(place).value;
	return check_date(hash, value.len >= DATE_LEN ? load_le64(value.data) : 0);
}

uint32_t
field_expiry_count_due(struct paged *hash, uint64_t date_ms)
{
	uint8_t room[DATE_LEN];
	const struct entry_key key = date_key(room, date_ms + 1, view_text(""));
	struct tree_place place;

	tree_seek(&place, &hash->by_rank, &key);
	if (tree_rank(&place) > hash->pages.head.expiring)
		workspace_fail(hash->pages.space, FAULT_DAMAGED);
	return hash->pages.space->fault == FAULT_NONE ? tree_rank(&place) : 0;
}

uint64_t
field_expiry_of(struct paged *hash, const struct paged_element *field)
{
	uint8_t room[DATE_LEN];
	struct tree_place place;
	struct entry_key key;

	if (hash->pages.head.expiring == 0)
		return 0;
	key = name_key(room, hash, field);
	return seek_name(hash, &place, &key);
}

bool
field_expiry_hides(struct paged *hash, const struct paged_element *field)
{
	const uint64_t date_ms = field_expiry_of(hash, field);

	return date_ms != 0 && date_ms <= hash->date_ms;
}

/* Adds a field's entry by date, with `sign` 1, or removes it, with -1. */
static void
change_date(struct paged *hash, const struct paged_element *field, uint64_t date_ms, int sign)
{
	uint8_t room[DATE_LEN], value[REFERENCE_LEN];
	const struct entry_key key = field_key(room, date_ms, field);
	const bool is_hidden = date_ms <= hash->date_ms;
	struct tree_place place;

	if (tree_seek(&place, &hash->by_rank, &key) == (sign > 0) ||
	    (sign < 0 && (hash->pages.head.expiring == 0 || (is_hidden && hash->hidden == 0))))
		workspace_fail(hash->pages.space, FAULT_DAMAGED);
	if (hash->pages.space->fault != FAULT_NONE)
		return;
	if (sign > 0)
		tree_insert(&place, &key, field_value(value, 0, field));
	else
		tree_remove(&place);
	hash->pages.head.expiring += (uint32_t)sign;
	hash->hidden += is_hidden ? (uint32_t)sign : 0;
}

/* Keeps the first and the last date in the head exact, after one date has replaced another. Either may be 0. */
static void
note_dates(struct paged *hash, uint64_t old_ms, uint64_t date_ms)
{
	struct tree_head *head = &hash->pages.head;
	struct paged_element field;

	if (head->expiring == 0) {
		head->first_ms = head->last_ms = 0;
		return;
	}
	if (date_ms != 0 && (date_ms <= head->first_ms || head->first_ms == 0))
		head->first_ms = date_ms;
	else if (old_ms == head->first_ms)
		head->first_ms = date_at(hash, 0, &field);
	if (date_ms >= head->last_ms)
		head->last_ms = date_ms;
	else if (old_ms == head->last_ms)
		head->last_ms = date_at(hash, head->expiring - 1, &field);
}

uint64_t
field_expiry_change(struct paged *hash, const struct paged_element *field, uint64_t date_ms)
{
	uint8_t room[DATE_LEN], date[DATE_LEN + REFERENCE_LEN];
	const struct entry_key key = name_key(room, hash, field);
	struct tree_place place;
	const uint64_t old_ms = seek_name(hash, &place, &key);

	CHECK(hash->type == TYPE_HASH && date_ms <= FIELD_DATE_MAX);
	if (old_ms == date_ms || hash->pages.space->fault != FAULT_NONE)
		return old_ms;
	store_le64(date, date_ms);
	if (date_ms == 0)
		tree_remove(&place);
	else
		(old_ms == 0 ? tree_insert : tree_replace)(&place, &key, field_value(date, DATE_LEN, field));
	if (old_ms != 0)
		change_date(hash, field, old_ms, -1);
	if (date_ms != 0)
		change_date(hash, field, date_ms, 1);
	note_dates(hash, old_ms, date_ms);
	return old_ms;
}

uint64_t
field_expiry_set(struct paged *hash, struct view name, uint64_t date_ms)
{
	const uint32_t stem_len = hash->pages.head.stem_len;
	struct paged_element field = { .element.member = name };

	if (stem_len != 0 && name.len > stem_len)
		paged_as_stored(hash, &field);
	return field_expiry_change(hash, &field, date_ms);
}

/* Each element's score is its date, which a double holds exactly. */
static void
fill_by_name(struct tree_filler *filler, struct paged *hash, struct ordered *fields, uint32_t count)
{
	struct workspace *space = hash->pages.space;
	uint8_t room[DATE_LEN], date[DATE_LEN];

	if (!workspace_begin_apart(space, (uint64_t)count * WORK_PER_SORTED))
		return;
	if (!order_sort(fields, fields + count, count))
		workspace_fail(space, FAULT_DAMAGED);
	workspace_end_apart(space);
	for (uint32_t i = 0; i < count && space->fault == FAULT_NONE; i++) {
		const struct entry_key key = date_key(room, BY_NAME | fields[i].number, fields[i].element->member);

		order_prefetch(fields, i, count);
		store_le64(date, (uint64_t)fields[i].element->score);
		tree_fill_add(filler, &key, view_of(date, DATE_LEN));
	}
}

/* The entries by date keep their order. Those by name get other digests. */
void
field_expiry_copy(struct paged *to, struct paged *from)
{
	const struct tree_head *head = &from->pages.head;
	struct element *all = workspace_take(to->pages.space, head->expiring, sizeof *all);
	struct ordered *fields = workspace_take(to->pages.space, head->expiring, 2 * sizeof *fields);
	struct paged_element field;
	struct tree_filler filler;
	struct tree_place place;
	uint8_t room[DATE_LEN];
	uint64_t date_ms;

	if (!all || !fields)
		return;
	tree_seek_rank(&place, &from->by_rank, 0);
	tree_fill_begin(&filler, &to->by_rank);
	for (uint32_t i = 0; i < head->expiring && (date_ms = next_date(from, &place, &field)) != 0; i++) {
		const struct entry_key key = date_key(room, date_ms, field.element.member);

		all[i] = (struct element){ field.element.member, .score = (double)date_ms };
		fields[i] = (struct ordered){ digest_of(to, all[i].member), &all[i] };
		tree_fill_add(&filler, &key, view_of(NULL, 0));
	}
	fill_by_name(&filler, to, fields, head->expiring);
	tree_fill_end(&filler);
	to->pages.head.expiring = head->expiring;
	to->pages.head.first_ms = head->first_ms;
	to->pages.head.last_ms = head->last_ms;
}

/* A name is copied, because its removal moves the bytes of the page that has it. */
uint32_t
field_expiry_purge(struct paged *hash, uint64_t date_ms, uint32_t most)
{
	struct workspace *space = hash->pages.space;
	struct tree_head *head = &hash->pages.head;
	const uint64_t flat_len = head->flat_len;
	uint32_t count = 0;

	CHECK(hash->date_ms == 0);
	for (; count < most && tree_has_due_fields(head, date_ms) && flat_len - head->flat_len < PURGED_LEN_MAX;
	    count++) {
		struct paged_element field = { .element.member = view_text("") };
		struct view *name = &field.element.member;
		const bool is_first = date_at(hash, 0, &field) == head->first_ms;
		uint8_t *copy = workspace_take(space, name->len, 1);

		if (copy)
			name->data = memcpy(copy, name->data, name->len);
		if (!copy || !is_first || !paged_remove_read(hash, &field)) {
			workspace_fail(space, FAULT_DAMAGED);
			break;
		}
	}
	return count;
}
