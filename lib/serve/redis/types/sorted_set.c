/* sorted_set.c - commands on the members of a sorted set and their scores. */
#include <math.h>

#include "serve/redis/run/reply.h"

struct zadd {
	bool nx, xx, gt, lt, ch, incr;
	uint32_t first; /* the argument with the first score */
};

static struct zadd
parse_zadd(struct call *call)
{
	struct zadd zadd = { .incr = call->verb == RESP_ZINCRBY };
	uint32_t left;

	for (zadd.first = 2;; zadd.first++) {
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
