#include "tests/sim/checkers/linear.h"

#include <stdbool.h>
#include <string.h>

#include "base/check.h"

enum { STATES_MAX = 1 << 16, BUCKETS = 2 * STATES_MAX };

struct state {
	uint64_t done; /* bit i: operation i has taken effect */
	uint64_t value;
	uint32_t bucket; /* index in `buckets` */
};

/* The visited states in order of discovery, and a hash table of them. A bucket holds a state's index plus one. */
static struct state states[STATES_MAX];
static uint32_t state_count;
static uint32_t buckets[BUCKETS];

/* Adds a state unless it is already known. Returns false if there is no room for it. */
static bool
add_state(uint64_t done, uint64_t value)
{
	uint64_t hash = (done ^ value * 0x9e3779b97f4a7c15ull) * 0xbf58476d1ce4e5b9ull;
	uint32_t bucket = (uint32_t)(hash >> 32) % BUCKETS;

	for (; buckets[bucket]; bucket = (bucket + 1) % BUCKETS)
		if (states[buckets[bucket] - 1].done == done && states[buckets[bucket] - 1].value == value)
			return true;
	if (state_count == STATES_MAX)
		return false;
	states[state_count++] = (struct state){ done, value, bucket };
	buckets[bucket] = state_count;
	return true;
}

/* Applies an operation to *value and returns its result. */
static uint64_t
apply_op(const struct linear_op *op, uint64_t *value)
{
	uint64_t before = *value;

	switch ((enum linear_kind)op->kind) {
	case LINEAR_READ:
		return before;
	case LINEAR_SET:
		*value = op->value;
		return op->result; /* the result does not depend on the old value */
	case LINEAR_ADD:
		*value = before ? before : op->value;
		return before == 0;
	case LINEAR_CAS:
		*value = before == op->expected ? op->value : before;
		return before == op->expected;
	case LINEAR_DELETE:
		*value = 0;
		return before != 0;
	case LINEAR_INCR:
		*value = before ? before + 1 : op->value;
		return *value;
	default:
		CHECK(false);
		return 0;
	}
}

/* Returns the earliest answer time among the operations not in `done`, or LINEAR_PENDING if there is none. */
static uint64_t
first_answer(const struct linear_op *ops, uint32_t count, uint64_t done)
{
	uint64_t first = LINEAR_PENDING;

	for (uint32_t i = 0; i < count; i++)
		if (!(done >> i & 1) && ops[i].answered < first)
			first = ops[i].answered;
	return first;
}

static enum linear_verdict
search_order(const struct linear_op *ops, uint32_t count)
{
	add_state(0, 0);
	for (uint32_t at = 0; at < state_count; at++) {
		const struct state state = states[at];
		uint64_t before = first_answer(ops, count, state.done);

		if (before == LINEAR_PENDING)
			return LINEAR_RIGHT;
		for (uint32_t i = 0; i < count; i++) {
			uint64_t value = state.value, result;

			if (state.done >> i & 1 || ops[i].called > before ||
			    (ops[i].kind == LINEAR_READ && ops[i].answered == LINEAR_PENDING))
				continue;
			result = apply_op(&ops[i], &value);
			if (ops[i].answered != LINEAR_PENDING && result != ops[i].result)
				continue;
			if (!add_state(state.done | 1ull << i, value))
				return LINEAR_UNDECIDED;
		}
	}
	return LINEAR_WRONG;
}

enum linear_verdict
linear_check(const struct linear_op *ops, uint32_t count)
{
	enum linear_verdict verdict;

	CHECK(count <= LINEAR_OPS_MAX);
	verdict = search_order(ops, count);
	for (uint32_t i = 0; i < state_count; i++)
		buckets[states[i].bucket] = 0;
	state_count = 0;
	return verdict;
}
