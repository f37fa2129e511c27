/* Places as scores, and the spans that cover an area, anywhere on the map (collection/geo.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <math.h>

#include "base/prng.h"
#include "collection/geo.h"
#include "tests/support/seed.h"

static struct prng prng;

/* Between -limit and limit. */
static double
draw(double limit)
{
	return ((double)prng_below(&prng, 1ull << 40) / 0x1p39 - 1) * limit;
}

/* Often at an end of its range, or close to it. */
static double
draw_degrees(double limit)
{
	const double degrees = draw(limit);

	return prng_below(&prng, 3) > 0 ? degrees : copysign(limit - fmax(draw(2), 0), degrees);
}

static bool
is_covered(const struct geo_span *spans, uint32_t count, uint64_t score)
{
	for (uint32_t i = 0; i < count; i++)
		if (score >= spans[i].from && score < spans[i].to)
			return true;
	return false;
}

/* Returns how many places it has found in the area. */
static uint32_t
check_area(struct geo_area *area)
{
	const double reach = fmax(area->half_width, area->half_height) / 1e5;
	struct geo_span spans[GEO_SPANS_MAX];
	const uint32_t count = geo_cover(area, spans);
	struct geo_area unbounded = *area;
	uint32_t found = 0;
	double distance;

	unbounded.reach = (struct place){ 360, 360 };
	assert_in_range(count, 1, GEO_SPANS_MAX);
	for (uint32_t i = 1; i < count; i++)
		assert_true(spans[i - 1].to < spans[i].from);
	for (uint32_t i = 0; i < 200; i++) {
		const double east = area->centre.longitude + draw(fmin(reach * (i % 2 ? 1 : 14), 180));
		const double north = area->centre.latitude + draw(reach);
		const uint64_t score = geo_score((struct place){ remainder(east, 360),
		    fmax(fmin(north, GEO_LATITUDE_MAX), -GEO_LATITUDE_MAX) });

		if (!geo_contains(&unbounded, geo_place((double)score), &distance))
			continue;
		assert_true(is_covered(spans, count, score) && geo_contains(area, geo_place((double)score), &distance));
		found++;
	}
	return found;
}

static void
spans_cover_every_place_of_an_area(void **state)
{
	uint32_t found = 0;

	(void)state;
	prng.state = test_seed(1);
	for (uint32_t i = 0; i < 4000; i++) {
		struct geo_area area = { { draw_degrees(180), draw_degrees(GEO_LATITUDE_MAX) }, .is_box = i % 2,
			.half_width = pow(10, 4 + draw(4)) };

		area.half_height = area.is_box ? area.half_width * pow(10, draw(1)) : area.half_width;
		found += check_area(&area);
	}
	assert_true(found > 100000);
}

static void
a_small_area_needs_few_scores(void **state)
{
	struct geo_area area = { { 13.4, 52.5 }, .half_width = 1000, .half_height = 1000 };
	struct geo_span spans[GEO_SPANS_MAX];
	uint64_t scores = 0;

	(void)state;
	for (uint32_t i = geo_cover(&area, spans); i-- > 0;)
		scores += spans[i].to - spans[i].from;
	assert_true(scores < 4 * (2000 / 0.363) * (2000 / 0.282)); /* the size of a score's cell there, in metres */
}

static void
any_score_is_a_place(void **state)
{
	static const double scores[] = { 0, -1, 0.5, 0x1p52, 0x1p63, -0x1p63, 1e308, INFINITY, -INFINITY };

	(void)state;
	for (uint32_t i = 0; i < sizeof scores / sizeof *scores; i++)
		assert_true(geo_is_valid(geo_place(scores[i])));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(spans_cover_every_place_of_an_area),
		cmocka_unit_test(a_small_area_needs_few_scores),
		cmocka_unit_test(any_score_is_a_place),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
