/*
 * The rate of the time stamp counter (TSC), measured for EAL.
 *
 * Where the CPU does not report the rate, which includes every AMD CPU, EAL's get_tsc_freq() sleeps for 100 ms between
 * two readings of the kernel's clock. That was most of a node's start. The linker puts this function in its place
 * (--wrap in scripts/build.mk). It reads the clock between two TSC values and keeps the closest of several such pairs,
 * so each reading is exact to about 0.1 us, and 2 ms between them give the rate to 0.01 %. tsc.h needs 1 %.
 * DPDK 24.11 calls it on every CPU, with the reported rate as an argument, which this one does not need.
 */
#include <errno.h>
#include <time.h>

#include <rte_cycles.h>

#include "base/now.h"
#include "io/tsc.h"

enum {
	INTERVAL_NS = 2000000,
	TRIES = 32,
};

struct reading {
	uint64_t tsc, ns;
};

uint64_t __wrap_get_tsc_freq(void); /* NOLINT(bugprone-reserved-identifier): the linker chooses the name */

static struct reading
read_both(void)
{
	struct reading best = { 0 };
	uint64_t best_cycles = UINT64_MAX;

	for (uint32_t i = 0; i < TRIES; i++) {
		uint64_t before = rte_rdtsc_precise(), cycles;
		struct timespec time;

		clock_gettime(CLOCK_MONOTONIC_RAW, &time);
		cycles = rte_rdtsc_precise() - before;
		if (cycles < best_cycles) {
			best_cycles = cycles;
			best.tsc = before + cycles / 2;
			best.ns = (uint64_t)time.tv_sec * NS_PER_SEC + (uint64_t)time.tv_nsec;
		}
	}
	return best;
}

/* Returns 0 if a clock stood still or stepped back; EAL then makes an estimate of its own. */
__attribute__((used)) uint64_t
__wrap_get_tsc_freq(void)
{
	struct timespec left = { 0, INTERVAL_NS };
	struct reading first = read_both(), last;

	while (nanosleep(&left, &left) != 0 && errno == EINTR)
		continue;
	last = read_both();
	if (last.tsc <= first.tsc || last.ns <= first.ns)
		return 0;
	double hz = (double)(last.tsc - first.tsc) * NS_PER_SEC / (double)(last.ns - first.ns);

	return tsc_round_hz((uint64_t)hz);
}
