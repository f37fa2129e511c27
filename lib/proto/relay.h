/*
 * relay.h - what workers tell each other, and other nodes, about keys that clients cache.
 *
 * Purpose: two cases in which a change is noticed here and a client is told elsewhere.
 *   - A client may have another connection told about its keys (CLIENT TRACKING, REDIRECT), and that one may be another worker's.
 *   - A client may cache a key that another node leads (forward/watch.h).
 * How: every worker says which connections it has; a client's id tells its worker and its index there (proto/stream_facts.h). What is to be told goes into
 *   the sender's news (base/event_ring.h), which all other workers read, and the control core. `about` is the client's id, or RELAY_NODES; `by` the kind of the notice.
 * Threads: each worker writes its own part, and the core the last one; all read. Memory: taken by relays_create.
 */
#ifndef PROTO_RELAY_H
#define PROTO_RELAY_H

#include "base/limits.h"
#include "base/event_ring.h"
#include "base/roles.h"
#include "ring/table.h"

#define RELAY_NODES 0ull

/* `by` of an entry about RELAY_NODES whose name is empty: why all keys may have changed. */
enum relay_cause { RELAY_UNKNOWN, RELAY_FLUSH };

struct relays {
	uint32_t worker_count;
	uint64_t *ids[WORKER_MAX];     /* atomic, by index of connection; 0: none is open there */
	uint64_t *receivers[WORKER_MAX]; /* atomic, likewise: the id, once another worker has sent it a notice */
	struct event_ring *events[WORKER_MAX];
	uint32_t tracking[WORKER_MAX]; /* atomic: connections whose clients cache */
	uint64_t ready[WORKER_MAX];    /* atomic: the last value of `abroad` under which the worker misses no change */
	uint32_t foreign;              /* atomic: clients read keys of other nodes that they would cache */
	/* by the core, atomic */
	uint64_t remote_watch;               /* other nodes want to know which of the keys change that they have read here: a new number each time that begins; 0: none does */
	uint64_t sources_version;        /* grows when `heard` is another list */
	uint64_t lost_changes;         /* grows when a node has left it, so that changes may have been missed */
	uint32_t source_count;
	uint64_t sources[RING_MEMBERS_MAX]; /* ids of nodes that tell this one which keys change */
	struct event_ring *remote_events;             /* these keys; an empty name: all */
};

/* For so many connections of each worker. NULL: no memory. */
struct relays *relays_create(uint32_t worker_count, uint32_t connections_max) ON_MAIN;
void relays_destroy(struct relays *relays) ON_MAIN;

#endif
