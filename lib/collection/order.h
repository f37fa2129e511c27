/*
 * order.h - sorts many elements by a number, and then by the bytes of their members.
 *
 * How: a radix sort. Elements with the same number are sorted by the next eight bytes of their members, and so on.
 * Threads: any. Memory: the caller's. Pure.
 */
#ifndef COLLECTION_ORDER_H
#define COLLECTION_ORDER_H

#include "base/prefetch.h"
#include "collection/packed.h"

struct ordered {
	uint64_t number;
	const struct element *element;
};

/* A number that ascends with a score. The sum turns -0 into 0, because they are equal. */
static inline uint64_t
order_number_of(double score)
{
	uint64_t bits;

	score += 0.0;
	memcpy(&bits, &score, sizeof bits);
	return bits >> 63 ? ~bits : bits | 1ull << 63;
}

/* `spare` has room for as many. Returns false if two have the same number and member. */
bool order_sort(struct ordered *all, struct ordered *spare, uint32_t count);
/* Only by number. Elements with the same one keep their order. */
void order_by_number(struct ordered *all, struct ordered *spare, uint32_t count);

/*
 * For a pass through sorted elements, which lie anywhere. First an element is loaded, and later its member. GCC drops
 * the calls of a function that only prefetches, unless it must inline them.
 */
static inline __attribute__((always_inline)) void
order_prefetch(const struct ordered *all, uint32_t at, uint32_t count)
{
	const uint32_t ahead = 12;
	struct view member;

	if (at + 2 * ahead >= count)
		return;
	prefetch_read(all[at + 2 * ahead].element);
	prefetch_read(&all[at + 2 * ahead].element->score);
	member = all[at + ahead].element->member;
	prefetch_read(member.data);
	if (member.len > 0)
		prefetch_read(member.data + member.len - 1);
}

#endif
