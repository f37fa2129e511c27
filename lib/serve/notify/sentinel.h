/*
 * sentinel.h - sends the events of a new table to this worker's connections at the Sentinel port.
 *
 * Purpose: several clients move to a new master only on such an event. Each worker derives the events from its own
 *   table, so they pass through no ring, and nobody can publish one (proto/resp/sentinel/events.h).
 * Cost: the port's connections set serve->notifies only for their own turns, so they do not slow the others down.
 * Threads: the worker's lcore. Memory: the last views, in struct serve.
 */
#ifndef SERVE_NOTIFY_SENTINEL_H
#define SERVE_NOTIFY_SENTINEL_H

#include "proto/resp/sentinel/view.h"
#include "serve/serve.h"

struct sentinel {
	uint64_t serial;               /* of the table that the views are from; 0: there was none yet */
	enum node_condition condition; /* in the last round */
	struct sentinel_view views[2]; /* for clients without TLS, and with */
	/* for send_away.h */
	_Atomic bool is_stopping;      /* set by the main thread */
	bool was_stopping, was_detached; /* in the last round */
};

/* Once a burst, before its turns. */
void sentinel_round(struct serve *serve, const struct now *now) ON_WORKER;

#endif
