#include "serve/number.h"

void
numbers_init(struct numbers *numbers, uint64_t client)
{
	*numbers = (struct numbers){ .client = client, .next = 1, .floor = 1 };
}

static bool
is_open(const struct numbers *numbers, uint64_t sequence)
{
	return numbers->open[sequence % NUMBERS_MAX / 64] >> sequence % 64 & 1;
}

static void
give_number(struct numbers *numbers, struct request *request)
{
	numbers->open[numbers->next % NUMBERS_MAX / 64] |= 1ull << numbers->next % 64;
	request->flags |= REQUEST_ONCE;
	request->client = numbers->client;
	request->sequence = numbers->next++;
	request->floor = numbers->floor;
}

/* Returns the index after the last request that the guard at i covers, directly or through nested guards. */
static uint32_t
group_end(const struct request *requests, uint32_t count, uint32_t i)
{
	uint32_t end = i + 1;

	for (uint32_t k = i; k < end && k < count; k++)
		if (requests[k].op == OP_GUARD && k + 1 + requests[k].length > end)
			end = k + 1 + requests[k].length;
	return end < count ? end : count;
}

/* Whether a group can be retried. Its reads could not be repeated, and all of its writes need numbers. */
static bool
is_repeatable(const struct numbers *numbers, const struct request *requests, uint32_t first, uint32_t end)
{
	for (uint32_t i = first; i < end; i++)
		if (op_is_read(requests[i].op))
			return false;
	return numbers->next - numbers->floor + (end - first) <= NUMBERS_MAX;
}

/* A guard gets the number of the first write that it guards: serve/owner.c explains why. */
static void
number_guards(struct request *requests, uint32_t first, uint32_t end)
{
	const struct request *write = NULL;

	for (uint32_t i = end; i-- > first;) {
		struct request *request = &requests[i];

		if (request->op != OP_GUARD) {
			write = request->flags & REQUEST_ONCE ? request : write;
		} else if (write && write - request <= request->length) {
			request->flags |= REQUEST_ONCE;
			request->client = write->client;
			request->sequence = write->sequence;
			request->floor = write->floor;
		}
	}
}

void
numbers_give(struct numbers *numbers, struct request *requests, uint32_t count)
{
	for (uint32_t i = 0, end; i < count; i = end) {
		bool guarded = requests[i].op == OP_GUARD;

		end = guarded ? group_end(requests, count, i) : i + 1;
		if (guarded && !is_repeatable(numbers, requests, i, end))
			continue;
		for (uint32_t k = i; k < end; k++)
			if (op_has_trait(requests[k].op, OP_TRAIT_WRITE) && requests[k].op != OP_GUARD &&
			    !(requests[k].flags & REQUEST_ONCE) && numbers->next - numbers->floor < NUMBERS_MAX)
				give_number(numbers, &requests[k]);
		if (guarded)
			number_guards(requests, i, end);
	}
}

void
numbers_settle(struct numbers *numbers, const struct request *requests, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		const struct request *request = &requests[i];

		if ((request->flags & REQUEST_ONCE) && request->client == numbers->client &&
		    request->sequence >= numbers->floor)
			numbers->open[request->sequence % NUMBERS_MAX / 64] &= ~(1ull << request->sequence % 64);
	}
	while (numbers->floor < numbers->next && !is_open(numbers, numbers->floor))
		numbers->floor++;
}
