/* A thread's clock, driven by a simulated kernel clock and a TSC that runs at the wrong rate, stalls and steps. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/prng.h"
#include "io/tsc.h"

#define HZ 2600000000ull

static uint64_t kernel_ns;

struct thread {
	struct tsc_clock clock;
	int64_t error_ppm; /* deviation of the TSC's real rate from HZ */
	uint64_t offset;   /* TSC offset of the thread's CPU */
	uint64_t last_ns, refreshes;
};

static uint64_t
tsc_of(const struct thread *thread)
{
	return (uint64_t)((double)kernel_ns * (HZ / 1e9) * (1 + (double)thread->error_ppm / 1e6)) + thread->offset;
}

/* As io_now(). The thread is interrupted for the given times before and after it reads the kernel's clock. */
static uint64_t
read_clock(struct thread *thread, uint64_t stall_before_ns, uint64_t stall_after_ns)
{
	uint64_t tsc = tsc_of(thread), start_ns = kernel_ns, ns;

	if (tsc_clock_is_due(&thread->clock, tsc)) {
		kernel_ns += stall_before_ns + stall_after_ns;
		tsc_clock_refresh(&thread->clock, HZ, tsc, start_ns + stall_before_ns, tsc_of(thread));
		thread->refreshes++;
	}
	ns = tsc_clock_read(&thread->clock, tsc);
	assert_true(ns >= thread->last_ns);
	assert_in_range(ns, start_ns - 2100, kernel_ns + TSC_PAIR_US * NS_PER_US + 2200);
	return thread->last_ns = ns;
}

static int
start(void **state)
{
	(void)state;
	kernel_ns = 1000 * NS_PER_SEC;
	return 0;
}

static uint64_t
draw_stall_ns(struct prng *prng)
{
	static const uint64_t longest_ns[] = { 50, 50, 12000, 300000, NS_PER_SEC };

	return prng_below(prng, longest_ns[prng_below(prng, 5)]);
}

static void
threads_stay_together_with_wrong_rates_and_stalls(void **state)
{
	struct thread fast = { .error_ppm = 10000 }, slow = { .error_ppm = -10000, .offset = 12345678 };
	struct prng prng = { 1 };

	(void)state;
	for (int i = 0; i < 300000; i++) {
		uint64_t fast_ns, slow_ns;

		kernel_ns += prng_below(&prng, 30000);
		read_clock(i % 2 ? &fast : &slow, draw_stall_ns(&prng), draw_stall_ns(&prng));
		fast_ns = read_clock(&fast, 0, 0);
		slow_ns = read_clock(&slow, 0, 0);
		assert_in_range(fast_ns, slow_ns - TSC_SKEW_NS_MAX, slow_ns + TSC_SKEW_NS_MAX);
	}
}

static void
the_kernel_is_asked_once_in_a_refresh_interval(void **state)
{
	struct thread thread = { 0 };

	(void)state;
	for (int us = 0; us < 100 * TSC_REFRESH_US; us++, kernel_ns += NS_PER_US)
		read_clock(&thread, 20, 20);
	assert_in_range(thread.refreshes, 99, 101);
}

static void
a_tsc_that_steps_does_not_move_the_clock(void **state)
{
	static const int64_t steps[] = { -(int64_t)HZ, 3600 * HZ, -4000 * (int64_t)HZ, -(int64_t)HZ / 1000 };
	struct thread thread = { 0 };

	(void)state;
	for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
		read_clock(&thread, 0, 0);
		kernel_ns += 50 * NS_PER_US;
		thread.offset += (uint64_t)steps[i];
		assert_int_equal(read_clock(&thread, 0, 0), kernel_ns);
	}
	/* A suspend of an hour, after which the TSC begins at zero. */
	kernel_ns += 3600 * NS_PER_SEC;
	thread.offset -= tsc_of(&thread);
	assert_int_equal(read_clock(&thread, 0, 0), kernel_ns);
}

static void
a_small_step_back_stops_the_clock_until_it_is_made_up(void **state)
{
	struct tsc_clock clock = { 0 };

	(void)state;
	tsc_clock_refresh(&clock, NS_PER_SEC, 1000, 5000, 1020);
	assert_int_equal(tsc_clock_read(&clock, 1900), 5900);
	assert_false(tsc_clock_is_due(&clock, 1400));
	assert_int_equal(tsc_clock_read(&clock, 1400), 5900);
	assert_int_equal(tsc_clock_read(&clock, 2000), 6000);
}

static void
durations_in_cycles_are_never_negative(void **state)
{
	struct tsc_cycles cycles = { 0 };

	(void)state;
	assert_int_equal(tsc_cycles_read(&cycles, 1000), 1000);
	assert_int_equal(tsc_cycles_read(&cycles, 10), 1000);
	assert_int_equal(tsc_cycles_read(&cycles, 60), 1050);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(threads_stay_together_with_wrong_rates_and_stalls, start),
		cmocka_unit_test_setup(the_kernel_is_asked_once_in_a_refresh_interval, start),
		cmocka_unit_test_setup(a_tsc_that_steps_does_not_move_the_clock, start),
		cmocka_unit_test(a_small_step_back_stops_the_clock_until_it_is_made_up),
		cmocka_unit_test(durations_in_cycles_are_never_negative),
	};

	return cmocka_run_group_tests_name("tsc", tests, NULL, NULL);
}
