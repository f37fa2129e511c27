#include "collection/geo.h"

#include <math.h>

#include "base/check.h"

#define EARTH_RADIUS 6372797.560856 /* Redis' */
#define RADIANS (M_PI / 180.0)
#define ROUNDING 1e-7 /* degrees; far more than the error of a computed bound */

enum { BITS = 26, STEPS = 1 << BITS, CELLS_MAX = GEO_SPANS_MAX - 1 };

/* --- scores ----------------------------------------------------------------------------------- */

/* Bit n goes to bit 2n. */
static uint64_t
spread(uint32_t number)
{
	uint64_t bits = number;

	bits = (bits | bits << 16) & 0x0000ffff0000ffffull;
	bits = (bits | bits << 8) & 0x00ff00ff00ff00ffull;
	bits = (bits | bits << 4) & 0x0f0f0f0f0f0f0f0full;
	bits = (bits | bits << 2) & 0x3333333333333333ull;
	return (bits | bits << 1) & 0x5555555555555555ull;
}

static uint32_t
gather(uint64_t bits)
{
	bits &= 0x5555555555555555ull;
	bits = (bits | bits >> 1) & 0x3333333333333333ull;
	bits = (bits | bits >> 2) & 0x0f0f0f0f0f0f0f0full;
	bits = (bits | bits >> 4) & 0x00ff00ff00ff00ffull;
	bits = (bits | bits >> 8) & 0x0000ffff0000ffffull;
	return (uint32_t)(bits | bits >> 16);
}

/* For degrees between -limit and limit. Beyond them it goes on at the same scale. */
static int64_t
step_of(double degrees, double limit)
{
	return (int64_t)floor((degrees + limit) / (2 * limit) * STEPS);
}

static double
middle_of(uint32_t step, double limit)
{
	const double from = -limit + step / (double)STEPS * (2 * limit);
	const double to = -limit + (step + 1.0) / STEPS * (2 * limit);

	return (from + to) / 2 < limit ? (from + to) / 2 : limit;
}

static uint64_t
interleave(int64_t column, int64_t row)
{
	return spread((uint32_t)column) << 1 | spread((uint32_t)row);
}

bool
geo_is_valid(struct place place)
{
	return fabs(place.longitude) <= 180 && fabs(place.latitude) <= GEO_LATITUDE_MAX;
}

uint64_t
geo_score(struct place place)
{
	CHECK(geo_is_valid(place));
	return interleave(step_of(place.longitude, 180), step_of(place.latitude, GEO_LATITUDE_MAX));
}

struct place
geo_place(double score)
{
	const uint64_t bits = fabs(score) < 0x1p63 ? (uint64_t)(int64_t)score : 0;

	return (struct place){ middle_of(gather(bits >> 1), 180), middle_of(gather(bits), GEO_LATITUDE_MAX) };
}

/* The last character would need 55 bits, so it is always the first of the alphabet. */
void
geo_hash(struct place place, char text[GEO_HASH_LEN])
{
	const uint64_t bits = interleave(step_of(place.longitude, 180), step_of(place.latitude, 90));

	for (uint32_t i = 0; i < GEO_HASH_LEN - 1; i++)
		text[i] = "0123456789bcdefghjkmnpqrstuvwxyz"[bits >> (2 * BITS - 5 * (i + 1)) & 31];
	text[GEO_HASH_LEN - 1] = '0';
}

/* --- distances -------------------------------------------------------------------------------- */

static double
distance_in_latitude(struct place from, struct place to)
{
	return EARTH_RADIUS * fabs(to.latitude * RADIANS - from.latitude * RADIANS);
}

double
geo_distance(struct place from, struct place to)
{
	const double across = sin((to.longitude * RADIANS - from.longitude * RADIANS) / 2);
	double along, haversine;

	if (across == 0)
		return distance_in_latitude(from, to);
	along = sin((to.latitude * RADIANS - from.latitude * RADIANS) / 2);
	haversine = along * along + cos(from.latitude * RADIANS) * cos(to.latitude * RADIANS) * across * across;
	return 2 * EARTH_RADIUS * asin(sqrt(haversine < 1 ? haversine : 1)); /* rounding can exceed 1 at the antipode */
}

/* A box is measured at the latitude of the place. The first test only saves time. */
bool
geo_contains(const struct geo_area *area, struct place place, double *distance)
{
	const struct place abreast = { area->centre.longitude, place.latitude };
	const double across = fabs(place.longitude - area->centre.longitude);

	if (fabs(place.latitude - area->centre.latitude) > area->reach.latitude ||
	    (across > area->reach.longitude && 360 - across > area->reach.longitude))
		return false;
	if (area->is_box && (distance_in_latitude(place, area->centre) > area->half_height ||
	    geo_distance(place, abreast) > area->half_width))
		return false;
	*distance = geo_distance(area->centre, place);
	return area->is_box || *distance <= area->half_width;
}

/* --- covering an area ------------------------------------------------------------------------- */

/* Steps, with both ends. Columns may lie beyond the grid, and stand for those at its other side. */
struct extent {
	int64_t first, last;
};

static struct extent
extent_of(double middle, double reach, double limit)
{
	return (struct extent){ step_of(middle - reach, limit) - 1, step_of(middle + reach, limit) + 1 };
}

/* How many degrees of longitude the area reaches to each side. `height` is the same for its latitude. */
static double
reach_sideways(const struct geo_area *area, double height)
{
	const double latitude = fabs(area->centre.latitude), angle = area->half_width / EARTH_RADIUS;
	double sine;

	if (!area->is_box && latitude + height >= 90) /* it contains a pole */
		return 180;
	if (area->is_box)
		sine = angle < M_PI ? sin(angle / 2) / cos(fmin(latitude + height, GEO_LATITUDE_MAX) * RADIANS) : 1;
	else
		sine = sin(angle) / cos(latitude * RADIANS);
	return sine < 0.999 ? asin(sine) / RADIANS * (1 + area->is_box) : area->is_box ? 180 : 90;
}

static int64_t
cells_in(struct extent extent, uint32_t shift)
{
	const int64_t cells = (extent.last >> shift) - (extent.first >> shift) + 1;

	return cells < STEPS >> shift ? cells : STEPS >> shift;
}

static void
insert_span(struct geo_span *spans, uint32_t count, struct geo_span span)
{
	for (; count > 0 && spans[count - 1].from > span.from; count--)
		spans[count] = spans[count - 1];
	spans[count] = span;
}

/* Returns how many are left. */
static uint32_t
join_spans(struct geo_span *spans, uint32_t count)
{
	uint32_t last = 0;

	for (uint32_t i = 1; i < count; i++)
		if (spans[i].from == spans[last].to)
			spans[last].to = spans[i].to;
		else
			spans[++last] = spans[i];
	return last + 1;
}

/* Takes the finest grid of which the area touches few cells. */
uint32_t
geo_cover(struct geo_area *area, struct geo_span spans[GEO_SPANS_MAX])
{
	const double height = fmin(area->half_height / EARTH_RADIUS / RADIANS, 180) + ROUNDING;
	const double width = reach_sideways(area, height) + ROUNDING;
	const struct extent columns = extent_of(area->centre.longitude, width, 180);
	struct extent rows = extent_of(area->centre.latitude, height, GEO_LATITUDE_MAX);
	const bool has_upper_end = columns.first <= 0 || columns.last >= STEPS || rows.last >= STEPS;
	uint32_t shift = 0, count = 0;

	area->reach = (struct place){ width, height };
	rows = (struct extent){ rows.first > 0 ? rows.first : 0, rows.last < STEPS ? rows.last : STEPS - 1 };
	while (cells_in(columns, shift) * cells_in(rows, shift) > CELLS_MAX)
		shift++;
	for (int64_t i = 0; i < cells_in(columns, shift); i++)
		for (int64_t j = 0; j < cells_in(rows, shift); j++) {
			const uint64_t cell = interleave(((columns.first >> shift) + i) & ((STEPS >> shift) - 1),
			    (rows.first >> shift) + j);

			insert_span(spans, count++, (struct geo_span){ cell << 2 * shift, (cell + 1) << 2 * shift });
		}
	if (has_upper_end)
		spans[count++] = (struct geo_span){ 1ull << 2 * BITS, 1ull << (2 * BITS + 2) };
	return join_spans(spans, count);
}
