/*
 * sorted_set.c - commands on a sorted set. See also members.c, algebra.c, pop.c, random.c and scan.c.
 *
 * Encodings: a small one is one value in the order of its scores, with an index by member (collection/packed.h). A
 *   large one has two trees: by member, and counted by score (collection/paged.h).
 */
#include <math.h>

#include "serve/floats.h"
#include "serve/redis/run/reply.h"

struct zadd {
	bool nx, xx, gt, lt, ch, incr;
	uint32_t first; /* the argument with the first score */
};

static bool
begins_with_digit(struct view text)
{
	return text.len > 0 && text.data[0] >= '0' && text.data[0] <= '9';
}

static struct zadd
parse_zadd(struct call *call)
{
	struct zadd zadd = { .incr = call->verb == RESP_ZINCRBY };
	uint32_t left;

	for (zadd.first = 2; zadd.first < call->count && !begins_with_digit(call->args[zadd.first]); zadd.first++) {
		if (call_is(call, zadd.first, "nx"))
			zadd.nx = true;
		else if (call_is(call, zadd.first, "xx"))
			zadd.xx = true;
		else if (call_is(call, zadd.first, "gt"))
			zadd.gt = true;
		else if (call_is(call, zadd.first, "lt"))
			zadd.lt = true;
		else if (call_is(call, zadd.first, "ch"))
			zadd.ch = true;
		else if (call_is(call, zadd.first, "incr"))
			zadd.incr = true;
		else
			break;
	}
	left = call->count - zadd.first;
	if (left == 0 || left % 2 != 0)
		call_refuse(call, RESP_REPLY_SYNTAX);
	if (zadd.nx && zadd.xx)
		call_fail(call, "-ERR XX and NX options at the same time are not compatible");
	if (zadd.nx + zadd.gt + zadd.lt > 1)
		call_fail(call, "-ERR GT, LT, and/or NX options at the same time are not compatible");
	if (zadd.incr && left > 2)
		call_fail(call, "-ERR INCR option supports a single increment-element pair");
	return zadd;
}

enum zadd_outcome { SKIPPED, UNCHANGED, UPDATED, ADDED };

/* With INCR, *score becomes the sum. */
static enum zadd_outcome
add_member(struct call *call, const struct zadd *zadd, struct collection *zset, struct view member, double *score)
{
	double old = 0;
	bool exists = collection_find(zset, member, &old);

	if (exists ? zadd->nx : zadd->xx)
		return SKIPPED;
	if (exists && zadd->incr)
		*score += old;
	if (isnan(*score)) {
		call_fail(call, "-ERR resulting score is not a number (NaN)");
		return SKIPPED;
	}
	if (exists && ((zadd->gt && *score <= old) || (zadd->lt && *score >= old)))
		return SKIPPED;
	if (exists && *score == old)
		return UNCHANGED;
	collection_put(zset, member, *score + 0.0); /* this turns -0 into 0, as Redis does in small sorted sets */
	return exists ? UPDATED : ADDED;
}

/* ZADD, ZINCRBY. */
void
handle_zadd(struct call *call)
{
	const struct zadd zadd = parse_zadd(call);
	const uint32_t pairs = (call->count - zadd.first) / 2;
	double *scores = workspace_take(&call->space, pairs, sizeof *scores);
	int64_t outcomes[ADDED + 1] = { 0 };
	struct collection *zset;

	if (!scores)
		return;
	for (uint32_t i = 0; i < pairs; i++)
		scores[i] = call_score(call, zadd.first + 2 * i, NULL);
	call->event = zadd.incr ? KEY_EVENT_ZINCR : KEY_EVENT_ZADD;
	zset = call_open(call, 1, TYPE_SORTED_SET);
	for (uint32_t i = 0; i < pairs; i++)
		outcomes[add_member(call, &zadd, zset, call->args[zadd.first + 2 * i + 1], &scores[i])]++;
	if (!zadd.incr)
		reply_integer(call, outcomes[ADDED] + (zadd.ch ? outcomes[UPDATED] : 0));
	else if (outcomes[SKIPPED] > 0)
		reply_null(call);
	else
		reply_score(call, scores[0]);
}

/* ZSCORE, ZMSCORE. */
void
handle_zscore(struct call *call)
{
	struct collection *zset = call_open(call, 1, TYPE_SORTED_SET);
	double score;

	if (call->verb == RESP_ZMSCORE)
		reply_array(call, call->count - 2);
	for (uint32_t i = 2; i < call->count; i++) {
		if (collection_find(zset, call->args[i], &score))
			reply_score(call, score);
		else
			reply_null(call);
	}
}

/* ZRANK, ZREVRANK. */
void
handle_zrank(struct call *call)
{
	const bool with_score = call_is(call, 3, "withscore");
	struct bound bound = { .by = BOUND_ELEMENT, .at.member = call->args[2] };
	struct collection *zset;
	uint32_t rank;

	if (call->count > 3u + with_score)
		call_refuse(call, RESP_REPLY_SYNTAX);
	zset = call_open(call, 1, TYPE_SORTED_SET);
	if (!collection_find(zset, bound.at.member, &bound.at.score)) {
		(with_score ? reply_null_array : reply_null)(call);
		return;
	}
	rank = collection_rank(zset, &bound);
	if (with_score)
		reply_array(call, 2);
	reply_integer(call, call->verb == RESP_ZRANK ? rank : (int64_t)zset->count - 1 - rank);
	if (with_score)
		reply_score(call, bound.at.score);
}

/* --- ranges: by rank, by score, or by the members' bytes ---------------------------------------- */

enum range_kind { BY_RANK, BY_SCORE, BY_LEX };

struct range {
	enum range_kind kind;
	bool backwards;
	int64_t start, stop;   /* BY_RANK; in the direction of the range */
	struct bound min, max; /* the others */
	int64_t offset, limit; /* a negative limit is none */
	bool with_scores;
};

/* What a command's name says about its range. */
static struct range
range_of_verb(enum resp_verb verb)
{
	struct range range = { .limit = -1 };

	if (verb == RESP_ZRANGEBYSCORE || verb == RESP_ZREVRANGEBYSCORE || verb == RESP_ZREMRANGEBYSCORE ||
	    verb == RESP_ZCOUNT)
		range.kind = BY_SCORE;
	if (verb == RESP_ZRANGEBYLEX || verb == RESP_ZREVRANGEBYLEX || verb == RESP_ZREMRANGEBYLEX ||
	    verb == RESP_ZLEXCOUNT)
		range.kind = BY_LEX;
	range.backwards = verb == RESP_ZREVRANGE || verb == RESP_ZREVRANGEBYSCORE || verb == RESP_ZREVRANGEBYLEX;
	return range;
}

static void
parse_options(struct call *call, uint32_t first, struct range *range)
{
	const bool stores = call->verb == RESP_ZRANGESTORE, may_choose = stores || call->verb == RESP_ZRANGE;

	for (uint32_t i = first; i < call->count && !call_has_failed(call); i++) {
		if (!stores && call_is(call, i, "withscores")) {
			range->with_scores = true;
		} else if (call_is(call, i, "limit") && i + 2 < call->count) {
			range->offset = call_integer(call, ++i);
			range->limit = call_integer(call, ++i);
		} else if (may_choose && !range->backwards && call_is(call, i, "rev")) {
			range->backwards = true;
		} else if (may_choose && range->kind == BY_RANK && call_is(call, i, "byscore")) {
			range->kind = BY_SCORE;
		} else if (may_choose && range->kind == BY_RANK && call_is(call, i, "bylex")) {
			range->kind = BY_LEX;
		} else {
			call_refuse(call, RESP_REPLY_SYNTAX);
		}
	}
	if (range->limit != -1 && range->kind == BY_RANK)
		call_fail(call, "-ERR syntax error, LIMIT is only supported in combination with either BYSCORE or "
		    "BYLEX");
	if (range->with_scores && range->kind == BY_LEX)
		call_fail(call, "-ERR syntax error, WITHSCORES not supported in combination with BYLEX");
}

static struct bound
parse_bound(struct call *call, enum range_kind kind, struct view text, bool is_max)
{
	const uint8_t mark = text.len > 0 ? text.data[0] : 0;
	const struct view rest = mark != 0 ? view_of(text.data + 1, text.len - 1) : text;
	struct bound bound = { .by = BOUND_SCORE, .is_behind = is_max != (mark == '(') };

	if (kind == BY_SCORE) {
		if (workspace_charge(&call->space, (uint64_t)score_work(text)) &&
		    !score_parse_bound(mark == '(' ? rest : text, &bound.at.score))
			call_fail(call, "-ERR min or max is not a float");
	} else if (mark == '(' || mark == '[') {
		bound.by = BOUND_MEMBER;
		bound.at.member = rest;
	} else if ((mark == '-' || mark == '+') && (rest.len == 0 || rest.data[0] == 0)) {
		bound.by = mark == '-' ? BOUND_FIRST : BOUND_LAST;
	} else {
		call_fail(call, "-ERR min or max not valid string range item");
	}
	return bound;
}

/* The two ends follow the key. */
static void
parse_ends(struct call *call, uint32_t key, struct range *range)
{
	if (range->kind == BY_RANK) {
		range->start = call_integer(call, key + 1);
		range->stop = call_integer(call, key + 2);
	} else {
		range->min = parse_bound(call, range->kind, call->args[key + (range->backwards ? 2 : 1)], false);
		range->max = parse_bound(call, range->kind, call->args[key + (range->backwards ? 1 : 2)], true);
	}
}

static struct collection_iterator
iterate_range(struct collection *zset, const struct range *range)
{
	int64_t from = 0, to = zset->count, skipped, count;

	if (range->kind == BY_RANK) {
		const struct ranks ranks = ranks_between(range->start, range->stop, zset->count);

		skipped = ranks.from;
		count = ranks.to - ranks.from;
	} else {
		from = collection_rank(zset, &range->min);
		to = clamp(collection_rank(zset, &range->max), from, to);
		skipped = range->offset < 0 ? to - from : clamp(range->offset, 0, to - from);
		count = range->limit < 0 ? to - from - skipped : clamp(range->limit, 0, to - from - skipped);
	}
	from = range->backwards ? to - skipped - count : from + skipped;
	return collection_iterate(zset, (struct ranks){ (uint32_t)from, (uint32_t)(from + count) }, range->backwards);
}

/* Parses the arguments from the key on, and opens it. */
static ON_WORKER struct collection_iterator
open_range(struct call *call, uint32_t key, struct range *range)
{
	*range = range_of_verb(call->verb);
	parse_options(call, key + 3, range);
	parse_ends(call, key, range);
	return iterate_range(call_open(call, key, TYPE_SORTED_SET), range);
}

/* ZRANGE and its older forms. */
void
handle_zrange(struct call *call)
{
	struct range range;
	struct collection_iterator elements = open_range(call, 1, &range);

	reply_elements(call, elements, range.with_scores ? reply_paired_form(call) : FORM_MEMBERS);
}

void
handle_zrangestore(struct call *call)
{
	struct range range;
	struct collection_iterator elements = open_range(call, 2, &range);
	struct collection *destination = call_replace(call, 1, TYPE_SORTED_SET);
	struct element element;

	while (collection_next(&elements, &element))
		collection_add(destination, element);
	reply_integer(call, destination->count);
}

/* ZCOUNT, ZLEXCOUNT. */
void
handle_zcount(struct call *call)
{
	struct range range;
	struct ranks ranks = open_range(call, 1, &range).left;

	reply_integer(call, ranks.to - ranks.from);
}

/* ZREMRANGEBYRANK, ZREMRANGEBYSCORE, ZREMRANGEBYLEX. */
void
handle_zremrange(struct call *call)
{
	struct range range;
	struct collection_iterator elements = open_range(call, 1, &range);
	const struct ranks ranks = elements.left;

	collection_remove_ranges(elements.collection, ranks, (struct ranks){ ranks.to, ranks.to });
	reply_integer(call, ranks.to - ranks.from);
}
