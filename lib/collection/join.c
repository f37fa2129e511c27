#include "collection/join.h"

#include <xxhash.h>

#include "base/check.h"

enum { WORK_PER_SORTED = 24, WORK_PER_JOINED = 32 };

_Static_assert(sizeof(struct joined) + 2 * sizeof(struct ordered) == JOIN_ELEMENT_BYTES, "its memory");

struct join
join_begin(struct workspace *space, uint32_t capacity)
{
	struct join join = { .space = space, .all = workspace_take(space, capacity, sizeof *join.all) };

	join.order = workspace_take(space, capacity, sizeof *join.order);
	join.capacity = join.order ? capacity : 0;
	return join;
}

void
join_add(struct join *join, struct collection *source)
{
	struct collection_iterator elements = collection_iterate_all(source);
	const uint64_t seed = paged_next_id(join->space);
	struct element element;

	while (collection_next(&elements, &element) && workspace_charge(join->space, element.member.len / 4)) {
		const uint32_t hash = (uint32_t)XXH3_64bits_withSeed(element.member.data, element.member.len, seed);
		struct joined *joined = &join->all[join->count];

		CHECK(join->count < join->capacity);
		*joined = (struct joined){ element, .source = join->sources };
		join->order[join->count++] = (struct ordered){ hash, &joined->element };
	}
	join->sources++;
}

/* The spare array is given back, because the result needs the memory. */
void
join_sort(struct join *join)
{
	const struct writer region = join->space->region;
	struct ordered *spare = workspace_take(join->space, join->count, sizeof *spare);

	if (!spare || !workspace_begin_apart(join->space, (uint64_t)join->count * WORK_PER_SORTED)) {
		join->count = 0;
		return;
	}
	order_by_number(join->order, spare, join->count);
	workspace_end_apart(join->space);
	join->space->region = region;
}

static struct joined *
joined_at(const struct join *join, uint32_t place)
{
	return &join->all[(const struct joined *)(const void *)join->order[place].element - join->all];
}

const struct joined *
join_next_member(struct join *join)
{
	for (; join->first < join->count && workspace_charge(join->space, WORK_PER_JOINED); join->first++) {
		struct joined *joined = joined_at(join, join->first);

		order_prefetch(join->order, join->first, join->count);
		if (joined->is_taken)
			continue;
		joined->is_taken = true;
		join->next = join->first + 1;
		return joined;
	}
	return NULL;
}

const struct joined *
join_next_source(struct join *join)
{
	const struct ordered *first = &join->order[join->first];

	while (join->next < join->count && join->order[join->next].number == first->number &&
	    workspace_charge(join->space, first->element->member.len / 8)) {
		struct joined *joined = joined_at(join, join->next++);

		if (joined->is_taken || !view_equal(joined->element.member, first->element->member))
			continue;
		joined->is_taken = true;
		return joined;
	}
	return NULL;
}
