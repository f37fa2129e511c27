/* Which requests are sampled for timing, and how their timestamps become durations. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "serve/timing.h"

static struct burst burst;
static struct counters counters;
static struct timing timing;

static int
reset(void **state)
{
	(void)state;
	counters = (struct counters){ 0 };
	timing = (struct timing){ 0 };
	return 0;
}

/* A pass of `count` requests arrives, and is answered after `ns`. */
static void
pass(uint64_t now_ns, uint8_t op, uint32_t count, int64_t ns)
{
	struct request requests[FRAME_OPS_MAX];

	if (!timing_is_due(&timing, now_ns, count))
		return;
	for (uint32_t i = 0; i < count; i++)
		requests[i].op = op;
	burst.timed_count = 0;
	timing_end(&burst, timing_stamp_pass(&timing, now_ns, requests, count));
	timing_count(&burst, now_ns + (uint64_t)ns, &counters);
}

static void
single_writes_among_pipelines_of_reads_get_their_share(void **state)
{
	(void)state;
	for (uint64_t ms = 0; ms < 400000; ms++) {
		pass(ms * NS_PER_MS, OP_SET, 1, 1000);
		pass(ms * NS_PER_MS, OP_GET, 19, 1000);
	}
	/* Beside its share, the first request of each of the 400 seconds is timed, and here that is always a SET. */
	assert_in_range(durations_count(&counters.commands[OP_SET]) - 400, 400000 / TIMING_GAP * 8 / 10,
	    400000 / TIMING_GAP * 12 / 10);
	assert_in_range(durations_count(&counters.commands[OP_GET]), 19 * 400000 / TIMING_GAP * 9 / 10,
	    19 * 400000 / TIMING_GAP * 11 / 10);
}

static void
few_of_a_flood_are_timed_and_all_of_a_trickle_after_it(void **state)
{
	(void)state;
	for (uint64_t us = 0; us < 1000000; us++)
		pass(us * NS_PER_US, OP_GET, 1, 1000);
	assert_in_range(durations_count(&counters.commands[OP_GET]), 1000000 / TIMING_GAP, 5000);
	for (uint64_t tenth = 10; tenth < 100; tenth++)
		pass(tenth * NS_PER_SEC / 10, tenth < 30 ? OP_GET : OP_SET, 1, 1000);
	assert_int_equal(durations_count(&counters.commands[OP_SET]), 70);
}

static void
times_are_right_when_the_stamp_wraps_or_clocks_differ(void **state)
{
	(void)state;
	pass((1ull << 52) - 100, OP_GET, 1, 5000);
	pass(1ull << 60, OP_GET, 1, -30);
	assert_int_equal(durations_count(&counters.commands[OP_GET]), 2);
	assert_int_equal(counters.commands[OP_GET].sum_ns, 5000);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(single_writes_among_pipelines_of_reads_get_their_share, reset),
		cmocka_unit_test_setup(few_of_a_flood_are_timed_and_all_of_a_trickle_after_it, reset),
		cmocka_unit_test_setup(times_are_right_when_the_stamp_wraps_or_clocks_differ, reset),
	};

	return cmocka_run_group_tests_name("timing", tests, NULL, NULL);
}
