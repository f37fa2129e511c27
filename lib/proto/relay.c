#include "proto/relay.h"

#include <stdlib.h>

struct relays *
relays_create(uint32_t worker_count, uint32_t connections_max)
{
	struct relays *relays = calloc(1, sizeof *relays);

	if (!relays)
		return NULL;
	relays->worker_count = worker_count;
	relays->broker = broker_create(worker_count);
	relays->insight = insight_create(worker_count);
	relays->remote_events = calloc(1, sizeof *relays->remote_events);
	for (uint32_t i = 0; i < worker_count; i++) {
		relays->ids[i] = calloc(connections_max + 1, sizeof(uint64_t));
		relays->receivers[i] = calloc(connections_max + 1, sizeof(uint64_t));
		relays->events[i] = calloc(1, sizeof(struct event_ring));
		if (!relays->broker || !relays->insight || !relays->remote_events || !relays->ids[i] ||
		    !relays->receivers[i] || !relays->events[i]) {
			relays_destroy(relays);
			return NULL;
		}
	}
	return relays;
}

void
relays_destroy(struct relays *relays)
{
	if (!relays)
		return;
	for (uint32_t i = 0; i < relays->worker_count; i++) {
		free(relays->ids[i]);
		free(relays->receivers[i]);
		free(relays->events[i]);
	}
	insight_destroy(relays->insight);
	broker_destroy(relays->broker);
	free(relays->remote_events);
	free(relays);
}
