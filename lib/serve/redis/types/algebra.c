/* algebra.c - unions, intersections and differences of sets and sorted sets. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "collection/join.h"
#include "serve/redis/run/reply.h"

enum operation { UNION, INTERSECTION, DIFFERENCE };
enum outcome { REPLIES, STORES, COUNTS };
enum aggregate { SUM, MINIMUM, MAXIMUM };
enum { ERROR_LEN_MAX = 96 };
/* A join takes so many elements at least, of which the first source has this part. The result needs memory too. */
enum { JOINED_MIN = 256, JOINED_FIRST_PART = 16, JOINED_MEMORY_PART = 4 };

struct source {
	struct collection *collection;
	double weight;
	uint32_t position;
};

struct algebra {
	enum operation operation;
	enum outcome outcome;
	enum value_type type; /* of the result */
	struct source *sources;
	uint32_t first, count; /* the arguments that name them */
	enum aggregate aggregate;
	bool with_scores;
	int64_t limit;         /* COUNTS; 0: none */
};

/* --- arguments -------------------------------------------------------------------------------- */

static void
refuse_no_keys(struct call *call)
{
	char *error = workspace_take(&call->space, ERROR_LEN_MAX, 1);

	if (!error)
		return;
	snprintf(error, ERROR_LEN_MAX, "-ERR at least 1 input key is needed for '%s' command",
	    resp_command(call->verb)->name);
	call_fail(call, error);
}

static void
parse_keys(struct call *call, struct algebra *algebra)
{
	const uint32_t numkeys = resp_numkeys_at(resp_command(call->verb));
	const bool of_sets = algebra->type == TYPE_SET;
	int64_t count;

	algebra->first = 1 + (algebra->outcome == STORES) + (numkeys > 0);
	algebra->count = call->count - algebra->first;
	if (numkeys == 0)
		return;
	count = of_sets ? call_at_least(call, numkeys, 1, "-ERR numkeys should be greater than 0") :
	    call_integer(call, numkeys);
	if (count < 1)
		refuse_no_keys(call);
	else if (count > algebra->count)
		call_refuse(call, of_sets ? RESP_REPLY_BAD_NUMKEYS : RESP_REPLY_SYNTAX);
	else
		algebra->count = (uint32_t)count;
}

static ON_WORKER void
open_sources(struct call *call, struct algebra *algebra)
{
	algebra->sources = workspace_take(&call->space, algebra->count, sizeof *algebra->sources);
	for (uint32_t i = 0; algebra->sources && i < algebra->count; i++) {
		uint32_t arg = algebra->first + i;

		algebra->sources[i] = (struct source){ .weight = 1, .position = i, .collection =
		    algebra->type == TYPE_SET ? call_open(call, arg, TYPE_SET) :
		    call_open_any(call, arg, TRAIT_MEMBERS | TRAIT_PACKED) };
	}
}

static enum aggregate
parse_aggregate(struct call *call, uint32_t arg)
{
	if (call_is(call, arg, "min"))
		return MINIMUM;
	if (call_is(call, arg, "max"))
		return MAXIMUM;
	if (!call_is(call, arg, "sum"))
		call_refuse(call, RESP_REPLY_SYNTAX);
	return SUM;
}

static void
parse_options(struct call *call, struct algebra *algebra)
{
	const bool combines_scores = algebra->operation != DIFFERENCE && algebra->outcome != COUNTS;

	for (uint32_t i = algebra->first + algebra->count; i < call->count && !call_has_failed(call); i++) {
		if (combines_scores && call_is(call, i, "weights") && i + algebra->count < call->count)
			for (uint32_t k = 0; k < algebra->count; k++)
				algebra->sources[k].weight = call_score(call, ++i, "-ERR weight value is not a float");
		else if (combines_scores && call_is(call, i, "aggregate"))
			algebra->aggregate = parse_aggregate(call, ++i);
		else if (algebra->outcome == REPLIES && call_is(call, i, "withscores"))
			algebra->with_scores = true;
		else if (algebra->outcome == COUNTS && call_is(call, i, "limit") && i + 1 < call->count)
			algebra->limit = call_at_least(call, ++i, 0, "-ERR LIMIT can't be negative");
		else
			call_refuse(call, RESP_REPLY_SYNTAX);
	}
}

/* --- scores ----------------------------------------------------------------------------------- */

static double
zero_if_nan(double score)
{
	return isnan(score) ? 0 : score;
}

static double
aggregate(const struct algebra *algebra, double so_far, double score)
{
	if (algebra->aggregate == SUM)
		return zero_if_nan(so_far + score);
	return (algebra->aggregate == MINIMUM ? score < so_far : score > so_far) ? score : so_far;
}

/* Like ZADD, this stores -0 as 0. */
static double
final_score(const struct algebra *algebra, double score)
{
	return algebra->outcome == STORES ? score + 0.0 : score;
}

static void
add_result(const struct algebra *algebra, struct collection *result, struct element element)
{
	if (algebra->outcome != COUNTS)
		collection_add(result,
		    (struct element){ element.member, .score = final_score(algebra, element.score) });
}

/* --- the operations --------------------------------------------------------------------------- */

static void
unite(const struct algebra *algebra, struct collection *result)
{
	for (const struct source *source = algebra->sources; source < algebra->sources + algebra->count; source++) {
		struct collection_iterator all = collection_iterate_all(source->collection);
		struct element element;

		while (collection_next(&all, &element)) {
			double score = zero_if_nan(source->weight * element.score), so_far;

			if (algebra->type == TYPE_SORTED_SET && collection_find(result, element.member, &so_far))
				score = aggregate(algebra, so_far, score);
			collection_put(result, element.member, final_score(algebra, score));
		}
	}
}

/* Whether an element of the first source belongs to an intersection or a difference. Sets its score there. */
static bool
passes_others(const struct algebra *algebra, struct element *element)
{
	const bool must_be_there = algebra->operation == INTERSECTION;
	double score;

	element->score = zero_if_nan(algebra->sources->weight * element->score);
	for (const struct source *source = algebra->sources + 1; source < algebra->sources + algebra->count; source++) {
		if (collection_find(source->collection, element->member, &score) != must_be_there)
			return false;
		if (must_be_there)
			element->score = aggregate(algebra, element->score, source->weight * score);
	}
	return true;
}

/* Returns the number of elements, which a command that only counts them does not put into the result. */
static int64_t
filter_first(const struct algebra *algebra, struct collection *result)
{
	struct collection_iterator all = collection_iterate_all(algebra->sources->collection);
	struct element element;
	int64_t count = 0;

	while ((algebra->limit == 0 || count < algebra->limit) && collection_next(&all, &element)) {
		if (!passes_others(algebra, &element))
			continue;
		count++;
		add_result(algebra, result, element);
	}
	return count;
}

/* The elements of all sources, or 0 if searches do better than a join. */
static uint32_t
count_joined(const struct call *call, const struct algebra *algebra)
{
	uint64_t count = 0;

	for (uint32_t i = 0; i < algebra->count; i++)
		count += algebra->sources[i].collection->count;
	if (count < JOINED_MIN || algebra->limit != 0 ||
	    (algebra->operation != UNION && count / JOINED_FIRST_PART > algebra->sources->collection->count))
		return 0;
	return count * JOIN_ELEMENT_BYTES * JOINED_MEMORY_PART <= writer_left(&call->space.region) ?
	    (uint32_t)count : 0;
}

/* Does what unite() or filter_first() would, and returns the number of elements. */
static int64_t
join_sources(const struct algebra *algebra, struct collection *result, uint32_t elements)
{
	struct join join = join_begin(result->space, elements);
	int64_t count = 0;

	for (uint32_t i = 0; i < algebra->count; i++)
		join_add(&join, algebra->sources[i].collection);
	join_sort(&join);
	for (const struct joined *first, *other; (first = join_next_member(&join)) != NULL;) {
		double score = zero_if_nan(algebra->sources[first->source].weight * first->element.score);
		uint32_t sources = 1;

		for (; (other = join_next_source(&join)) != NULL; sources++) {
			const double weighed = algebra->sources[other->source].weight * other->element.score;

			score = aggregate(algebra, score, algebra->operation == UNION ? zero_if_nan(weighed) : weighed);
		}
		if (algebra->operation != UNION &&
		    (first->source > 0 || sources != (algebra->operation == INTERSECTION ? algebra->count : 1)))
			continue;
		add_result(algebra, result, (struct element){ first->element.member, .score = score });
		count++;
	}
	return count;
}

/* A large set has no order, so its reply needs no pages. */
static ON_WORKER void
reply_new_set(struct call *call, struct collection *set)
{
	struct element element;

	if (collection_size(TYPE_SET, set->count, set->flat_len) <= COLLECTION_SIZE_MAX) {
		collection_apply(set);
		reply_members(call, set);
		return;
	}
	reply_set(call, set->count);
	while (collection_next_added(set, &element))
		reply_bulk(call, element.member);
}

static int
compare_sizes(const void *a, const void *b)
{
	const struct source *one = a, *other = b;
	int order = (int)one->collection->count - (int)other->collection->count;

	return order != 0 ? order : (int)one->position - (int)other->position;
}

static ON_WORKER void
combine(struct call *call, struct algebra *algebra)
{
	struct collection *result =
	    algebra->outcome == STORES ? call_replace(call, 1, algebra->type) : call_temporary(call, algebra->type);
	uint32_t joined;
	int64_t count;

	CHECK(algebra->sources);
	/* An intersection goes through its smallest source. Redis also adds scores in this order. */
	if (algebra->operation != DIFFERENCE)
		qsort(algebra->sources, algebra->count, sizeof *algebra->sources, compare_sizes);
	joined = count_joined(call, algebra);
	if (joined > 0) {
		count = join_sources(algebra, result, joined);
	} else if (algebra->operation == UNION) {
		unite(algebra, result);
		count = result->count;
	} else {
		count = filter_first(algebra, result);
	}
	if (algebra->outcome == REPLIES && algebra->type == TYPE_SET) {
		reply_new_set(call, result);
		return;
	}
	collection_apply(result);
	if (algebra->outcome != REPLIES)
		reply_integer(call, count);
	else
		reply_elements(call, collection_iterate_all(result),
		    algebra->with_scores ? reply_paired_form(call) : FORM_MEMBERS);
}

static ON_WORKER void
run_algebra(struct call *call, enum operation operation)
{
	const struct resp_command *command = resp_command(call->verb);
	struct algebra algebra = { .operation = operation, .type = call->type,
		.outcome = command->flags & RESP_FLAG_WRITE ? STORES : REPLIES };

	if (call->verb == RESP_SINTERCARD || call->verb == RESP_ZINTERCARD)
		algebra.outcome = COUNTS;
	parse_keys(call, &algebra);
	/* Of sets, Redis reports a wrong option before a wrong type, and of sorted sets after it. */
	if (algebra.type == TYPE_SORTED_SET)
		open_sources(call, &algebra);
	parse_options(call, &algebra);
	if (algebra.type == TYPE_SET)
		open_sources(call, &algebra);
	if (!call_has_failed(call))
		combine(call, &algebra);
}

void
handle_union(struct call *call)
{
	run_algebra(call, UNION);
}

void
handle_intersection(struct call *call)
{
	run_algebra(call, INTERSECTION);
}

void
handle_difference(struct call *call)
{
	run_algebra(call, DIFFERENCE);
}
