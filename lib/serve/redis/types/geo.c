/*
 * geo.c - commands on places.
 *
 * Encoding: a sorted set whose scores are places (collection/geo.h).
 */
#include "collection/geo.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "collection/order.h"
#include "serve/redis/run/reply.h"

enum { WORK_PER_PLACE = 96, WORK_PER_SORTED = 48, PAIR_ERROR_SIZE = 768, DISTANCE_SIZE = 32 };

/* --- arguments and replies -------------------------------------------------------------------- */

static struct place
parse_place(struct call *call, uint32_t arg)
{
	const double longitude = call_score(call, arg, NULL);
	const struct place place = { longitude, call_score(call, arg + 1, NULL) };
	char *error;

	if (geo_is_valid(place))
		return place;
	if ((error = workspace_take(&call->space, PAIR_ERROR_SIZE, 1)) != NULL) {
		snprintf(error, PAIR_ERROR_SIZE, "-ERR invalid longitude,latitude pair %f,%f", longitude,
		    place.latitude);
		call_fail(call, error);
	}
	return (struct place){ 0 };
}

/* In metres. */
static double
parse_unit(struct call *call, uint32_t arg)
{
	static const struct {
		const char *name;
		double metres;
	} units[] = { { "m", 1 }, { "km", 1000 }, { "ft", 0.3048 }, { "mi", 1609.34 } };

	for (uint32_t i = 0; i < sizeof units / sizeof *units; i++)
		if (call_is(call, arg, units[i].name))
			return units[i].metres;
	call_fail(call, "-ERR unsupported unit provided. please use M, KM, FT, MI");
	return 1;
}

static void
reply_distance(struct call *call, double distance)
{
	const int64_t units = llrint(distance * 10000);
	char text[DISTANCE_SIZE];

	reply_bulk(call, view_of(text,
	    (uint32_t)snprintf(text, sizeof text, "%" PRId64 ".%04" PRId64, units / 10000, units % 10000)));
}

static void
reply_place(struct call *call, struct place place)
{
	reply_array(call, 2);
	reply_decimal(call, place.longitude);
	reply_decimal(call, place.latitude);
}

static bool
find_place(struct collection *zset, struct view member, struct place *place)
{
	double score;

	if (!collection_find(zset, member, &score))
		return false;
	*place = geo_place(score);
	return true;
}

/* --- single places ---------------------------------------------------------------------------- */

/* GEOADD key [NX|XX] [CH] {longitude latitude member}... */
void
handle_geoadd(struct call *call)
{
	bool nx = false, xx = false, ch = false;
	struct collection *zset;
	uint32_t first = 2, count;
	int64_t counted = 0;
	double *scores, old;

	for (; call_is(call, first, "nx") || call_is(call, first, "xx") || call_is(call, first, "ch"); first++)
		*(call_is(call, first, "nx") ? &nx : call_is(call, first, "xx") ? &xx : &ch) = true;
	count = (call->count - first) / 3;
	if (count == 0 || first + 3 * count != call->count || (nx && xx))
		call_refuse(call, RESP_REPLY_SYNTAX);
	if (!(scores = workspace_take(&call->space, count, sizeof *scores)))
		return;
	for (uint32_t i = 0; i < count; i++)
		scores[i] = (double)geo_score(parse_place(call, first + 3 * i));
	zset = call_open(call, 1, TYPE_SORTED_SET);
	for (uint32_t i = 0; i < count; i++) {
		const struct view member = call->args[first + 3 * i + 2];
		const bool exists = collection_find(zset, member, &old);

		if (exists ? nx || old == scores[i] : xx)
			continue;
		collection_put(zset, member, scores[i]);
		counted += !exists || ch;
	}
	reply_integer(call, counted);
}

/* GEOPOS, GEOHASH key [member...] */
void
handle_geopos(struct call *call)
{
	struct collection *zset = call_open(call, 1, TYPE_SORTED_SET);
	char hash[GEO_HASH_LEN];
	struct place place;

	reply_array(call, call->count - 2);
	for (uint32_t i = 2; i < call->count; i++) {
		if (!find_place(zset, call->args[i], &place)) {
			(call->verb == RESP_GEOPOS ? reply_null_array : reply_null)(call);
		} else if (call->verb == RESP_GEOPOS) {
			reply_place(call, place);
		} else {
			geo_hash(place, hash);
			reply_bulk(call, view_of(hash, sizeof hash));
		}
	}
}

/* GEODIST key member member [unit] */
void
handle_geodist(struct call *call)
{
	const double unit = call->count == 5 ? parse_unit(call, 4) : 1;
	struct collection *zset;
	struct place from, to;

	if (call->count > 5)
		call_refuse(call, RESP_REPLY_SYNTAX);
	zset = call_open(call, 1, TYPE_SORTED_SET);
	if (find_place(zset, call->args[2], &from) && find_place(zset, call->args[3], &to))
		reply_distance(call, geo_distance(from, to) / unit);
	else
		reply_null(call);
}

/* --- searches: parsing ------------------------------------------------------------------------ */

struct search {
	struct collection *zset;
	struct geo_area area;
	double unit;
	enum { CENTRE_NONE, CENTRE_MEMBER, CENTRE_PLACE } centre;
	enum { SHAPE_NONE, SHAPE_CIRCLE, SHAPE_BOX } shape;
	enum { UNSORTED, NEAREST_FIRST, FARTHEST_FIRST } order;
	int64_t count;        /* 0: all */
	uint32_t destination; /* its argument, or 0 */
	bool takes_any, stores_distance, with_distance, with_score, with_place;
};

/* A missing key has no members, and nothing to find either. */
static void
parse_centre(struct call *call, struct search *search, uint32_t arg, bool is_member)
{
	search->centre = is_member ? CENTRE_MEMBER : CENTRE_PLACE;
	if (!is_member)
		search->area.centre = parse_place(call, arg);
	else if (search->zset->count > 0 && !find_place(search->zset, call->args[arg], &search->area.centre))
		call_fail(call, "-ERR could not decode requested zset member");
}

static void
parse_shape(struct call *call, struct search *search, uint32_t arg, bool is_box)
{
	const double width = call_score(call, arg, is_box ? "-ERR need numeric width" : "-ERR need numeric radius");
	const double height = is_box ? call_score(call, arg + 1, "-ERR need numeric height") : width;

	if (width < 0 || height < 0)
		call_fail(call, is_box ? "-ERR height or width cannot be negative" : "-ERR radius cannot be negative");
	search->shape = is_box ? SHAPE_BOX : SHAPE_CIRCLE;
	search->unit = parse_unit(call, arg + 1 + is_box);
	search->area.is_box = is_box;
	search->area.half_width = width * search->unit / (1 + is_box);
	search->area.half_height = height * search->unit / (1 + is_box);
}

/* Whether the argument is this option, and `values` more follow. */
static bool
is_option(const struct call *call, uint32_t arg, const char *word, uint32_t values)
{
	return arg + values < call->count && call_is(call, arg, word);
}

/* These three return the arguments that they have taken, or 0. */
static uint32_t
parse_common_option(struct call *call, struct search *search, uint32_t arg)
{
	if (is_option(call, arg, "count", 1)) {
		if ((search->count = call_integer(call, arg + 1)) <= 0)
			call_fail(call, "-ERR COUNT must be > 0");
		return 2;
	}
	if (call_is(call, arg, "withdist"))
		search->with_distance = true;
	else if (call_is(call, arg, "withhash"))
		search->with_score = true;
	else if (call_is(call, arg, "withcoord"))
		search->with_place = true;
	else if (call_is(call, arg, "any"))
		search->takes_any = true;
	else if (call_is(call, arg, "asc") || call_is(call, arg, "desc"))
		search->order = call_is(call, arg, "asc") ? NEAREST_FIRST : FARTHEST_FIRST;
	else
		return 0;
	return 1;
}

static uint32_t
parse_radius_option(struct call *call, struct search *search, uint32_t arg)
{
	if (!(resp_command(call->verb)->flags & RESP_FLAG_STORE_OPTION) ||
	    (!is_option(call, arg, "store", 1) && !is_option(call, arg, "storedist", 1)))
		return 0;
	search->stores_distance = call_is(call, arg, "storedist");
	search->destination = arg + 1;
	return 2;
}

static uint32_t
parse_search_option(struct call *call, struct search *search, uint32_t arg)
{
	const bool is_member = is_option(call, arg, "frommember", 1), is_box = is_option(call, arg, "bybox", 3);

	if (call->verb == RESP_GEOSEARCHSTORE && call_is(call, arg, "storedist")) {
		search->stores_distance = true;
		return 1;
	}
	if (is_member ? search->centre != CENTRE_PLACE :
	    is_option(call, arg, "fromlonlat", 2) && search->centre != CENTRE_MEMBER) {
		parse_centre(call, search, arg + 1, is_member);
		return is_member ? 2 : 3;
	}
	if (is_box ? search->shape != SHAPE_CIRCLE :
	    is_option(call, arg, "byradius", 2) && search->shape != SHAPE_BOX) {
		parse_shape(call, search, arg + 1, is_box);
		return is_box ? 4 : 3;
	}
	return 0;
}

static void
parse_options(struct call *call, struct search *search, uint32_t arg, bool is_radius)
{
	const struct view none = view_text("");

	for (uint32_t taken; arg < call->count && workspace_charge(&call->space, 16); arg += taken)
		if ((taken = parse_common_option(call, search, arg)) == 0 &&
		    (taken = (is_radius ? parse_radius_option : parse_search_option)(call, search, arg)) == 0)
			call_refuse(call, RESP_REPLY_SYNTAX);
	if (search->destination != 0 && (search->with_distance || search->with_score || search->with_place))
		call_fail_naming(call, "-ERR % is not compatible with WITHDIST, WITHHASH and WITHCOORD options",
		    view_text(is_radius ? "STORE option in GEORADIUS" : "GEOSEARCHSTORE"), none);
	if (search->centre == CENTRE_NONE)
		call_fail_naming(call, "-ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for %",
		    call->args[0], none);
	if (search->shape == SHAPE_NONE && !is_radius)
		call_fail_naming(call, "-ERR exactly one of BYRADIUS and BYBOX can be specified for %", call->args[0],
		    none);
	if (search->takes_any && search->count == 0)
		call_fail(call, "-ERR the ANY argument requires COUNT argument");
	if (search->count > 0 && search->order == UNSORTED && !search->takes_any)
		search->order = NEAREST_FIRST;
}

/* --- searches: running ------------------------------------------------------------------------ */

struct hit {
	struct element element; /* first, for struct ordered */
	double distance;
	const struct hit *older;
};

struct hits {
	const struct hit *newest;
	uint32_t count;
	int64_t most;
};

static void
search_span(struct call *call, const struct search *search, struct geo_span span, struct hits *hits)
{
	const struct bound from = { .by = BOUND_SCORE, .at.score = (double)span.from };
	struct collection_iterator rest = collection_iterate(search->zset,
	    (struct ranks){ collection_rank(search->zset, &from), search->zset->count }, false);
	struct hit hit, *kept;

	while (hits->count < hits->most && collection_next(&rest, &hit.element) &&
	    hit.element.score < (double)span.to && workspace_charge(&call->space, WORK_PER_PLACE)) {
		if (!geo_contains(&search->area, geo_place(hit.element.score), &hit.distance) ||
		    !(kept = workspace_take(&call->space, 1, sizeof *kept)))
			continue;
		hit.older = hits->newest;
		*kept = hit;
		hits->newest = kept;
		hits->count++;
	}
}

/* The hits in the order of the reply; otherwise, and among equal distances, by their scores. NULL after a fault. */
static struct ordered *
find_hits(struct call *call, struct search *search, uint32_t *count)
{
	struct hits hits = { .most = search->takes_any ? search->count : INT64_MAX };
	struct geo_span spans[GEO_SPANS_MAX];
	const uint32_t span_count = call_has_failed(call) || search->zset->count == 0 ? 0 :
	    geo_cover(&search->area, spans);
	struct ordered *order;
	uint32_t left;

	for (uint32_t i = 0; i < span_count; i++)
		search_span(call, search, spans[i], &hits);
	order = workspace_take(&call->space, hits.count, 2 * sizeof *order);
	if (!order || !workspace_begin_apart(&call->space, (uint64_t)hits.count * WORK_PER_SORTED))
		return NULL;
	left = hits.count;
	for (const struct hit *hit = hits.newest; hit; hit = hit->older) {
		const uint64_t number = order_number_of(hit->distance);

		order[--left] = (struct ordered){ search->order == FARTHEST_FIRST ? ~number : number, &hit->element };
	}
	if (search->order != UNSORTED)
		order_by_number(order, order + hits.count, hits.count);
	workspace_end_apart(&call->space);
	*count = search->count > 0 && search->count < hits.count ? (uint32_t)search->count : hits.count;
	return order;
}

static void
reply_hit(struct call *call, const struct search *search, const struct hit *hit)
{
	const uint32_t extras = search->with_distance + search->with_score + search->with_place;

	if (extras > 0)
		reply_array(call, 1 + extras);
	reply_bulk(call, hit->element.member);
	if (search->with_distance)
		reply_distance(call, hit->distance / search->unit);
	if (search->with_score)
		reply_integer(call, (int64_t)hit->element.score);
	if (search->with_place)
		reply_place(call, geo_place(hit->element.score));
}

static void
run_search(struct call *call, struct search *search)
{
	uint32_t count = 0;
	const struct ordered *order = find_hits(call, search, &count);
	struct collection *result = search->destination ? call_replace(call, search->destination, TYPE_SORTED_SET) :
	    NULL;

	(result ? reply_integer : reply_array)(call, count);
	for (uint32_t i = 0; i < count && !call_has_failed(call); i++) {
		const struct hit *hit = (const struct hit *)(const void *)order[i].element;

		if (!result)
			reply_hit(call, search, hit);
		else
			collection_add(result, (struct element){ hit->element.member,
			    .score = search->stores_distance ? hit->distance / search->unit : hit->element.score });
	}
}

/* GEORADIUS key longitude latitude radius unit [option...], GEORADIUSBYMEMBER key member radius unit [option...] */
void
handle_georadius(struct call *call)
{
	const bool is_member = call->verb == RESP_GEORADIUSBYMEMBER || call->verb == RESP_GEORADIUSBYMEMBER_RO;
	struct search search = { .zset = call_open(call, 1, TYPE_SORTED_SET) };

	parse_centre(call, &search, 2, is_member);
	if (!is_member || search.zset->count > 0)
		parse_shape(call, &search, is_member ? 3 : 4, false);
	parse_options(call, &search, is_member ? 5 : 6, true);
	run_search(call, &search);
}

/* GEOSEARCH key option..., GEOSEARCHSTORE destination key option... */
void
handle_geosearch(struct call *call)
{
	const uint32_t destination = call->verb == RESP_GEOSEARCHSTORE;
	struct search search = { call_open(call, 1 + destination, TYPE_SORTED_SET), .destination = destination };

	parse_options(call, &search, 2 + destination, false);
	run_search(call, &search);
}
