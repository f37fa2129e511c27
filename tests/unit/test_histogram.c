/* Unit tests of lib/base: histogram, every percentile against sorted values; durations, by their fixed bounds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/durations.h"
#include "base/histogram.h"
#include "base/prng.h"
#include "tests/support/measure.h"

enum { SAMPLES = 200000 };

static struct histogram histogram;
static uint64_t samples[SAMPLES];

static void
buckets_tile_the_values_without_gap_or_overlap(void **state)
{
	(void)state;
	assert_int_equal(histogram_low(0), 0);
	for (uint32_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
		uint64_t low = histogram_low(i), high = histogram_high(i);

		assert_true(low <= high);
		assert_int_equal(histogram_index(low), i);
		assert_int_equal(histogram_index(high), i);
		assert_true((high - low) * 128 <= low || low < 256);
		if (i > 0)
			assert_int_equal(histogram_high(i - 1) + 1, low);
	}
	assert_int_equal(histogram_high(HISTOGRAM_BUCKETS - 1), HISTOGRAM_VALUE_MAX);
	assert_int_equal(histogram_index(UINT64_MAX), HISTOGRAM_BUCKETS - 1);
}

/* Latencies as they look: most near 20 us, a tail over six orders of magnitude. */
static uint64_t
latency(struct prng *prng)
{
	uint64_t base = 10000 + prng_below(prng, 20000);

	return prng_below(prng, 100) ? base : base << prng_below(prng, 20);
}

static void
percentiles_are_within_a_bucket_of_the_sorted_values(void **state)
{
	const double percents[] = { 0, 0.01, 1, 25, 50, 75, 90, 99, 99.9, 99.99, 99.999, 100 };
	struct prng prng = { 42 };

	(void)state;
	histogram_init(&histogram);
	for (int i = 0; i < SAMPLES; i++) {
		samples[i] = latency(&prng);
		histogram_record(&histogram, samples[i]);
	}
	qsort(samples, SAMPLES, sizeof samples[0], by_value);
	for (size_t i = 0; i < sizeof percents / sizeof percents[0]; i++) {
		/* In parts of 100000, so that the rank is exact integer arithmetic. */
		uint64_t parts = (uint64_t)(percents[i] * 1000 + 0.5);
		uint64_t rank = (parts * SAMPLES + 99999) / 100000;
		uint64_t truth = samples[rank ? rank - 1 : 0];
		uint64_t read = histogram_percentile(&histogram, percents[i]);

		if (read < truth || read - truth > truth / 128)
			fail_msg("p%g: read %lu, true %lu", percents[i], read, truth);
	}
	assert_int_equal(histogram.min, samples[0]);
	assert_int_equal(histogram.max, samples[SAMPLES - 1]);
	assert_int_equal(histogram_percentile(&histogram, 100), samples[SAMPLES - 1]);
}

static void
one_slow_value_of_ten_thousand_is_beyond_p99_99(void **state)
{
	(void)state;
	histogram_init(&histogram);
	histogram_record_many(&histogram, 100, 9999);
	histogram_record(&histogram, 5000000);
	assert_int_equal(histogram_percentile(&histogram, 99.99), 100);
	assert_int_equal(histogram_percentile(&histogram, 99.991), 5000000);
	assert_int_equal(histogram.count, 10000);
}

static void
an_empty_one_reads_as_zero(void **state)
{
	(void)state;
	histogram_init(&histogram);
	assert_int_equal(histogram_percentile(&histogram, 50), 0);
	assert_true(histogram_mean(&histogram) == 0);
}

static void
values_beyond_the_range_are_counted_and_told_by_max(void **state)
{
	(void)state;
	histogram_init(&histogram);
	histogram_record(&histogram, UINT64_MAX);
	histogram_record(&histogram, 1);
	assert_int_equal(histogram.buckets[HISTOGRAM_BUCKETS - 1], 1);
	assert_true(histogram_percentile(&histogram, 100) == UINT64_MAX);
	assert_int_equal(histogram_percentile(&histogram, 50), 1);
}

static void
the_mean_is_of_the_values_not_of_the_buckets(void **state)
{
	(void)state;
	histogram_init(&histogram);
	histogram_record(&histogram, 1000001);
	histogram_record(&histogram, 1000003);
	assert_true(histogram_mean(&histogram) == 1000002);
}

/* --- durations -------------------------------------------------------------------------- */

static void
a_duration_counts_below_the_least_bound_that_it_does_not_exceed(void **state)
{
	struct durations d = { 0 };

	(void)state;
	for (uint32_t i = 0; i < DURATIONS_BOUNDS; i++) {
		uint64_t before = d.buckets[i];

		durations_add(&d, durations_bound_ns(i));
		assert_int_equal(d.buckets[i], before + 1);
		durations_add(&d, durations_bound_ns(i) + 1);
		assert_int_equal(d.buckets[i + 1], 1);
	}
	durations_add(&d, 0);
	assert_int_equal(d.buckets[0], 2);
	durations_add(&d, UINT64_MAX / 2);
	assert_int_equal(d.buckets[DURATIONS_BOUNDS], 2);
	assert_int_equal(durations_count(&d), 2 * DURATIONS_BOUNDS + 2);
}

static void
percentiles_of_durations_are_less_than_twice_the_true_ones(void **state)
{
	static const double percents[] = { 0, 50, 90, 99, 99.9, 100 };
	struct durations one = { 0 }, other = { 0 }, sum = { 0 };
	struct prng prng = { 5 };

	(void)state;
	assert_int_equal(durations_percentile_ns(&sum, 99), 0);
	for (uint32_t i = 0; i < SAMPLES; i++) {
		samples[i] = 2000 + prng_below(&prng, 1u << (12 + i % 16));
		durations_add(i % 3 ? &one : &other, samples[i]);
	}
	durations_merge(&sum, &one);
	durations_merge(&sum, &other);
	qsort(samples, SAMPLES, sizeof *samples, by_value);
	for (size_t i = 0; i < sizeof percents / sizeof *percents; i++) {
		uint64_t exact = samples[(uint32_t)(percents[i] / 100 * (SAMPLES - 1))];

		assert_in_range(durations_percentile_ns(&sum, percents[i]), exact, 2 * exact);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(buckets_tile_the_values_without_gap_or_overlap),
		cmocka_unit_test(percentiles_are_within_a_bucket_of_the_sorted_values),
		cmocka_unit_test(one_slow_value_of_ten_thousand_is_beyond_p99_99),
		cmocka_unit_test(an_empty_one_reads_as_zero),
		cmocka_unit_test(values_beyond_the_range_are_counted_and_told_by_max),
		cmocka_unit_test(the_mean_is_of_the_values_not_of_the_buckets),
		cmocka_unit_test(a_duration_counts_below_the_least_bound_that_it_does_not_exceed),
		cmocka_unit_test(percentiles_of_durations_are_less_than_twice_the_true_ones),
	};

	return cmocka_run_group_tests_name("histogram", tests, NULL, NULL);
}
