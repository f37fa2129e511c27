#include "collection/packed.h"

#include <math.h>

#include "base/check.h"

bool
packed_is_valid(struct view value, bool has_scores)
{
	uint32_t count = value.len >= PACKED_HEADER_LEN ? load_le32(value.data + 4) : 0;
	uint64_t tables_end = packed_tables_end(count, has_scores);

	if (count == 0 || load_le32(value.data) != PACKED_MAGIC || tables_end > value.len ||
	    (has_scores && count > UINT16_MAX))
		return false;
	return load_le32(value.data + PACKED_HEADER_LEN + 4 * (count - 1)) == value.len - tables_end;
}

struct packed
packed_open(struct workspace *space, struct view value, bool has_scores)
{
	struct packed packed = { .space = space, .has_scores = has_scores };
	uint32_t tables_end;

	if (value.len == 0)
		return packed;
	CHECK(packed_is_valid(value, has_scores));
	packed.count = load_le32(value.data + 4);
	packed.ends = value.data + PACKED_HEADER_LEN;
	if (has_scores) {
		packed.scores = packed.ends + 4 * packed.count;
		packed.by_member = packed.scores + 8 * packed.count;
	}
	tables_end = (uint32_t)packed_tables_end(packed.count, has_scores);
	packed.members = view_of(value.data + tables_end, value.len - tables_end);
	return packed;
}

static struct view
member_at(const struct packed *packed, uint32_t rank)
{
	if (rank < packed->count) {
		uint32_t start = rank > 0 ? load_le32(packed->ends + 4 * (rank - 1)) : 0;
		uint32_t end = load_le32(packed->ends + 4 * rank);

		if (start <= end && end <= packed->members.len)
			return view_of(packed->members.data + start, end - start);
	}
	workspace_fail(packed->space, FAULT_DAMAGED);
	return view_of(packed->members.data, 0);
}

struct element
packed_at(const struct packed *packed, uint32_t rank)
{
	struct element element = { member_at(packed, rank), .score = 1 };

	CHECK(rank < packed->count);
	if (packed->has_scores)
		memcpy(&element.score, packed->scores + 8 * rank, 8);
	if (isnan(element.score)) {
		workspace_fail(packed->space, FAULT_DAMAGED);
		element.score = 0;
	}
	return element;
}

/* --- orders ----------------------------------------------------------------------------------- */

int
packed_score_order(const struct element *a, const struct element *b)
{
	if (a->score != b->score)
		return a->score < b->score ? -1 : 1;
	return packed_byte_order(a->member, b->member);
}

/* --- searches --------------------------------------------------------------------------------- */

static bool
is_in_front(const struct element *element, const struct bound *bound)
{
	int order;

	if (bound->by == BOUND_SCORE)
		order = (element->score > bound->at.score) - (element->score < bound->at.score);
	else if (bound->by == BOUND_MEMBER)
		order = packed_byte_order(element->member, bound->at.member);
	else
		order = packed_score_order(element, &bound->at);
	return order < 0 || (order == 0 && bound->is_behind);
}

uint32_t
packed_rank(const struct packed *packed, const struct bound *bound)
{
	uint32_t low = 0, high = packed->count;

	if (!packed->has_scores) {
		CHECK(bound->by == BOUND_ELEMENT && !bound->is_behind);
		return packed_member_place(packed, bound->at.member);
	}
	if (bound->by == BOUND_FIRST || bound->by == BOUND_LAST)
		return bound->by == BOUND_FIRST ? low : high;
	while (low < high) {
		uint32_t middle = (low + high) / 2;
		struct element element = packed_at(packed, middle);

		if (is_in_front(&element, bound))
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static uint32_t
rank_at_place(const struct packed *packed, uint32_t place)
{
	return packed->has_scores ? load_le16(packed->by_member + 2 * place) : place;
}

uint32_t
packed_member_place(const struct packed *packed, struct view member)
{
	uint32_t low = 0, high = packed->count;

	while (low < high) {
		uint32_t middle = (low + high) / 2;

		if (packed_member_order(member_at(packed, rank_at_place(packed, middle)), member) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

uint32_t
packed_find(const struct packed *packed, struct view member, uint32_t place)
{
	uint32_t rank = place < packed->count ? rank_at_place(packed, place) : PACKED_NO_RANK;

	return rank < packed->count && view_equal(member_at(packed, rank), member) ? rank : PACKED_NO_RANK;
}
