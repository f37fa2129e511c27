#include "insight/insight.h"

#include <stdlib.h>

_Static_assert((int)RECORD_SIZE <= (int)STORED_KEY_LEN_MAX, "a record is the name of an event");

struct insight *
insight_create(uint32_t worker_count)
{
	struct insight *insight = calloc(1, sizeof *insight);

	if (!insight)
		return NULL;
	insight->worker_count = worker_count;
	/* The defaults of the daemon's configuration. */
	insight->settings[LIVE_SLOW_US] = 10000;
	insight->settings[LIVE_SLOW_COUNT] = 128;
	insight->settings[LIVE_SPIKE_MS] = 100;
	insight->settings[LIVE_LOG_LEVEL] = 2;
	insight->hot = calloc(worker_count, sizeof *insight->hot);
	insight->stats = calloc(worker_count, sizeof *insight->stats);
	insight->monitored = calloc(worker_count, sizeof *insight->monitored);
	insight->slow_log = calloc(1, sizeof *insight->slow_log);
	if (insight->hot && insight->stats && insight->monitored && insight->slow_log)
		return insight;
	insight_destroy(insight);
	return NULL;
}

void
insight_destroy(struct insight *insight)
{
	if (!insight)
		return;
	free(insight->slow_log);
	free(insight->monitored);
	free(insight->stats);
	free(insight->hot);
	free(insight);
}

void
insight_set(struct insight *insight, enum live_setting setting, int64_t value)
{
	insight->settings[setting] = value;
	if (setting == LIVE_SLOW_COUNT)
		slow_log_trim(insight->slow_log, (uint64_t)value);
}

/* UINT64_MAX for a negative or huge number. */
static uint64_t
threshold_ns(int64_t number, uint64_t unit_ns)
{
	return (uint64_t)number < UINT64_MAX / NS_PER_MS ? (uint64_t)number * unit_ns : UINT64_MAX;
}

static uint64_t
spike_threshold_ns(const struct insight *insight)
{
	const int64_t ms = insight_setting(insight, LIVE_SPIKE_MS);

	return ms == 0 ? UINT64_MAX : threshold_ns(ms, NS_PER_MS);
}

static bool
has_monitors(const struct insight *insight)
{
	return atomic_load_explicit(&insight->monitors, memory_order_relaxed) > 0;
}

void
meter_renew(struct insight_meter *meter, uint64_t now_ns)
{
	const struct insight *insight = meter->node;

	meter->pause = (uint8_t)insight_pause(insight, now_ns);
	meter->notable_ns = has_monitors(insight) ? 0 :
	    now_earlier(threshold_ns(insight_setting(insight, LIVE_SLOW_US), NS_PER_US), spike_threshold_ns(insight));
}

/* --- pauses ----------------------------------------------------------------------------------- */

enum pause_mode
insight_pause(const struct insight *insight, uint64_t now_ns)
{
	enum pause_mode mode = PAUSE_ALL;

	while (mode > PAUSE_NONE &&
	    now_ns >= atomic_load_explicit(&insight->paused_until_ns[mode], memory_order_relaxed))
		mode--;
	return mode;
}

void
insight_pause_until(struct insight *insight, enum pause_mode mode, uint64_t until_ns)
{
	uint64_t known = insight->paused_until_ns[mode];

	while (known < until_ns && !atomic_compare_exchange_weak(&insight->paused_until_ns[mode], &known, until_ns))
		;
}

void
insight_unpause(struct insight *insight)
{
	insight->paused_until_ns[PAUSE_ALL] = 0;
	insight->paused_until_ns[PAUSE_WRITES] = 0;
}

/* --- commands --------------------------------------------------------------------------------- */

void
insight_note_spike(struct insight *insight, const struct now *now, enum spike_event event, uint64_t ns)
{
	if (ns >= spike_threshold_ns(insight))
		spikes_add(&insight->spikes, event,
		    (struct spike){ now_date_of(now, now->wall_ms) / MS_PER_SEC, ns / NS_PER_MS });
}

void
insight_note_slow(struct insight *insight, struct command_record *record)
{
	const int64_t slow_us = insight_setting(insight, LIVE_SLOW_US);

	if (slow_us >= 0 && record->duration_us >= (uint64_t)slow_us)
		slow_log_add(insight->slow_log, record, (uint64_t)insight_setting(insight, LIVE_SLOW_COUNT));
}

void
insight_show(struct insight *insight, uint32_t worker, const struct command_record *record)
{
	uint8_t bytes[RECORD_SIZE];

	if (has_monitors(insight))
		event_ring_put(&insight->monitored[worker], 0, 0, record_encode(record, bytes));
}
