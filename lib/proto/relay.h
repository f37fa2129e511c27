/*
 * relay.h - shared state through which workers send invalidations to each other and to other nodes.
 *
 * Purpose: in two cases, a worker notices a change that concerns a connection elsewhere.
 *   - A client redirects its invalidations (CLIENT TRACKING, REDIRECT) to a connection of another worker.
 *   - A client caches a key that another node leads (forward/watch.h).
 * How: every worker publishes the ids of its connections. A client's id encodes its worker and its index there
 *   (proto/stream_facts.h). A notice goes into the sender's event ring (base/event_ring.h), which all other workers and
 *   the control core read. `about` is the client's id or RELAY_NODES, and `by` is the kind of the notice.
 * Threads: each worker writes its own part, and the core writes the last part. All of them read.
 * Memory: allocated by relays_create.
 */
#ifndef PROTO_RELAY_H
#define PROTO_RELAY_H

#include "base/event_ring.h"
#include "base/limits.h"
#include "base/roles.h"
#include "insight/insight.h"
#include "pubsub/broker.h"
#include "ring/table.h"

#define RELAY_NODES 0ull

/* `by` of an entry about RELAY_NODES whose name is empty: why all keys may have changed. */
enum relay_cause { RELAY_UNKNOWN, RELAY_FLUSH };

struct relays {
	uint32_t worker_count;
	struct broker *broker;         /* the same for published messages */
	struct insight *insight;       /* and for what operators look at */
	uint64_t *ids[WORKER_MAX];     /* atomic, by connection index; 0: no connection is open there */
	uint64_t *receivers[WORKER_MAX]; /* atomic, likewise: the id, once another worker has sent it a notice */
	struct event_ring *events[WORKER_MAX];
	uint32_t tracking[WORKER_MAX]; /* atomic: connections whose clients cache */
	uint64_t ready[WORKER_MAX];    /* atomic: the last `remote_watch` for which the worker misses no change */
	uint32_t foreign;              /* atomic: tracking clients have read keys of other nodes */
	uint32_t pipeline_mails;       /* atomic: of all workers (serve/pipeline.h) */
	/* written by the core, atomic */
	uint64_t remote_watch;         /* not 0 while other nodes subscribe to changes; a new number each time */
	uint64_t sources_version;      /* grows when `sources` changes */
	uint64_t lost_changes;         /* grows when a source was lost, so that changes may have been missed */
	uint32_t source_count;
	uint64_t sources[RING_MEMBERS_MAX]; /* ids of the nodes that report their changes to this one */
	struct event_ring *remote_events;   /* the keys that they report; an empty name means all keys */
};

/* `connections_max` is per worker. Returns NULL if memory is short. */
struct relays *relays_create(uint32_t worker_count, uint32_t connections_max) ON_MAIN;
void relays_destroy(struct relays *relays) ON_MAIN;

#endif
