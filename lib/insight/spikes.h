/*
 * spikes.h - the delays that the command LATENCY shows: for each kind of event, the worst one of each second.
 *
 * Threads: any; a spin lock. Memory: by value; all zero is empty.
 */
#ifndef INSIGHT_SPIKES_H
#define INSIGHT_SPIKES_H

#include <stdint.h>

#include "base/spin.h"

enum { SPIKES_KEPT = 160 }; /* as in Redis */

enum spike_event {
	SPIKE_COMMAND,
	SPIKE_FAST_COMMAND,
	SPIKE_WAIT, /* a client has waited for another worker or node, for replicas, the disk or a long step */
	SPIKE_EVENTS,
};

struct spike_history {
	uint32_t count;
	uint64_t worst_ms; /* also of those that are no longer kept */
	struct spike {
		uint64_t date_s, ms;
	} spikes[SPIKES_KEPT]; /* the oldest first */
};

struct spikes {
	struct spin lock;
	struct spike_history histories[SPIKE_EVENTS];
};

const char *spike_event_name(enum spike_event event);
void spikes_add(struct spikes *spikes, enum spike_event event, struct spike spike);
void spikes_copy(struct spikes *spikes, enum spike_event event, struct spike_history *history);
/* Returns whether the event had a history. */
bool spikes_reset(struct spikes *spikes, enum spike_event event);

#endif
