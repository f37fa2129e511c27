#include "collection/collection.h"

#include <xxhash.h>

#include "base/check.h"
#include "collection/merge.h"

enum { WORK_PER_SEARCH = 64, WORK_PER_STEP = 16, EDIT_PLACES_MIN = 4 };

/* A member's newest state, or one insertion or removal in a list. */
struct edit {
	struct element element;
	uint32_t old_rank; /* or PACKED_NO_RANK */
	uint32_t before;   /* the rank of an insertion */
	bool is_present;
	struct edit *older;
};

static uint32_t
member_overhead(const struct collection *collection)
{
	return collection->packed.has_scores ? SORTED_SET_MEMBER_OVERHEAD : SET_MEMBER_OVERHEAD;
}

struct collection
collection_open(struct workspace *space, enum value_type type, struct view value)
{
	struct collection collection = { .value = value, .type = type,
		.packed = packed_open(space, value, type == TYPE_SORTED_SET) };

	CHECK(type == TYPE_SET || type == TYPE_SORTED_SET || type == TYPE_LIST);
	collection.count = collection.packed.count;
	collection.size =
	    COLLECTION_OVERHEAD + collection.packed.members.len + collection.count * member_overhead(&collection);
	return collection;
}

/* --- edits ------------------------------------------------------------------------------------ */

/* The member's place in the table, or the free one that it would get. */
static struct edit **
place_of(const struct collection *collection, struct view member)
{
	const uint32_t mask = collection->edit_places - 1;
	uint32_t i = (uint32_t)XXH3_64bits_withSeed(member.data, member.len, collection->packed.space->seed) & mask;

	while (collection->edits[i] && !view_equal(collection->edits[i]->element.member, member))
		i = (i + 1) & mask;
	return &collection->edits[i];
}

static bool
grow_table(struct collection *collection)
{
	const uint32_t places = collection->edit_places > 0 ? 4 * collection->edit_places : EDIT_PLACES_MIN;
	struct edit **edits = workspace_take(collection->packed.space, places, sizeof(struct edit *));

	if (!edits)
		return false;
	memset(edits, 0, places * sizeof(struct edit *));
	collection->edits = edits;
	collection->edit_places = places;
	for (struct edit *edit = collection->newest; edit; edit = edit->older)
		*place_of(collection, edit->element.member) = edit;
	return true;
}

/* Commands often ask for the element that they have just iterated over, or for one after the other. */
static uint32_t
find_rank(struct collection *collection, struct view member)
{
	const struct packed *packed = &collection->packed;
	uint32_t rank = collection->last_rank;

	for (; rank < collection->last_rank + 2 && rank < packed->count; rank++)
		if (packed_member_order(packed_at(packed, rank).member, member) == 0)
			return collection->last_rank = rank;
	rank = packed_find(packed, member);
	if (rank != PACKED_NO_RANK)
		collection->last_rank = rank;
	return rank;
}

/* Sets *state, whether or not the member was edited. Returns false after a fault. */
static bool
look_up(struct collection *collection, struct view member, struct edit *state)
{
	const struct packed *packed = &collection->packed;
	const struct edit *edit;

	if (!workspace_charge(packed->space, WORK_PER_SEARCH + member.len))
		return false;
	edit = collection->edit_count > 0 ? *place_of(collection, member) : NULL;
	if (edit) {
		*state = *edit;
		return true;
	}
	*state = (struct edit){ .element.member = member, .old_rank = find_rank(collection, member),
		.older = collection->newest };
	state->is_present = state->old_rank != PACKED_NO_RANK;
	if (state->is_present)
		state->element.score = packed_at(packed, state->old_rank).score;
	return true;
}

static bool
note_edit(struct collection *collection, const struct edit *state)
{
	struct edit **place;

	if (collection->edit_count >= collection->edit_places / 4 * 3 && !grow_table(collection))
		return false;
	place = place_of(collection, state->element.member);
	if (!*place) {
		*place = workspace_take(collection->packed.space, 1, sizeof(struct edit));
		if (!*place)
			return false;
		collection->edit_count++;
		collection->newest = *place;
	}
	**place = *state;
	collection->has_changed = true;
	return true;
}

void
collection_apply(struct collection *collection)
{
	struct workspace *space = collection->packed.space;
	const uint32_t words = collection->packed.count / 64 + 1;
	struct changes changes = { .is_list = collection->type == TYPE_LIST };
	struct addition *room;

	if (collection->edit_count == 0)
		return;
	changes.removals = workspace_take(space, words, sizeof *changes.removals);
	room = workspace_take(space, collection->edit_count, sizeof *room);
	if (!changes.removals || !room)
		return;
	memset(changes.removals, 0, words * sizeof *changes.removals);
	changes.additions = room + collection->edit_count; /* filled backwards, to keep the order of the puts */
	for (const struct edit *edit = collection->newest; edit; edit = edit->older) {
		if (edit->old_rank != PACKED_NO_RANK) {
			changes.removals[edit->old_rank / 64] |= 1ull << edit->old_rank % 64;
			changes.removal_count++;
		}
		if (edit->is_present) {
			*--changes.additions = (struct addition){ edit->element, edit->before };
			changes.addition_count++;
		}
	}
	*collection = collection_open(space, collection->type, merge_packed(&collection->packed, &changes));
	collection->has_changed = true;
}

/* --- the five operations ---------------------------------------------------------------------- */

bool
collection_find(struct collection *collection, struct view member, double *score)
{
	struct edit state;

	if (!look_up(collection, member, &state) || !state.is_present)
		return false;
	if (score)
		*score = state.element.score;
	return true;
}

static bool
has_room(const struct collection *collection, uint32_t size)
{
	if (collection->size + size > COLLECTION_SIZE_MAX)
		workspace_fail(collection->packed.space, FAULT_TOO_LARGE);
	return collection->packed.space->fault == FAULT_NONE;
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
	const uint32_t size = member.len + member_overhead(collection);
	struct edit state;
	bool is_new;

	if (!collection->packed.has_scores)
		score = 1;
	CHECK(score == score);
	if (!look_up(collection, member, &state) || (state.is_present && is_same_score(state.element.score, score)))
		return false;
	is_new = !state.is_present;
	if (is_new && !has_room(collection, size))
		return false;
	state.element.score = score;
	state.is_present = true;
	if (!note_edit(collection, &state) || !is_new)
		return false;
	collection->count++;
	collection->size += size;
	return true;
}

bool
collection_remove(struct collection *collection, struct view member)
{
	struct edit state;

	if (!look_up(collection, member, &state) || !state.is_present)
		return false;
	state.is_present = false;
	if (!note_edit(collection, &state))
		return false;
	collection->count--;
	collection->size -= member.len + member_overhead(collection);
	return true;
}

uint32_t
collection_rank(struct collection *collection, const struct bound *bound)
{
	if (!workspace_charge(collection->packed.space, WORK_PER_SEARCH + bound->at.member.len))
		return 0;
	return packed_rank(&collection->packed, bound);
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
	CHECK(ranks.from <= ranks.to &&
	    (ranks.to <= collection->packed.count || collection->packed.space->fault != FAULT_NONE));
	return (struct collection_iterator){ collection, ranks, backwards };
}

bool
collection_next(struct collection_iterator *iterator, struct element *element)
{
	const struct packed *packed = &iterator->collection->packed;
	struct ranks *left = &iterator->left;

	if (left->from == left->to || !workspace_charge(packed->space, WORK_PER_STEP))
		return false;
	iterator->collection->last_rank = iterator->backwards ? --left->to : left->from++;
	*element = packed_at(packed, iterator->collection->last_rank);
	return true;
}

/* --- lists ------------------------------------------------------------------------------------ */

static bool
append_edit(struct collection *list, struct edit state)
{
	struct edit *edit = workspace_take(list->packed.space, 1, sizeof *edit);

	CHECK(list->type == TYPE_LIST);
	if (!edit || !workspace_charge(list->packed.space, WORK_PER_STEP))
		return false;
	*edit = state;
	edit->older = list->newest;
	list->newest = edit;
	list->edit_count++;
	list->has_changed = true;
	return true;
}

void
collection_insert(struct collection *list, uint32_t rank, struct view member)
{
	const struct edit state = { .element = { member, 1 }, .old_rank = PACKED_NO_RANK, .before = rank,
		.is_present = true };

	if (!has_room(list, member.len + SET_MEMBER_OVERHEAD) || !append_edit(list, state))
		return;
	CHECK(rank <= list->packed.count);
	list->count++;
	list->size += member.len + SET_MEMBER_OVERHEAD;
}

void
collection_remove_at(struct collection *list, uint32_t rank)
{
	if (!append_edit(list, (struct edit){ .old_rank = rank }))
		return;
	list->count--;
	list->size -= packed_at(&list->packed, rank).member.len + SET_MEMBER_OVERHEAD;
}
