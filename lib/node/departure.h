/*
 * departure.h - decides when a node that was asked to stop may end.
 *
 * Purpose: a stop must not take away keys that a resync is still delivering, and yet stopping a whole cluster, where
 *   nobody is left to take over, must end.
 * How: normally a node hands over at once: it asks to be removed from the in-sync sets (or, with one copy of each key,
 *   to be drained) and ends when that has happened. While the cluster cannot spare it (`exposed` in
 *   replication/stake.h), it first stays an ordinary member, so that the resync can finish.
 *
 *       RESYNC <--> HANDOVER --> DONE
 *                       |
 *                       +------> EXPIRED
 *
 * Several nodes at once: each may rely on the others, so that all ask to be removed and none is. When the handover
 *   times out for that reason, the node waits for every resync of its slots, not only for the exposed ones.
 * Threads: the control core's. Memory: the caller's. Pure.
 * Bounds: ends at most stall_ns + handover_ns after the last page that this node delivered, or after its start. Pages
 *   for a replica that has refused a resync since that start do not count, because it drops them again.
 */
#ifndef NODE_DEPARTURE_H
#define NODE_DEPARTURE_H

#include "cluster/cluster.h"
#include "replication/stake.h"

enum departure_phase {
	DEPARTURE_HANDOVER = 0, /* it waits for a table that does without it */
	DEPARTURE_RESYNC,       /* it waits for other nodes to get keys */
	DEPARTURE_DONE,         /* the cluster no longer needs it */
	DEPARTURE_EXPIRED,      /* nobody took over in time */
};

struct departure {
	enum departure_phase phase;
	bool handover_failed;           /* a handover has timed out while a resync was due */
	uint64_t handover_ns, stall_ns; /* timeouts: of a handover, and of a resync without progress */
	uint64_t pages;                 /* as of the last step */
	uint64_t stalled_ns;            /* running time since the last progress */
	uint64_t waited_ns;             /* running time of the current handover */
	uint64_t stepped_ns;
};

struct departure_facts {
	struct stake stake;
	uint64_t pages; /* resync pages that other nodes have acknowledged to this one */
	bool released;  /* it leads nothing, is in no in-sync set, and nobody waits for what it knows */
};

void departure_begin(struct departure *departure, const struct cluster_config *config, uint64_t now_ns);

/* Call it several times a second. DONE and EXPIRED are final. */
enum departure_phase departure_step(struct departure *departure, const struct departure_facts *facts, uint64_t now_ns);

#endif
