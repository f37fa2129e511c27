#include "collection/order.h"

#include <stdlib.h>

enum {
	RADIX_COUNT_MIN = 64, /* fewer are compared */
	PREFIX_LEN_MAX = 64,  /* so are members that agree in this many bytes */
};

static int
compare(const void *a, const void *b)
{
	const struct ordered *one = a, *other = b;

	if (one->number != other->number)
		return one->number < other->number ? -1 : 1;
	return packed_byte_order(one->element->member, other->element->member);
}

static bool
ascends(const struct ordered *all, uint32_t count)
{
	for (uint32_t i = 1; i < count; i++)
		if (compare(&all[i - 1], &all[i]) >= 0)
			return false;
	return true;
}

/* It skips the bytes in which all numbers agree. */
void
order_by_number(struct ordered *all, struct ordered *spare, uint32_t count)
{
	struct ordered *from = all, *to = spare;
	uint64_t differing = 0;
	bool is_sorted = true;

	for (uint32_t i = 1; i < count; i++) {
		differing |= all[i].number ^ all->number;
		is_sorted &= all[i - 1].number <= all[i].number;
	}
	for (uint32_t shift = 0; !is_sorted && shift < 64; shift += 8) {
		uint32_t starts[256 + 1] = { 0 };
		struct ordered *sorted = to;

		if ((differing >> shift & 255) == 0)
			continue;
		for (uint32_t i = 0; i < count; i++)
			starts[(from[i].number >> shift & 255) + 1]++;
		for (uint32_t digit = 1; digit < 256; digit++)
			starts[digit] += starts[digit - 1];
		for (uint32_t i = 0; i < count; i++)
			to[starts[from[i].number >> shift & 255]++] = from[i];
		to = from;
		from = sorted;
	}
	if (from != all)
		memcpy(all, from, count * sizeof *all);
}

static void
number_by_bytes(struct ordered *all, uint32_t count, uint32_t offset)
{
	for (uint32_t i = 0; i < count; i++) {
		const struct view member = all[i].element->member;
		uint8_t bytes[8] = { 0 };

		order_prefetch(all, i, count);
		if (member.len > offset)
			memcpy(bytes, member.data + offset, member.len - offset < 8 ? member.len - offset : 8);
		all[i].number = load_be64(bytes);
	}
}

/* The members agree in their first `offset` bytes, with zeros behind their ends. */
static bool
sort_from(struct ordered *all, struct ordered *spare, uint32_t count, uint32_t offset) // NOLINT(misc-no-recursion)
{
	bool are_distinct = true;

	if (count < RADIX_COUNT_MIN || offset > PREFIX_LEN_MAX) {
		qsort(all, count, sizeof *all, compare);
		return ascends(all, count);
	}
	order_by_number(all, spare, count);
	for (uint32_t from = 0, end = 1; from < count; from = end++) {
		const uint64_t number = all[from].number;

		while (end < count && all[end].number == number)
			end++;
		if (end - from == 1)
			continue;
		number_by_bytes(all + from, end - from, offset);
		are_distinct &= sort_from(all + from, spare, end - from, offset + 8);
		for (uint32_t i = from; i < end; i++)
			all[i].number = number;
	}
	return are_distinct;
}

bool
order_sort(struct ordered *all, struct ordered *spare, uint32_t count)
{
	return ascends(all, count) || sort_from(all, spare, count, 0);
}
