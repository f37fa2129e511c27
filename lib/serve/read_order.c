#include "serve/read_order.h"

#include "base/mutation.h"
#include "proto/step.h"
#include "serve/replica_read.h"

static uint64_t
lowest(uint64_t set)
{
	return set & -set;
}

static const struct request *
first_of(const struct request *requests, uint64_t set)
{
	return &requests[__builtin_ctzll(set)];
}

/* The part of an upload names only its slot. */
static uint64_t
with_key_of(const struct request *requests, uint64_t reads, const struct request *other)
{
	uint64_t same = 0;

	for (; reads != 0; reads &= reads - 1)
		if (first_of(requests, reads)->slot == other->slot &&
		    (!op_has_key(other->op) || view_equal(first_of(requests, reads)->key, other->key)))
			same |= lowest(reads);
	return same;
}

uint64_t
read_order_of_frame(const struct serve *serve, struct request *requests, uint64_t reads, uint64_t forwarded)
{
	uint64_t following = 0;

	for (; forwarded != 0 && reads != 0; forwarded &= forwarded - 1)
		following |= with_key_of(requests, reads, first_of(requests, forwarded));
	replica_give_up(serve, requests, following);
	return reads & ~following;
}

/* These would be in doubt when their turn comes, and cost another round trip then. */
static uint64_t
find_written(const struct request *requests, uint64_t reads, uint64_t forwarded)
{
	uint64_t written = 0;

	for (uint64_t left = forwarded; left != 0; left &= left - 1)
		if (op_is_write(first_of(requests, left)->op))
			written |= with_key_of(requests, reads & ~(lowest(left) - 1), first_of(requests, left));
	return written;
}

/* The reads in front of a forwarded request of their slot. */
static uint64_t
find_overtaken(const struct request *requests, uint64_t reads, uint64_t forwarded)
{
	uint64_t overtaken = 0, slots = 0; /* a filter, by the low bits of the slots */

	for (uint64_t left = forwarded; left != 0; left &= left - 1)
		slots |= 1ull << first_of(requests, left)->slot % 64;
	for (; reads != 0; reads &= reads - 1) {
		const uint16_t slot = first_of(requests, reads)->slot;
		uint64_t behind = slots >> slot % 64 & 1 ? forwarded & ~(lowest(reads) - 1) : 0;

		while (behind != 0 && first_of(requests, behind)->slot != slot)
			behind &= behind - 1;
		overtaken |= behind != 0 ? lowest(reads) : 0;
	}
	return overtaken;
}

/* Reads at the front of what is left of the pass run at once, so they cost no round trip. */
static uint64_t
find_later(uint64_t reads, uint64_t forwarded)
{
	for (uint64_t left = forwarded; left != 0; left &= left - 1) {
		const uint64_t before = lowest(left) - 1;

		if (__builtin_popcountll(reads & before) >= (left == forwarded ? 1 : READ_STAGE_MIN))
			return ~before;
		reads &= ~before;
	}
	return 0;
}

struct read_order
read_order_of_pass(const struct serve *serve, struct request *requests, uint32_t count, uint64_t reads,
    uint64_t forwarded, bool may_have_stages)
{
	struct read_order order = { reads, 0 };
	uint64_t following;

	if (reads == 0 || forwarded == 0 || MUTATED(&serve->config, REPLICA_READS_UNORDERED))
		return order;
	forwarded = step_extend(requests, count, forwarded | find_written(requests, reads, forwarded)) &
	    (forwarded | reads);
	if (may_have_stages && mapping_has_one_slot())
		order.later = find_later(reads & ~forwarded, forwarded);
	following = reads & (forwarded | find_overtaken(requests, reads & ~order.later, forwarded & ~order.later));
	replica_give_up(serve, requests, following);
	order.reads &= ~following;
	return order;
}
