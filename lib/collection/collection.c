#include "collection/collection.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/check.h"
#include "collection/field_expiry.h"
#include "collection/merge.h"
#include "collection/paged_bulk.h"
#include "collection/splice.h"

enum { WORK_PER_STEP = 16, WORK_PER_MOVED_EDIT = 48, WORK_PER_SORTED_EDIT = 128, ENTRY_OVERHEAD = 8 };
enum { EDITS_WITHOUT_TABLE = 4, EDIT_PLACES_MIN = 16 };

/* A member's newest state, or one insertion or removal in a list. */
struct edit {
	struct element element;
	uint32_t old_rank; /* or PACKED_NO_RANK; 0 for any member that pages have */
	bool is_present;
	union {
		struct {
			uint32_t before; /* the rank of an insertion, or of a new member of a flat set */
			uint32_t number; /* of the insertion or removal */
		};
		const struct view *value; /* of a field */
	};
	struct edit *older;
};

_Static_assert((uint32_t)HASH_NO_RANK == (uint32_t)PACKED_NO_RANK, "old_rank has either");

static void
open_flat(struct collection *collection, struct workspace *space, enum value_type type, struct view value,
    uint32_t field_count)
{
	const bool is_packed = type_has(type, TRAIT_PACKED);

	CHECK(type != TYPE_STRING);
	*collection = (struct collection){ .space = space, .value = value, .type = type,
		.flat_len = value.len == 0 && is_packed ? PACKED_HEADER_LEN : value.len };
	collection->packed = type_open_packed(space, type, value);
	collection->count = collection->applied_count = is_packed ? collection->packed.count : field_count;
}

/* Returns NULL after a fault. The charge also covers writing the hash again, and is due only once. */
static struct hash_index *
index_fields(struct collection *hash)
{
	const uint32_t size = hash_index_size(hash->value.len / HASH_FIELD_LEN_MIN);
	void *room = hash->fields.fields ? NULL : workspace_take(hash->space, size, 1);

	if (room)
		hash->fields = hash_index_build(room, hash->value, hash->space->seed);
	return workspace_charge(hash->space, room && !hash->is_uncounted ? hash->value.len : 0) ? &hash->fields : NULL;
}

static void
count_fields(struct collection *hash)
{
	hash->count = hash->applied_count = hash->value.len > 0 && index_fields(hash) ? hash->fields.count : 0;
	hash->is_uncounted = false;
}

void
collection_init(struct collection *collection, struct workspace *space, enum value_type type, struct view value,
    bool counts)
{
	open_flat(collection, space, type, value, value.len > 0);
	if (!type_has(type, TRAIT_VALUES))
		return;
	if (counts || value.len > SPLICED_LEN_MAX)
		count_fields(collection);
	else
		collection->is_uncounted = workspace_charge(space, value.len);
}

struct collection
collection_open(struct workspace *space, enum value_type type, struct view value)
{
	struct collection collection;

	collection_init(&collection, space, type, value, true);
	return collection;
}

/* After a fault, `paged` may be NULL. */
static void
open_pages(struct collection *collection, struct workspace *space, enum value_type type, struct paged *paged)
{
	if (!paged || space->fault != FAULT_NONE) {
		collection_init(collection, space, type, view_of(NULL, 0), true);
		return;
	}
	*collection = (struct collection){ .space = space, .type = type, .paged = paged,
		.packed = { .space = space, .has_scores = type_has(type, TRAIT_SCORES) }, .count = paged_count(paged),
		.applied_count = paged_count(paged), .flat_len = paged->pages.head.flat_len };
}

void
collection_init_paged(struct collection *collection, struct workspace *space, enum value_type type,
    const struct tree_head *head)
{
	struct paged *paged = paged_open(space, type, head);

	if (paged)
		field_expiry_hide(paged, space->source->date_ms);
	open_pages(collection, space, type, paged);
}

/* --- edits ------------------------------------------------------------------------------------ */

static bool
has_value(const struct collection *collection, const struct edit *edit)
{
	return type_has(collection->type, TRAIT_VALUES) && edit->value;
}

/* The member's place in the table, or the free one that it would get. */
static struct edit **
place_of(const struct collection *collection, struct view member)
{
	const uint32_t mask = collection->edit_places - 1;
	uint32_t i = (uint32_t)XXH3_64bits_withSeed(member.data, member.len, collection->space->seed) & mask;

	while (collection->edits[i] && !view_equal(collection->edits[i]->element.member, member))
		i = (i + 1) & mask;
	return &collection->edits[i];
}

static struct edit *
find_edit(const struct collection *collection, struct view member)
{
	struct edit *edit = collection->newest;

	if (collection->edits)
		return *place_of(collection, member);
	while (edit && !view_equal(edit->element.member, member))
		edit = edit->older;
	return edit;
}

static bool
grow_table(struct collection *collection)
{
	const uint32_t places = collection->edit_places > 0 ? 4 * collection->edit_places : EDIT_PLACES_MIN;
	struct edit **edits = workspace_take(collection->space, places, sizeof(struct edit *));

	if (!edits || !workspace_begin_apart(collection->space, (uint64_t)collection->edit_count * WORK_PER_MOVED_EDIT))
		return false;
	memset(edits, 0, places * sizeof(struct edit *));
	collection->edits = edits;
	collection->edit_places = places;
	for (struct edit *edit = collection->newest; edit; edit = edit->older)
		*place_of(collection, edit->element.member) = edit;
	workspace_end_apart(collection->space);
	return true;
}

/* Commands often ask for the element that they have just iterated over, or for one after the other. */
static uint32_t
find_rank(struct collection *collection, struct view member)
{
	const struct packed *packed = &collection->packed;
	uint32_t rank = collection->last_rank;

	for (; collection->has_last_rank && rank < collection->last_rank + 2 && rank < packed->count; rank++)
		if (packed_member_order(packed_at(packed, rank).member, member) == 0)
			return collection->last_rank = rank;
	collection->last_place = packed_member_place(packed, member);
	rank = packed_find(packed, member, collection->last_place);
	if (rank != PACKED_NO_RANK) {
		collection->last_rank = rank;
		collection->has_last_rank = true;
	}
	return rank;
}

/* Finds a member as it was last applied. Returns its old rank. */
static uint32_t
find_applied(struct collection *collection, struct view member, struct paged_element *found)
{
	uint32_t rank = PACKED_NO_RANK;

	if (collection->paged)
		return paged_find(collection->paged, member, found) ? 0 : PACKED_NO_RANK;
	if (type_has(collection->type, TRAIT_PACKED)) {
		found->element.score = 1;
		if ((rank = find_rank(collection, member)) != PACKED_NO_RANK && collection->packed.has_scores)
			found->element = packed_at(&collection->packed, rank);
	} else if (index_fields(collection) && (rank = hash_index_find(&collection->fields, member)) != HASH_NO_RANK) {
		hash_index_at(&collection->fields, rank, &found->value);
	}
	return rank;
}

/* Sets *state, whether or not the member was edited, and the value of a field. Returns false after a fault. */
static bool
look_up(struct collection *collection, struct view member, struct edit *state, struct element *value)
{
	struct paged_element found = { 0 };
	const struct edit *edit;

	if (!workspace_charge(collection->space, WORK_PER_SEARCH + member.len))
		return false;
	if (collection->is_uncounted)
		count_fields(collection);
	if ((edit = find_edit(collection, member)) != NULL) {
		*state = *edit;
		*value = (struct element){ .member = has_value(collection, edit) ? *edit->value : found.value };
		return true;
	}
	*state = (struct edit){ .old_rank = find_applied(collection, member, &found), .older = collection->newest };
	state->is_present = state->old_rank != PACKED_NO_RANK;
	state->element = (struct element){ member, .score = found.element.score };
	if (type_has(collection->type, TRAIT_PACKED))
		state->before = collection->last_place;
	*value = found.element;
	value->member = found.value;
	return collection->space->fault == FAULT_NONE;
}

static bool
note_edit(struct collection *collection, const struct edit *state)
{
	struct edit *edit = NULL, **place = &edit;

	if (collection->edit_count >= EDITS_WITHOUT_TABLE &&
	    collection->edit_count >= collection->edit_places / 4 * 3 && !grow_table(collection))
		return false;
	if (collection->edits)
		place = place_of(collection, state->element.member);
	else
		edit = find_edit(collection, state->element.member);
	if (!*place) {
		*place = workspace_take(collection->space, 1, sizeof(struct edit));
		if (!*place)
			return false;
		collection->edit_count++;
		collection->newest = *place;
	}
	**place = *state;
	collection->has_changed = true;
	return true;
}

/* --- applying --------------------------------------------------------------------------------- */

/* Whether the only edit adds or removes an element of a set or list that has others. */
static bool
has_simple_edit(const struct collection *collection)
{
	return collection->edit_count == 1 && collection->packed.count > 0 && !collection->packed.has_scores &&
	    collection->count != collection->applied_count;
}

static struct view
merge_simple_edit(const struct collection *collection)
{
	const struct edit *edit = collection->newest;

	if (!edit->is_present)
		return merge_one(&collection->packed, edit->old_rank, NULL);
	return merge_one(&collection->packed, edit->before, &edit->element.member);
}

static struct view
merge_edits(struct collection *collection)
{
	struct workspace *space = collection->space;
	const bool has_values = type_has(collection->type, TRAIT_VALUES);
	const uint32_t words = collection->applied_count / 64 + 1;
	struct changes changes = { .is_list = !type_has(collection->type, TRAIT_MEMBERS) };
	struct addition *room;

	changes.removals = workspace_take(space, words, sizeof *changes.removals);
	room = workspace_take(space, collection->edit_count, sizeof *room);
	if (!changes.removals || !room)
		return view_of(NULL, 0);
	memset(changes.removals, 0, words * sizeof *changes.removals);
	changes.additions = room + collection->edit_count; /* filled backwards, to keep the order of the puts */
	for (const struct edit *edit = collection->newest; edit; edit = edit->older) {
		if (edit->old_rank != PACKED_NO_RANK) {
			changes.removals[edit->old_rank / 64] |= 1ull << edit->old_rank % 64;
			changes.removal_count++;
		}
		if (!edit->is_present)
			continue;
		changes.addition_count++;
		*--changes.additions = has_values ? (struct addition){ edit->element, edit->value, edit->old_rank } :
		    (struct addition){ edit->element, NULL, edit->before };
		if (has_values && edit->old_rank == PACKED_NO_RANK) /* a field keeps its place, and new ones follow */
			changes.additions->rank = collection->applied_count + (uint32_t)(changes.additions - room);
	}
	if (!has_values)
		return merge_packed(&collection->packed, &changes);
	if (collection->flat_len > COLLECTION_SIZE_MAX)
		workspace_fail(space, FAULT_TOO_LONG);
	return merge_fields(space, &collection->fields, &changes, (uint32_t)collection->flat_len);
}

/* By rank. Insertions come in front of the element there, and keep their order. */
static int
compare_list_edits(const void *a, const void *b)
{
	const struct edit *one = *(const struct edit *const *)a, *other = *(const struct edit *const *)b;
	const uint32_t rank = one->is_present ? one->before : one->old_rank;
	const uint32_t other_rank = other->is_present ? other->before : other->old_rank;

	if (rank != other_rank)
		return rank < other_rank ? -1 : 1;
	if (one->is_present != other->is_present)
		return one->is_present ? -1 : 1;
	return one->number < other->number ? -1 : 1;
}

/* In the order in which they are applied. Returns NULL after a fault. */
static const struct edit **
list_edits(const struct collection *collection)
{
	const bool sorts = !type_has(collection->type, TRAIT_MEMBERS) && collection->edit_count > 1;
	const struct edit **edits = workspace_take(collection->space, collection->edit_count, sizeof(struct edit *));
	uint32_t count = collection->edit_count;

	if (!edits || !workspace_begin_apart(collection->space, sorts ? (uint64_t)count * WORK_PER_SORTED_EDIT : 0))
		return NULL;
	for (const struct edit *edit = collection->newest; edit; edit = edit->older)
		edits[--count] = edit;
	if (sorts)
		qsort(edits, collection->edit_count, sizeof(struct edit *), compare_list_edits);
	workspace_end_apart(collection->space);
	return edits;
}

static void
edit_pages(const struct collection *collection, struct paged *paged)
{
	const struct workspace *space = collection->space;
	const struct edit **edits = list_edits(collection);
	const struct view none = { 0 };
	uint32_t growth = 0;

	for (uint32_t i = 0; edits && i < collection->edit_count && space->fault == FAULT_NONE; i++) {
		const struct edit *edit = edits[i];

		if (type_has(collection->type, TRAIT_MEMBERS) && edit->is_present)
			paged_put(paged, &(struct paged_element){ edit->element,
			    has_value(collection, edit) ? *edit->value : none, NULL });
		else if (type_has(collection->type, TRAIT_MEMBERS))
			paged_remove(paged, edit->element.member);
		else if (edit->is_present)
			paged_insert_at(paged, edit->before + growth++, edit->element.member);
		else
			paged_remove_at(paged, edit->old_rank + growth--);
	}
}

/* A collection that was empty. The edits of a list are insertions at rank 0 then, in their order. */
static void
fill_pages(const struct collection *collection, struct paged *paged)
{
	struct workspace *space = collection->space;
	struct ordered *elements;
	uint32_t left = collection->count;

	if (!collection->is_temporary && collection->flat_len > COLLECTION_SIZE_MAX)
		paged_expect(space, collection->type, collection->count, collection->flat_len);
	elements = workspace_take(space, collection->count, sizeof *elements);
	for (const struct edit *edit = collection->newest; edit && workspace_charge(space, 4); edit = edit->older)
		if (edit->is_present)
			elements[--left].element = &edit->element;
	if (space->fault == FAULT_NONE)
		paged_fill(paged, elements, collection->count);
}

struct removals {
	const uint64_t *bits; /* by rank */
	uint32_t rank, count;
};

static bool
is_not_removed(void *context, const struct paged_element *element)
{
	struct removals *removals = context;
	const uint32_t rank = removals->rank++;

	(void)element;
	return rank >= removals->count || !(removals->bits[rank / 64] >> rank % 64 & 1);
}

/* All edits of the list are removals. */
static void
filter_list(const struct collection *list)
{
	const uint32_t words = list->applied_count / 64 + 1;
	uint64_t *bits = workspace_take(list->space, words, sizeof *bits);

	if (!bits)
		return;
	memset(bits, 0, words * sizeof *bits);
	for (const struct edit *edit = list->newest; edit && workspace_charge(list->space, 4); edit = edit->older)
		bits[edit->old_rank / 64] |= 1ull << edit->old_rank % 64;
	paged_filter(list->paged, is_not_removed, &(struct removals){ bits, .count = list->applied_count });
}

static void
change_pages(const struct collection *collection, struct paged *paged)
{
	if (collection->applied_count == 0 && paged_count(paged) == 0 && !type_has(collection->type, TRAIT_VALUES))
		fill_pages(collection, paged);
	else if (collection->paged && !type_has(collection->type, TRAIT_MEMBERS) &&
	    collection->count + collection->edit_count == collection->applied_count &&
	    paged_prefers_filter(paged, collection->edit_count))
		filter_list(collection);
	else
		edit_pages(collection, paged);
}

static bool
needs_pages(const struct collection *collection)
{
	if (collection->paged ||
	    collection_size(collection->type, collection->count, collection->flat_len) > COLLECTION_SIZE_MAX)
		return true;
	return !collection->is_temporary && paged_is_due(collection->space->source, collection->type,
	    collection->count, collection->flat_len, collection->written_len, collection->value.len);
}

/* The pages of a collection without a head are swept away in the end. But overflow pages make room at once. */
static bool
frees_own_pages(const struct collection *collection)
{
	const struct tree_head *head = collection->paged ? &collection->paged->pages.head : NULL;

	return head && head->overflows > 0 && head->pages <= collection->space->source->removable_pages;
}

void
collection_apply(struct collection *collection)
{
	struct workspace *space = collection->space;
	const bool is_temporary = collection->is_temporary;
	struct paged *paged = collection->paged;

	if (collection->edit_count == 0)
		return;
	if (collection->count == 0 && !frees_own_pages(collection)) {
		*collection = collection_open(space, collection->type, view_of(NULL, 0));
	} else if (!needs_pages(collection)) {
		const struct view value = has_simple_edit(collection) ? merge_simple_edit(collection) :
		    merge_edits(collection);

		open_flat(collection, space, collection->type, value, value.len > 0 ? collection->count : 0);
	} else {
		if (paged || (paged = paged_create(space, collection->type, collection->value)) != NULL)
			change_pages(collection, paged);
		/* A forged flat value may repeat members. A hash merely loses the repetitions. */
		if (paged && paged_count(paged) != collection->count && type_has(collection->type, TRAIT_PACKED))
			workspace_fail(space, FAULT_DAMAGED);
		open_pages(collection, space, collection->type, paged);
	}
	collection->has_changed = true;
	collection->is_temporary = is_temporary;
}

/* --- the five operations ---------------------------------------------------------------------- */

bool
collection_find(struct collection *collection, struct view member, double *score)
{
	struct edit state;
	struct element value;

	if (!look_up(collection, member, &state, &value) || !state.is_present)
		return false;
	if (score)
		*score = state.element.score;
	return true;
}

static uint32_t
len_of(const struct collection *collection, struct view member)
{
	return paged_element_len(collection->type, &(struct paged_element){ .element.member = member });
}

/* Unlike ==, this tells -0 from 0. */
static bool
is_same_score(double a, double b)
{
	return a == b && __builtin_signbit(a) == __builtin_signbit(b);
}

bool
collection_put(struct collection *collection, struct view member, double score)
{
	struct edit state;
	struct element value;
	bool is_new;

	if (!collection->packed.has_scores)
		score = 1;
	CHECK(score == score);
	if (!look_up(collection, member, &state, &value) ||
	    (state.is_present && is_same_score(state.element.score, score)))
		return false;
	is_new = !state.is_present;
	state.element.score = score;
	state.is_present = true;
	if (!note_edit(collection, &state) || !is_new)
		return false;
	collection->count++;
	collection->flat_len += len_of(collection, member);
	return true;
}

bool
collection_find_field(struct collection *hash, struct view name, struct element *value)
{
	struct hash_spot spot;
	struct edit state;

	if (!splice_find(hash, name, &spot))
		return look_up(hash, name, &state, value) && state.is_present;
	*value = (struct element){ .member = spot.value };
	return spot.to > spot.from;
}

void
collection_put_in_pages(struct collection *collection, const struct paged_element *element)
{
	struct paged *paged = collection->paged;

	CHECK(paged && collection->edit_count == 0);
	if (type_has(collection->type, TRAIT_MEMBERS))
		paged_put(paged, element);
	else
		paged_insert_at(paged, paged_count(paged), element->element.member);
	collection->count = collection->applied_count = paged_count(paged);
	collection->has_changed = true;
}

static bool
note_field(struct collection *hash, struct view name, struct view value)
{
	const struct paged_element field = { .element.member = name, .value = value };
	const uint32_t count = hash->count, len = paged_element_len(hash->type, &field);
	struct view *noted = workspace_take(hash->space, 1, sizeof *noted);
	struct element old;
	struct edit state;

	if (noted && hash->paged && hash->edit_count == 0) { /* a note would cost a second search */
		collection_put_in_pages(hash, &field);
	} else if (noted && look_up(hash, name, &state, &old)) {
		hash->count += !state.is_present;
		hash->flat_len += len;
		hash->flat_len -= state.is_present ? hash_string_size(name) + hash_string_size(old.member) : 0;
		hash->written_len += len;
		*noted = value;
		state.value = noted;
		state.is_present = true;
		note_edit(hash, &state);
	}
	return hash->count > count;
}

bool
collection_put_field(struct collection *hash, struct view name, struct view value)
{
	struct hash_spot spot;

	if (splice_find(hash, name, &spot) && splice_put(hash, &spot, name, &value))
		return spot.from == spot.to;
	if (hash->is_uncounted)
		count_fields(hash);
	return note_field(hash, name, value);
}

bool
collection_remove(struct collection *collection, struct view member)
{
	struct hash_spot spot;
	struct edit state;
	struct element value;

	if (splice_find(collection, member, &spot) &&
	    (spot.from == spot.to || splice_put(collection, &spot, member, NULL)))
		return spot.to > spot.from;
	if (!look_up(collection, member, &state, &value) || !state.is_present)
		return false;
	state.is_present = false;
	if (!note_edit(collection, &state))
		return false;
	collection->count--;
	collection->flat_len -=
	    paged_element_len(collection->type, &(struct paged_element){ state.element, value.member, NULL });
	return true;
}

uint32_t
collection_rank(struct collection *collection, const struct bound *bound)
{
	if (!workspace_charge(collection->space, WORK_PER_SEARCH + bound->at.member.len))
		return 0;
	return collection->paged ? paged_rank(collection->paged, bound) : packed_rank(&collection->packed, bound);
}

struct ranks
ranks_between(int64_t start, int64_t stop, uint32_t count)
{
	const int64_t from = clamp(start < 0 ? start + count : start, 0, count);
	const int64_t last = clamp(stop < 0 ? stop + count : stop, from - 1, (int64_t)count - 1);

	return (struct ranks){ (uint32_t)from, (uint32_t)(last + 1) };
}

struct collection_iterator
collection_iterate(struct collection *collection, struct ranks ranks, bool backwards)
{
	CHECK(ranks.from <= ranks.to && !collection->is_uncounted &&
	    (ranks.to <= collection->applied_count || collection->space->fault != FAULT_NONE));
	return (struct collection_iterator){ collection, ranks, backwards };
}

/* Passes the element at last_rank. */
static bool
walk_pages(struct collection *collection, bool backwards, struct element *element)
{
	struct workspace *space = collection->space;
	const uint32_t start = collection->last_rank + backwards;
	struct paged_element next;

	if (!collection->walk || collection->walk_rank != start) {
		if (!collection->walk && !(collection->walk = workspace_take(space, 1, sizeof *collection->walk)))
			return false;
		paged_walk(collection->walk, collection->paged, start);
	}
	collection->walk_rank = collection->last_rank + !backwards;
	if (!paged_next(collection->walk, backwards, &next)) {
		workspace_fail(space, FAULT_DAMAGED); /* the head has promised it */
		return false;
	}
	if (!paged_load_member(collection->paged, &next))
		return false;
	*element = next.element;
	return true;
}

bool
collection_next(struct collection_iterator *iterator, struct element *element)
{
	struct collection *collection = iterator->collection;
	struct ranks *left = &iterator->left;

	if (left->from == left->to ||
	    !workspace_charge(collection->space, collection->paged ? 0 : WORK_PER_STEP))
		return false;
	collection->last_rank = iterator->backwards ? --left->to : left->from++;
	collection->has_last_rank = true;
	if (collection->paged)
		return walk_pages(collection, iterator->backwards, element);
	if (type_has(collection->type, TRAIT_PACKED))
		*element = packed_at(&collection->packed, collection->last_rank);
	else if (index_fields(collection))
		*element = (struct element){ hash_index_at(&collection->fields, collection->last_rank, NULL),
			.score = 1 };
	else
		return false;
	return true;
}

/* --- fields that expire ----------------------------------------------------------------------- */

uint64_t
collection_expiry(struct collection *hash, struct view name)
{
	return hash->paged ? field_expiry_of(hash->paged, &(struct paged_element){ .element.member = name }) : 0;
}

void
collection_change_expiry(struct collection *hash, struct view name, uint64_t date_ms)
{
	struct workspace *space = hash->space;

	CHECK(date_ms == 0 || date_ms > space->source->date_ms);
	collection_apply(hash);
	if (!hash->paged)
		open_pages(hash, space, hash->type, paged_create(space, hash->type, hash->value));
	if (hash->paged)
		hash->has_changed |= field_expiry_set(hash->paged, name, date_ms) != 0 || date_ms != 0;
}

/* --- lists ------------------------------------------------------------------------------------ */

static bool
append_edit(struct collection *list, struct edit state)
{
	struct edit *edit = workspace_take(list->space, 1, sizeof *edit);

	if (!edit || !workspace_charge(list->space, WORK_PER_STEP))
		return false;
	*edit = state;
	edit->older = list->newest;
	edit->number = list->edit_count;
	list->newest = edit;
	list->edit_count++;
	list->has_changed = true;
	return true;
}

void
collection_insert(struct collection *list, uint32_t rank, struct view member)
{
	const struct edit state = { .element = { member, .score = 1 }, .old_rank = PACKED_NO_RANK, .before = rank,
		.is_present = true };

	if (!append_edit(list, state))
		return;
	CHECK(rank <= list->applied_count && !type_has(list->type, TRAIT_MEMBERS));
	list->count++;
	list->flat_len += len_of(list, member);
}

void
collection_remove_at(struct collection *list, uint32_t rank)
{
	if (!append_edit(list, (struct edit){ .old_rank = rank }))
		return;
	list->count--;
	if (!list->paged) /* pages count their bytes when they change */
		list->flat_len -= len_of(list, packed_at(&list->packed, rank).member);
}

/* --- new collections -------------------------------------------------------------------------- */

void
collection_add(struct collection *collection, struct element element)
{
	const struct edit state = { .old_rank = PACKED_NO_RANK, .is_present = true,
		.element = { element.member, .score = collection->packed.has_scores ? element.score : 1 } };

	CHECK(collection->applied_count == 0 && !collection->edits && !type_has(collection->type, TRAIT_VALUES));
	if (!append_edit(collection, state))
		return;
	collection->count++;
	collection->flat_len += len_of(collection, element.member);
}

bool
collection_next_added(struct collection *collection, struct element *element)
{
	const struct edit *edit = collection->newest;

	if (!edit || !workspace_charge(collection->space, WORK_PER_STEP))
		return false;
	*element = edit->element;
	collection->newest = edit->older;
	return true;
}

/* --- ranges ----------------------------------------------------------------------------------- */

static void
remove_range(struct collection *collection, struct ranks ranks)
{
	struct collection_iterator range = collection_iterate(collection, ranks, false);
	struct element element;

	while (collection_next(&range, &element))
		if (!type_has(collection->type, TRAIT_MEMBERS))
			collection_remove_at(collection, collection->last_rank);
		else
			collection_remove(collection, element.member);
}

static void
copy_range(struct collection *to, struct collection *from, struct ranks ranks)
{
	struct collection_iterator range = collection_iterate(from, ranks, false);
	struct element element;

	while (collection_next(&range, &element))
		collection_add(to, (struct element){ element_bytes(&element), .score = element.score });
}

/*
 * If fewer elements stay than go, it is cheaper to make a new collection of them, and to leave the old pages to the
 * sweep. But until then a node needs room for both, so a full one copies only a small rest. Takes that room.
 */
static bool
may_copy_rest(const struct collection *collection, uint32_t rest)
{
	struct page_source *source = collection->space->source;
	const struct tree_head *head = &collection->paged->pages.head;
	const uint64_t trees = type_has(collection->type, TRAIT_MEMBERS) ? 2 : 1;
	/* Headers and size classes add up to half. */
	const uint64_t bytes = trees * (head->flat_len / head->count + ENTRY_OVERHEAD) * rest * 3 / 2;

	if (rest >= head->count - rest || bytes > source->room)
		return false;
	if (trees == 2 && bytes > 3 * paged_len_min(source) && rest > 0 && head->pages <= source->removable_pages)
		return false; /* a copy with pages has another order, so a ZSCAN in progress would miss members */
	source->room -= bytes;
	return true;
}

/* After a change that has passed the notes by. */
static void
reopen_pages(struct collection *collection, bool frees)
{
	struct paged *paged = collection->paged;

	open_pages(collection, collection->space, collection->type, frees || paged_count(paged) > 0 ? paged : NULL);
	collection->has_changed = true;
}

void
collection_filter(struct collection *set, bool (*stays)(void *context, const struct paged_element *element),
    void *context)
{
	CHECK(set->paged && set->edit_count == 0);
	paged_filter(set->paged, stays, context);
	reopen_pages(set, false);
}

void
collection_remove_ranges(struct collection *collection, struct ranks first, struct ranks second)
{
	const uint32_t count = collection->count, removed = first.to - first.from + second.to - second.from;
	const bool frees = frees_own_pages(collection);
	struct collection rest;

	CHECK(collection->edit_count == 0 && first.to <= second.from && second.to <= count);
	if (!collection->paged || removed == 0) {
		remove_range(collection, first);
		remove_range(collection, second);
		return;
	}
	if (frees || !may_copy_rest(collection, count - removed)) {
		paged_remove_range(collection->paged, second.from, second.to - second.from);
		paged_remove_range(collection->paged, first.from, first.to - first.from);
		reopen_pages(collection, frees);
		return;
	}
	rest = collection_open(collection->space, collection->type, view_of(NULL, 0));
	copy_range(&rest, collection, (struct ranks){ 0, first.from });
	copy_range(&rest, collection, (struct ranks){ first.to, second.from });
	copy_range(&rest, collection, (struct ranks){ second.to, count });
	*collection = rest;
	collection->has_changed = true;
}
