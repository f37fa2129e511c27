/*
 * The clock: the TSC between two readings of the kernel's clocks. tsc.h has the arithmetic and its bounds.
 *
 * mono_ns follows CLOCK_BOOTTIME, which nobody can set and which counts while the machine is suspended, so a lease
 * expires during a suspend. wall_ms is the same clock plus an origin that all threads share. NTP's slewing reaches it
 * and the wall clock alike, so they part only when the wall clock is set.
 */
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include <rte_cycles.h>

#include "base/version.h"
#include "io/io.h"
#include "io/tsc.h"

enum { DAY_MS = 24 * 3600 * 1000 };

struct base {
	struct tsc_clock clock;
	struct tsc_cycles cycles;
	uint64_t origin_ns;
	int64_t stepped_ms;
};

static _Thread_local struct base base;
static _Atomic uint64_t origin_ns;  /* 0: not known yet */
static _Atomic int64_t stepped_ms;

uint64_t
io_cycles(void)
{
	return tsc_cycles_read(&base.cycles, rte_rdtsc());
}

uint64_t
io_cycles_hz(void)
{
	return rte_get_tsc_hz();
}

uint64_t
io_cycles_ns(uint64_t cycles)
{
	return (uint64_t)((double)cycles * base.clock.ns_per_cycle);
}

static uint64_t
read_ns(clockid_t clock)
{
	struct timespec t;

	clock_gettime(clock, &t);
	return (uint64_t)t.tv_sec * NS_PER_SEC + (uint64_t)t.tv_nsec;
}

void
io_clock_start(uint64_t least_ms)
{
	uint64_t boot = read_ns(CLOCK_BOOTTIME), wall = read_ns(CLOCK_REALTIME), none = 0;
	uint64_t first = VERSION_EPOCH_MS + DAY_MS; /* versions have no earlier time; some machines start in 1970 */

	first = (least_ms > first ? least_ms : first) * NS_PER_MS;
	if (atomic_compare_exchange_strong(&origin_ns, &none, (wall > first ? wall : first) - boot) && wall < first)
		atomic_store(&stepped_ms, -(int64_t)((first - wall) / NS_PER_MS));
}

static uint64_t
origin(void)
{
	if (atomic_load_explicit(&origin_ns, memory_order_relaxed) == 0)
		io_clock_start(0);
	return atomic_load_explicit(&origin_ns, memory_order_relaxed);
}

static uint64_t
steady_ns(void)
{
	return origin() + read_ns(CLOCK_BOOTTIME);
}

uint64_t
io_wall_ms(void)
{
	return steady_ns() / NS_PER_MS;
}

/* Notices that the wall clock was set. All threads have the same difference, or a date would change on its way. */
static int64_t
look_at_wall(uint64_t steady)
{
	int64_t ahead = (int64_t)(read_ns(CLOCK_REALTIME) - steady), half = NS_PER_MS / 2;
	int64_t known = atomic_load_explicit(&stepped_ms, memory_order_relaxed);

	if (llabs(ahead - known * (int64_t)NS_PER_MS) <= (int64_t)NS_PER_MS)
		return known;
	if (steady_ns() - steady > NS_PER_MS / 10) /* no step: this thread was stopped between the two readings */
		return known;
	known = (ahead + (ahead < 0 ? -half : half)) / (int64_t)NS_PER_MS;
	atomic_store_explicit(&stepped_ms, known, memory_order_relaxed);
	return known;
}

static __attribute__((noinline)) void
refresh(uint64_t tsc)
{
	uint64_t boot_ns = read_ns(CLOCK_BOOTTIME);

	tsc_clock_refresh(&base.clock, rte_get_tsc_hz(), tsc, boot_ns, rte_rdtsc());
	base.origin_ns = origin();
	base.stepped_ms = look_at_wall(boot_ns + base.origin_ns);
}

uint64_t
io_mono_ns(void)
{
	return tsc_clock_read(&base.clock, rte_rdtsc());
}

void
io_now(struct now *now)
{
	uint64_t tsc = rte_rdtsc();

	if (__builtin_expect(tsc_clock_is_due(&base.clock, tsc), 0))
		refresh(tsc);
	now->mono_ns = tsc_clock_read(&base.clock, tsc);
	/* Not the last refresh's: a thread could then be a millisecond behind what another one has just written. */
	now->wall_ms = (now->mono_ns + base.origin_ns) / NS_PER_MS;
	now->stepped_ms = base.stepped_ms;
}
