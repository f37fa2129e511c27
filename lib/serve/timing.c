#include "serve/timing.h"

#include "serve/state.h"

enum { TIME_SHIFT = 2 * TIMING_FIELD_BITS };

_Static_assert((int)OP_NUMBERS == (int)COUNTERS_OPERATIONS, "struct counters has durations for each operation");

/* Returns which of `count` requests is timed, and draws how many pass before the next one. */
static uint32_t
draw_sample(struct timing *timing, uint64_t now_ns, uint32_t count)
{
	uint64_t gap;

	timing->seen = timing->seen - timing->left + count;
	if (now_ns >= timing->until_ns) {
		timing->seen_before = timing->seen / (1 + (now_ns - timing->until_ns) / NS_PER_SEC);
		timing->until_ns = now_ns + NS_PER_SEC;
		timing->seen = 0;
	}
	gap = (timing->seen > timing->seen_before ? timing->seen : timing->seen_before) / TIMING_PER_SEC;
	timing->left = (uint32_t)prng_below(&timing->prng, 2 * (gap < TIMING_GAP ? gap : TIMING_GAP) + 1);
	timing->seen += timing->left;
	return (uint32_t)prng_below(&timing->prng, count);
}

static uint64_t
stamp_of(uint64_t now_ns, const struct request *requests, uint32_t index)
{
	uint64_t op = requests[index].op;

	return op == OP_NONE || op == OP_ANSWERED ? 0 : now_ns << TIME_SHIFT | op << TIMING_FIELD_BITS | index;
}

uint64_t
timing_stamp_pass(struct timing *timing, uint64_t now_ns, const struct request *requests, uint32_t count)
{
	return stamp_of(now_ns, requests, draw_sample(timing, now_ns, count));
}

void
timing_stamp_burst(struct timing *timing, struct burst *burst)
{
	uint32_t place = draw_sample(timing, burst->now.mono_ns, burst->request_count);
	struct frame *frame = burst->frames;

	while (place >= frame->first + frame->count)
		frame++;
	if (!frame->datagram->mail) /* a mail was sampled where its datagram arrived */
		frame->stamp = stamp_of(burst->now.mono_ns, burst->requests + frame->first, place - frame->first);
}

uint64_t
timing_begin_run(struct serve *serve)
{
	serve->timed_ns = 0;
	return meter_clock(&serve->facts.facts.meter);
}

void
timing_end_run(struct serve *serve, const struct burst *burst, uint64_t began_ns)
{
	struct insight_meter *meter = &serve->facts.facts.meter;

	meter->share_ns = meter_since(meter, began_ns + serve->timed_ns) / burst->request_count;
}

void
timing_count(const struct burst *burst, uint64_t now_ns, struct counters *counters)
{
	for (uint32_t i = 0; i < burst->timed_count; i++) {
		uint64_t stamp = burst->timed[i];
		/* Signed, because another worker's clock may be slightly ahead. */
		int64_t ns = (int64_t)((now_ns - (stamp >> TIME_SHIFT)) << TIME_SHIFT) >> TIME_SHIFT;

		durations_add(&counters->commands[stamp >> TIMING_FIELD_BITS & TIMING_FIELD_MASK],
		    ns > 0 ? (uint64_t)ns : 0);
	}
}
