#include "client/pause.h"

#include <stdlib.h>
#include <time.h>

#include "client/handle.h"

/* The coarse clocks take a few nanoseconds to read. */
static int64_t
coarse_ms(clockid_t clock)
{
	struct timespec now;

	clock_gettime(clock, &now);
	return (int64_t)now.tv_sec * (int64_t)MS_PER_SEC + now.tv_nsec / (long)NS_PER_MS;
}

void
pause_init(struct pause *pause)
{
	*pause = (struct pause){ coarse_ms(CLOCK_MONOTONIC_COARSE), coarse_ms(CLOCK_REALTIME_COARSE) };
}

static void
retire(struct lane *lane)
{
	if (!lane->retired)
		lane->node->lanes[lane->worker] = NULL;
	lane->retired = true;
}

void
pause_check(struct slipring *handle)
{
	const struct pause before = handle->pause;
	int64_t passed_ms;
	bool is_renewed = true;

	pause_init(&handle->pause);
	passed_ms = handle->pause.mono_ms - before.mono_ms;
	if (passed_ms >= 0 && passed_ms < PAUSE_IDLE_MS &&
	    llabs(handle->pause.wall_ms - before.wall_ms - passed_ms) < PAUSE_STEP_MS)
		return;
	for (uint32_t i = 0; i < handle->lane_count; i++) {
		retire(handle->lanes[i]);
		is_renewed &= lane_renew(handle->lanes[i]);
	}
	if (handle->refresh.lane)
		is_renewed &= lane_renew(handle->refresh.lane);
	if (!is_renewed) /* the next check tries again */
		handle->pause = before;
	handle->crowded = handle->chores = true;
	handle->refused = false; /* the node may have run meanwhile, and be restarting now */
}
