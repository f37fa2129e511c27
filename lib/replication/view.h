/*
 * view.h - copies of slots, as people and programs want to see them.
 *
 * Purpose: a plain snapshot of what a leader knows of its replicas: how far behind they are, how far they are filled. It also counts writes that are
 *   committed although fewer nodes than wanted have them.
 * Threads: the control core's.
 * Memory: the caller's. Pure.
 * Bounds: a replica for each member at most. replication_view() looks at all slots of each of them: call it some times a second.
 */
#ifndef REPLICATION_VIEW_H
#define REPLICATION_VIEW_H

#include "replication/replication.h"
#include "ring/presence.h"

/* An owner of slots that this node leads. */
struct replication_replica {
	uint64_t id;
	uint32_t synced, missing; /* slots that it has; slots that it is still to get */
	uint64_t lag;             /* writes that it has not acknowledged */
	uint64_t lag_ns;          /* so long it has acknowledged nothing, although something waits; 0: nothing does */
	bool resyncing;             /* it gets the missing slots now; if not, it is not ready for them or cannot be reached */
	uint32_t permille;        /* of the fill that is under way */
	uint64_t left_ns;         /* until it is through; UINT64_MAX: not known yet */
	struct resync_summary last; /* the last fill that went to its end */
};

struct replication_view {
	bool paused;              /* nobody is filled by this node for now */
	uint32_t own, pending;    /* slots that this node executes; slots that it leads and does not execute yet */
	struct replication_counters counters;
	uint16_t count;
	struct replication_replica replicas[RING_MEMBERS_MAX];
};

void replication_view(const struct replication *repl, struct now now, struct replication_view *view);
/* Shows all slots of a replica as missing if its process has ended. `presence` belongs to `topology`. */
void replication_view_drop_absent(struct replication_view *view, const struct ring_topology *topology,
    const struct ring_presence *presence);

#endif
