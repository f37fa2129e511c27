#include "insight/spikes.h"

#include <string.h>

const char *
spike_event_name(enum spike_event event)
{
	static const char *const names[SPIKE_EVENTS] = { "command", "fast-command", "command-wait" };

	return names[event];
}

void
spikes_add(struct spikes *spikes, enum spike_event event, struct spike spike)
{
	struct spike_history *history = &spikes->histories[event];

	spin_lock(&spikes->lock);
	history->worst_ms = spike.ms > history->worst_ms ? spike.ms : history->worst_ms;
	if (history->count > 0 && history->spikes[history->count - 1].date_s == spike.date_s) {
		struct spike *last = &history->spikes[history->count - 1];

		last->ms = spike.ms > last->ms ? spike.ms : last->ms;
	} else {
		if (history->count == SPIKES_KEPT)
			memmove(history->spikes, history->spikes + 1, --history->count * sizeof spike);
		history->spikes[history->count++] = spike;
	}
	spin_unlock(&spikes->lock);
}

void
spikes_copy(struct spikes *spikes, enum spike_event event, struct spike_history *history)
{
	spin_lock(&spikes->lock);
	*history = spikes->histories[event];
	spin_unlock(&spikes->lock);
}

bool
spikes_reset(struct spikes *spikes, enum spike_event event)
{
	struct spike_history *history = &spikes->histories[event];
	bool had_any;

	spin_lock(&spikes->lock);
	had_any = history->count > 0;
	history->count = 0;
	history->worst_ms = 0;
	spin_unlock(&spikes->lock);
	return had_any;
}
