/*
 * view.h - a snapshot of replication, for status and metrics.
 *
 * Purpose: shows what a leader knows about its replicas: their lag, and the progress of their resyncs.
 * Threads: the control core's.
 * Memory: the caller's. Pure.
 * Bounds: at most one replica for each member. replication_view() visits all slots for each of them, so call it only a
 *   few times a second.
 */
#ifndef REPLICATION_VIEW_H
#define REPLICATION_VIEW_H

#include "replication/replication.h"
#include "ring/presence.h"

/* An owner of slots that this node leads. */
struct replication_replica {
	uint64_t id;
	uint32_t synced, missing; /* slots in which it is in sync; slots in which it needs a resync */
	uint64_t lag;             /* writes that it has not acknowledged */
	uint64_t lag_ns;          /* how long this node has waited for an acknowledgement; 0: it does not wait */
	bool resyncing;             /* false with missing slots: it is not ready for them, or is unreachable */
	bool has_no_room;         /* it has refused the last resync, because protected keys fill it */
	uint32_t permille;        /* progress of the current resync */
	uint64_t left_ns;         /* estimated time to its end; UINT64_MAX: not known yet */
	struct resync_summary last; /* the last finished resync */
};

struct replication_view {
	bool paused;              /* this node's resyncs send no items for now */
	uint32_t own, pending;    /* slots that this node executes; slots that it is taking over */
	struct replication_doubt doubt;
	uint64_t reconciled;      /* keys that this node has lacked, and has got or had deleted (reconcile.h) */
	struct replication_counters counters;
	uint16_t count;
	struct replication_replica replicas[RING_MEMBERS_MAX];
};

void replication_view(const struct replication *repl, struct now now, struct replication_view *view);
/* Shows all slots of a replica as missing if its process has ended. `presence` belongs to `topology`. */
void replication_view_drop_absent(struct replication_view *view, const struct ring_topology *topology,
    const struct ring_presence *presence);

#endif
