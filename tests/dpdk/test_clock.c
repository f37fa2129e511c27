/* io_now() on the real TSC, against a kernel whose clocks are slowed down and which was suspended. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "io/io.h"
#include "io/tsc.h"
#include "tests/dpdk/eal.h"

static _Atomic uint64_t suspended_ns;

/* The monotonic clocks lose 0.5 % against the TSC. Only CLOCK_BOOTTIME counts the suspend. */
static uint64_t
kernel_ns(clockid_t clock)
{
	bool slowed = clock == CLOCK_MONOTONIC || clock == CLOCK_BOOTTIME;
	struct timespec t;
	uint64_t ns;

	syscall(SYS_clock_gettime, slowed ? CLOCK_MONOTONIC : clock, &t);
	ns = (uint64_t)t.tv_sec * NS_PER_SEC + (uint64_t)t.tv_nsec;
	return ns - (slowed ? ns / 200 : 0) + (clock == CLOCK_BOOTTIME ? suspended_ns : 0);
}

/* The C library's names of the parameters are reserved. */
int
clock_gettime(clockid_t clock, struct timespec *t) /* NOLINT(readability-inconsistent-declaration-parameter-name) */
{
	uint64_t ns = kernel_ns(clock);

	*t = (struct timespec){ (time_t)(ns / NS_PER_SEC), (long)(ns % NS_PER_SEC) };
	return 0;
}

static void
follow_the_kernel(uint64_t duration_ns)
{
	uint64_t before_ns = kernel_ns(CLOCK_BOOTTIME), end_ns = before_ns + duration_ns, last_ns = 0;
	struct now now;

	while (before_ns < end_ns) {
		uint64_t after_ns;

		io_now(&now);
		after_ns = kernel_ns(CLOCK_BOOTTIME);
		assert_in_range(now.mono_ns, before_ns - TSC_SKEW_NS_MAX, after_ns + TSC_SKEW_NS_MAX);
		assert_true(now.mono_ns >= last_ns);
		last_ns = now.mono_ns;
		before_ns = after_ns;
	}
}

static void
a_fast_tsc_does_not_make_the_clock_drift(void **state)
{
	(void)state;
	follow_the_kernel(100 * NS_PER_MS);
}

static void
a_suspend_is_counted(void **state)
{
	(void)state;
	suspended_ns = 3600 * NS_PER_SEC;
	usleep(2 * TSC_REFRESH_US);
	follow_the_kernel(NS_PER_MS);
}

/* Otherwise a worker could report a longer lifetime than another one has just given to a key. */
static void
the_wall_clock_does_not_lag_until_the_next_refresh(void **state)
{
	(void)state;
	for (uint64_t seen_ms = io_wall_ms(), end_ms = seen_ms + 100; seen_ms < end_ms; seen_ms = io_wall_ms()) {
		const uint64_t later_ns = kernel_ns(CLOCK_BOOTTIME) + TSC_SKEW_NS_MAX;
		struct now now;

		while (kernel_ns(CLOCK_BOOTTIME) < later_ns)
			continue;
		io_now(&now);
		assert_in_range(now.wall_ms, seen_ms, io_wall_ms() + 1);
	}
}

/* Readings are retried until the thread was not interrupted. */
static uint64_t
read_pair(uint64_t *tsc)
{
	for (uint32_t i = 0; i < 100000; i++) {
		uint64_t before = io_cycles(), ns = kernel_ns(CLOCK_MONOTONIC_RAW);

		*tsc = io_cycles();
		if (*tsc - before < io_cycles_hz() / 20000)
			return ns;
	}
	fail_msg("the thread is always interrupted");
	return 0;
}

static void
the_rate_of_the_tsc_is_right_to_one_percent(void **state)
{
	uint64_t first, last, first_ns = read_pair(&first), elapsed_ns;

	(void)state;
	usleep(50000);
	elapsed_ns = read_pair(&last) - first_ns;
	assert_in_range((last - first) * 100 / (io_cycles_hz() / 1000 * elapsed_ns / NS_PER_MS / 10), 990, 1010);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_fast_tsc_does_not_make_the_clock_drift),
		cmocka_unit_test(a_suspend_is_counted),
		cmocka_unit_test(the_wall_clock_does_not_lag_until_the_next_refresh),
		cmocka_unit_test(the_rate_of_the_tsc_is_right_to_one_percent),
	};

	eal_start();
	return cmocka_run_group_tests_name("clock", tests, NULL, NULL);
}
