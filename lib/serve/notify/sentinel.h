/*
 * sentinel.h - tells this worker's Sentinel clients what a new table changes.
 *
 * Purpose: several clients move to a new master only on an event. Each worker derives the events from its own
 *   table, so they pass through no ring, and nobody can publish one (proto/resp/sentinel/events.h).
 * A handover: the former leader still runs, and forwards. So nothing is urgent, and the order can suit the clients.
 *   1. The new leader ends its connections (send_away.h). StackExchange.Redis learns of its role only so.
 *   2. The former leader ends its own, when the takeover is over and that client has another master to write to.
 *   3. The events follow. On +switch-master, go-redis closes its connections to the former master even if they wait for
 *      a reply, and sends those commands again. They would run twice.
 *   After a failure, or as soon as there is another event, all of this happens at once.
 * Cost: the port's connections set serve->notifies only for their own turns, so they do not slow the others down.
 * Threads: the worker's lcore. Memory: the last views, in struct serve.
 */
#ifndef SERVE_NOTIFY_SENTINEL_H
#define SERVE_NOTIFY_SENTINEL_H

#include "proto/resp/sentinel/view.h"
#include "serve/serve.h"

enum {
	SENTINEL_SEND_AWAY_MS = 200, SENTINEL_ANNOUNCE_MS = 300, /* from a handover's table to its steps 2 and 3 */
	SENTINEL_POLL_MS = 10,                                   /* the longest sleep of a worker meanwhile */
};

struct sentinel {
	uint64_t serial;               /* of the table that the views are from; 0: there was none yet */
	uint64_t leader;               /* the id of its leader */
	enum node_condition condition; /* in the last round */
	struct sentinel_view views[2]; /* for clients without TLS, and with */
	uint64_t announce_ns;          /* when the events from `former` to `views` are due; 0: none are held */
	struct sentinel_view former[2];
	uint32_t others[2][RING_MEMBERS_MAX]; /* by node index, for sentinel_find_events_of() */
	/* for send_away.h */
	bool leads;                    /* under that table */
	uint64_t send_away_ns;         /* when the connections end because the role has changed; 0: it has not */
	_Atomic bool is_stopping;      /* set by the main thread */
	bool was_stopping, was_detached; /* in the last round */
};

static inline bool
sentinel_waits(const struct sentinel *sentinel)
{
	return (sentinel->announce_ns | sentinel->send_away_ns) != 0;
}

/* Once a burst, before its turns. */
void sentinel_round(struct serve *serve, const struct now *now) ON_WORKER;

#endif
