/*
 * Treats arbitrary bytes as a set, a sorted set or a list, since any protocol can store them. No operation may leave
 * the value, and a change either reports a fault or gives a valid value with the right count.
 *
 * The first byte chooses the type, and the second which members are removed, changed and added.
 */
#include "base/check.h"
#include "collection/collection.h"

enum { REGION_LEN = 16 << 20 };

static void
change_list(struct collection *list, uint8_t choice)
{
	struct collection_iterator all = collection_iterate_all(list);
	struct element element;

	for (uint32_t i = 0; collection_next(&all, &element); i++) {
		if (choice >> i % 8 & 1)
			collection_remove_at(list, i);
		if (choice >> (i + 3) % 8 & 1)
			collection_insert(list, i + 1, view_of(element.member.data, element.member.len / (1 + i % 2)));
	}
	collection_insert(list, list->packed.count, view_text("last"));
}

/* A single change has a merge of its own. */
static void
change_one(struct collection *collection, uint8_t choice)
{
	const uint32_t rank = choice / 2 % collection->count;

	if (collection->type == TYPE_LIST && choice % 2)
		collection_remove_at(collection, rank);
	else if (collection->type == TYPE_LIST)
		collection_insert(collection, rank, view_text("one"));
	else if (choice % 2)
		collection_remove(collection, packed_at(&collection->packed, rank).member);
	else
		collection_put(collection, view_of(&"0123456789"[choice % 10], 1), choice);
}

static void
read_and_change(struct collection *collection, uint8_t choice)
{
	struct collection_iterator all = collection_iterate_all(collection);
	struct bound bound = { .by = choice % 3, .is_behind = choice & 4 };

	if (collection->type == TYPE_LIST) {
		change_list(collection, choice);
		return;
	}
	for (uint32_t i = 0; collection_next(&all, &bound.at); i++) {
		struct view member = bound.at.member;

		if (collection->packed.has_scores)
			CHECK(collection_rank(collection, &bound) <= collection->packed.count);
		if (choice >> i % 8 & 1)
			collection_remove(collection, member);
		else
			collection_put(collection, view_of(member.data, member.len / (1 + i % 2)), -bound.at.score);
	}
	collection_put(collection, view_of(&"0123456789"[choice % 10], 1), choice);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static uint64_t region[REGION_LEN / 8];
	struct workspace space = { .region = writer_of(region, sizeof region),
		.allowance = &(struct allowance){ .left = 1 << 26 },
		.seed = size, .source = &(struct page_source){ .page_size = PAGE_SIZE_DEFAULT } };
	struct collection collection;
	enum value_type type;
	struct view value;
	uint32_t flags, count;

	if (size < 2 || size > VALUE_LEN_MAX)
		return 0;
	flags = data[0] & 1 ? type_flags(TYPE_SORTED_SET) : data[0] & 2 ? type_flags(TYPE_LIST) : type_flags(TYPE_SET);
	value = view_of(data + 2, (uint32_t)size - 2);
	type = type_of(flags, value);
	if (type == TYPE_STRING)
		return 0;
	collection = collection_open(&space, type, value);
	(data[1] & 128 ? change_one : read_and_change)(&collection, data[1]);
	count = collection.count;
	collection_apply(&collection);
	if (space.fault != FAULT_NONE)
		return 0;
	CHECK(collection.count == count && (count == 0 || type_of(flags, collection.value) == type));
	read_and_change(&collection, data[0]);
	collection_apply(&collection);
	return 0;
}
