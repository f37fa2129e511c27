/*
 * geo.h - places on the earth as scores of a sorted set, as Redis has them, and the scores that an area may contain.
 *
 * Format: longitude and latitude are each scaled to 26 bits, and interleaved, with the latitude in the lowest bit. So
 *   the scores with the same leading bits are a *cell* of a grid. The upper end of each range is scaled to 2^26.
 * Distances are those on a sphere, by the haversine formula, in metres.
 * Threads: any. Memory: none. Pure.
 */
#ifndef COLLECTION_GEO_H
#define COLLECTION_GEO_H

#include <stdbool.h>
#include <stdint.h>

#define GEO_LATITUDE_MAX 85.05112878 /* where the Web Mercator map is square */

enum { GEO_HASH_LEN = 11, GEO_SPANS_MAX = 17 };

struct place {
	double longitude, latitude; /* degrees */
};

/* A circle has its radius in both halves. */
struct geo_area {
	struct place centre;
	bool is_box;
	double half_width, half_height;
	struct place reach; /* set by geo_cover(): no place of it is more degrees away */
};

/* The scores from `from` up to, but without, `to`. */
struct geo_span {
	uint64_t from, to;
};

bool geo_is_valid(struct place place);
uint64_t geo_score(struct place place);
/* The middle of a score's cell. Any score is some valid place. */
struct place geo_place(double score);
/* The usual geohash, whose latitudes reach the poles. */
void geo_hash(struct place place, char text[GEO_HASH_LEN]);
double geo_distance(struct place from, struct place to);

/* Writes ascending spans, among which are the scores of all places in the area. Returns how many. */
uint32_t geo_cover(struct geo_area *area, struct geo_span spans[GEO_SPANS_MAX]);
/* After that. Sets *distance to the one from the centre, if the area contains the place. */
bool geo_contains(const struct geo_area *area, struct place place, double *distance);

#endif
