#include "node/departure.h"

#define STALL_MARGIN_NS (10 * NS_PER_SEC)
#define DEAD_DELAY_MAX_NS (50 * NS_PER_SEC)
#define STEP_MAX_NS NS_PER_SEC /* a longer gap between two steps means that the process was stopped */

void
departure_begin(struct departure *departure, const struct cluster_config *config, uint64_t now_ns)
{
	/* The epoch that starts a resync may have to wait until a dead voter has been dead for dead_delay. */
	uint64_t delay_ns = config->dead_delay_ns < DEAD_DELAY_MAX_NS ? config->dead_delay_ns : DEAD_DELAY_MAX_NS;

	*departure = (struct departure){ .handover_ns = config->leave_ns + NS_PER_SEC,
		.stall_ns = delay_ns + STALL_MARGIN_NS, .stepped_ns = now_ns };
}

static void
advance_timers(struct departure *departure, uint64_t pages, uint64_t now_ns)
{
	uint64_t elapsed_ns = now_ns - departure->stepped_ns;

	if (elapsed_ns > STEP_MAX_NS)
		elapsed_ns = STEP_MAX_NS;
	departure->stepped_ns = now_ns;
	departure->stalled_ns = pages == departure->pages ? departure->stalled_ns + elapsed_ns : 0;
	departure->waited_ns = departure->phase == DEPARTURE_HANDOVER ? departure->waited_ns + elapsed_ns : 0;
	departure->pages = pages;
}

static enum departure_phase
next_phase(struct departure *departure, const struct departure_facts *facts)
{
	bool resync_alive = facts->stake.resyncing > 0 && departure->stalled_ns < departure->stall_ns;
	bool timed_out = departure->waited_ns >= departure->handover_ns;

	if (facts->released)
		return DEPARTURE_DONE;
	departure->handover_failed |= timed_out && resync_alive;
	if (resync_alive && (facts->stake.exposed > 0 || departure->handover_failed))
		return DEPARTURE_RESYNC;
	return timed_out ? DEPARTURE_EXPIRED : DEPARTURE_HANDOVER;
}

enum departure_phase
departure_step(struct departure *departure, const struct departure_facts *facts, uint64_t now_ns)
{
	if (departure->phase >= DEPARTURE_DONE)
		return departure->phase;
	advance_timers(departure, facts->pages, now_ns);
	departure->phase = next_phase(departure, facts);
	return departure->phase;
}
