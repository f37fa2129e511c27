/*
 * readers.h - why a replica that has left the in-sync set cannot return an old value.
 *
 * Purpose: a replica answers reads because every committed write has waited for it. When a table removes it, writes no
 *   longer wait, but the replica may not know that yet. Such a replica is a *leaver*. The leader commits nothing until
 *   each leaver has stopped answering, whatever its own settings are. This wait is the *barrier*.
 * How: a leaver has stopped when one of these is true:
 *   1. It has sent REPL_SETTLED, which says that its workers use the new table. A report of keys in doubt cannot say
 *      that, because such a report waits for commits.
 *   2. A majority of the voters reports that its leases have expired (cluster_lease_has_expired).
 *   3. lease_wait_ns have passed since this node learned of the table.
 * New leaders: every node keeps the list of leavers, because it may lead their slots before they have stopped. The
 *   barrier also delays the end of a takeover, and the claim that a resync has finished.
 * If the replication factor falls to 1, all replicas are leavers.
 * Threads: the control core's. Memory: part of struct replication.
 * Bounds: beyond READERS_MAX leavers, and after a missed epoch, only the time ends the barrier.
 */
#ifndef REPLICATION_READERS_H
#define REPLICATION_READERS_H

#include "proto/peer/feature.h"
#include "ring/slot.h"
#include "ring/table.h"

enum { READERS_MAX = 64 };

/* A process that reads nothing under tables before `epoch`: that is awaited of a leaver, and stated by a notice. */
struct reader_process {
	uint64_t id, boot, epoch;
	uint64_t end_ns; /* of a leaver: by then its lease has expired for certain */
};

struct repl_readers {
	bool is_waiting;      /* the barrier is up */
	struct slot_set left; /* the slots that the leavers have left */
	uint64_t unnamed_end_ns; /* the end of the wait for leavers that are not listed; 0: there are none */
	uint32_t leaver_count;
	struct reader_process leavers[READERS_MAX];
	uint32_t notice_count; /* ever; `notices` is a ring, because a notice may arrive before its table */
	struct reader_process notices[READERS_MAX];
	uint32_t untold_count;
	uint16_t untold[RING_MEMBERS_MAX]; /* positions of the leaders that need this node's REPL_SETTLED */
};

#endif
