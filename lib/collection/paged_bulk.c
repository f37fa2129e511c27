#include "collection/paged_bulk.h"

#include "base/check.h"
#include "collection/field_expiry.h"
#include "collection/paged_keys.h"
#include "collection/tree_fill.h"

enum { WORK_PER_NUMBERED = 16, WORK_PER_SORTED = 48 };

/* --- new collections -------------------------------------------------------------------------- */

static struct paged_element
element_of(const struct paged *paged, const struct ordered *ordered)
{
	if (type_has(paged->type, TRAIT_VALUES))
		return *(const struct paged_element *)(const void *)ordered->element;
	return (struct paged_element){ .element = *ordered->element };
}

static bool
sort(struct workspace *space, struct ordered *elements, struct ordered *spare, uint32_t count)
{
	bool are_distinct;

	if (!spare || !workspace_begin_apart(space, (uint64_t)count * WORK_PER_SORTED))
		return false;
	are_distinct = order_sort(elements, spare, count);
	workspace_end_apart(space);
	if (!are_distinct)
		workspace_fail(space, FAULT_DAMAGED);
	return are_distinct;
}

static void
fill_by_rank(struct paged *paged, struct ordered *elements, struct ordered *spare, uint32_t count)
{
	const bool is_scored = type_has(paged->type, TRAIT_SCORES);
	struct workspace *space = paged->pages.space;
	struct tree_filler filler;
	uint8_t room[SCORE_LEN], reference[REFERENCE_LEN];

	for (uint32_t i = 0; is_scored && i < count && workspace_charge(space, WORK_PER_NUMBERED); i++)
		elements[i].number = order_number_of(elements[i].element->score);
	if (is_scored && !sort(space, elements, spare, count))
		return;
	tree_fill_begin(&filler, &paged->by_rank);
	for (uint32_t i = 0; i < count && space->fault == FAULT_NONE; i++) {
		const struct view member = elements[i].element->member;
		struct entry_key key =
		    is_scored ? score_key(room, elements[i].number, member) : (struct entry_key){ 0 };

		order_prefetch(elements, i, count);
		tree_fill_add(&filler, &key, is_scored ? view_of(NULL, 0) :
		    entry_value(paged, &(struct paged_element){ .element.member = member }, &key, reference));
	}
	tree_fill_end(&filler);
}

static void
fill_by_member(struct paged *paged, struct ordered *elements, struct ordered *spare, uint32_t count)
{
	struct workspace *space = paged->pages.space;
	struct tree_filler filler;
	uint8_t room[DIGEST_LEN], reference[REFERENCE_LEN];

	for (uint32_t i = 0; i < count && workspace_charge(space, WORK_PER_NUMBERED); i++) {
		order_prefetch(elements, i, count);
		elements[i].number = digest_of(paged, elements[i].element->member);
	}
	if (!sort(space, elements, spare, count))
		return;
	tree_fill_begin(&filler, &paged->by_member);
	for (uint32_t i = 0; i < count && space->fault == FAULT_NONE; i++) {
		const struct paged_element element = element_of(paged, &elements[i]);
		struct entry_key key = digest_key(room, (uint32_t)elements[i].number, element.element.member);
		const struct view value = type_has(paged->type, TRAIT_VALUES) ?
		    entry_value(paged, &element, &key, reference) : view_of(NULL, 0);

		order_prefetch(elements, i, count);
		tree_fill_add(&filler, &key,
		    type_has(paged->type, TRAIT_SCORES) ? view_of(&element.element.score, SCORE_LEN) : value);
	}
	tree_fill_end(&filler);
}

/* Returns false if no member needs a stem. Trees share the reference of a stem, so they cannot be filled apart. */
static bool
put_with_stems(struct paged *paged, const struct ordered *elements, uint32_t count)
{
	bool has_stem = false;

	for (uint32_t i = 0; i < count && !has_stem; i++) {
		const struct paged_element element = element_of(paged, &elements[i]);

		has_stem = may_be_large(paged, &element) && needs_stem(paged, &element);
	}
	for (uint32_t i = 0; has_stem && i < count && paged->pages.space->fault == FAULT_NONE; i++) {
		const struct paged_element element = element_of(paged, &elements[i]);

		if (!paged_put(paged, &element))
			workspace_fail(paged->pages.space, FAULT_DAMAGED); /* the members are distinct */
	}
	return has_stem;
}

void
paged_fill(struct paged *paged, struct ordered *elements, uint32_t count)
{
	struct workspace *space = paged->pages.space;
	const bool has_members = type_has(paged->type, TRAIT_MEMBERS);
	struct ordered *spare = has_members ? workspace_take(space, count, sizeof *spare) : NULL;

	CHECK(paged_count(paged) == 0);
	if (has_members && put_with_stems(paged, elements, count))
		return;
	for (uint32_t i = 0; i < count && workspace_charge(space, 4); i++) {
		const struct paged_element element = element_of(paged, &elements[i]);

		count_element(paged, &element);
	}
	if (type_has(paged->type, TRAIT_RANKS))
		fill_by_rank(paged, elements, spare, count);
	if (has_members)
		fill_by_member(paged, elements, spare, count);
}

/* Page by page would be faster, but the id of a collection is also the seed of its order. */
struct paged *
paged_copy(struct paged *from)
{
	struct workspace *space = from->pages.space;
	const uint32_t count = paged_count(from);
	struct paged *to = paged_create(space, from->type, view_of(NULL, 0));
	struct paged_element *all;
	struct ordered *elements;
	struct paged_walk walk;
	uint32_t found = 0;

	paged_expect(space, from->type, count, from->pages.head.flat_len);
	all = workspace_take(space, count + 1, sizeof *all);
	elements = workspace_take(space, count + 1, sizeof *elements);
	if (!to || !all || !elements)
		return NULL;
	for (paged_walk(&walk, from, 0); found <= count && paged_next(&walk, false, &all[found]) &&
	    paged_load(from, &all[found]); found++)
		elements[found].element = &all[found].element;
	if (found == count)
		paged_fill(to, elements, count);
	else
		workspace_fail(space, FAULT_DAMAGED);
	if (from->pages.head.expiring > 0 && from->pages.head.stem_len == 0 && to->pages.head.stem_len == 0)
		field_expiry_copy(to, from);
	else /* the dates of a name with a stem refer to its overflow pages */
		for (uint32_t i = 0; from->pages.head.expiring > 0 && i < count && !space->fault; i++)
			field_expiry_set(to, all[i].element.member, field_expiry_of(from, &all[i]));
	return space->fault == FAULT_NONE ? to : NULL;
}

/* --- removing --------------------------------------------------------------------------------- */

struct element_filter {
	struct paged *paged;
	struct tree *tree;
	bool (*stays)(void *context, const struct paged_element *element);
	void *context;
};

static bool
element_stays(void *context, struct entry entry)
{
	const struct element_filter *filter = context;
	struct paged_element element;

	if (!read_entry(filter->paged, filter->tree, entry, &element) || filter->stays(filter->context, &element))
		return true;
	discard_element(filter->paged, &element, false);
	return false;
}

void
paged_filter(struct paged *paged, bool (*stays)(void *context, const struct paged_element *element), void *context)
{
	struct element_filter filter = { paged,
		type_has(paged->type, TRAIT_RANKS) ? &paged->by_rank : &paged->by_member, stays, context };

	CHECK(!type_has(paged->type, TRAIT_SCORES));
	tree_filter(filter.tree, element_stays, &filter);
}

struct range_filter {
	struct paged *paged;
	struct paged_element first, last;
};

static bool
is_outside(void *context, struct entry entry)
{
	const struct range_filter *range = context;
	struct paged_element member;

	return !read_entry(range->paged, &range->paged->by_member, entry, &member) ||
	    packed_score_order(&member.element, &range->first.element) < 0 ||
	    packed_score_order(&member.element, &range->last.element) > 0;
}

static bool
read_rank(struct paged *paged, uint32_t rank, struct paged_element *element)
{
	struct paged_walk walk;

	paged_walk(&walk, paged, rank);
	return paged_next(&walk, false, element);
}

void
paged_filter_members(struct paged *paged, uint32_t rank, uint32_t count)
{
	struct range_filter range = { .paged = paged };
	const uint32_t before = paged->by_member.count;

	if (read_rank(paged, rank, &range.first) && read_rank(paged, rank + count - 1, &range.last))
		tree_filter(&paged->by_member, is_outside, &range);
	if (paged->by_member.count + count != before)
		workspace_fail(paged->pages.space, FAULT_DAMAGED);
}
