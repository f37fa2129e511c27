/*
 * read_grants.h - a leader allows a replica to answer reads of the default level.
 *
 * Purpose: a replica must not return a key that its leader has evicted, or that has expired there. A *read grant* says
 *   that the replica has no key that the leader lacks, and it carries the leader's clock.
 * How: a replica asks each peer once a second (REPL_MAY_READ). A grant lasts READ_GRANT_NS from the question, and ends
 *   with the table. The leader keeps it true by replicating its evictions as deletes (store/absences.h).
 * Pruning: a new leader may have evicted keys while it was a replica. So it lists each replica's keys, and deletes
 *   those that it lacks (reconcile.h). It grants nothing before that, unless it has never lost a key.
 * Revoking: when evictions come faster than their deletes, a shard drops the names, which is a *gap*. The leader then
 *   begins a new *generation* of grants, and prunes again. It commits nothing until each replica has confirmed the
 *   generation, or its grant has run out. Answers that show such a key as missing wait for a commit.
 * Expiry: a replica's copy of an expiry may differ from the leader's by the offset of their clocks, up to
 *   EXPIRY_LEEWAY_MAX_MS, and by the drift since. So reads of a key go to the leader within a *margin* of its expiry.
 * Threads: the control core's. Memory: part of struct replication.
 * Bounds: one question and one answer a second for each peer, and a few more after a new table.
 */
#ifndef REPLICATION_READ_GRANTS_H
#define REPLICATION_READ_GRANTS_H

#include "base/limits.h"
#include "base/now.h"
#include "ring/slot.h"

#define READ_GRANT_NS (3 * NS_PER_SEC)
/* The least margin. It covers the delay of a change on its way to a replica, and the drift during one grant. */
#define READ_MARGIN_MS (10 * MS_PER_SEC)

/* This node asks the peer. */
struct read_grant_asker {
	uint64_t ask_ns, pause_ns; /* when to ask next, and the pause after that if no grant comes */
	uint64_t generation;       /* the peer's latest */
	bool must_confirm;         /* the peer has revoked its grants, and waits for a question */
	bool has_offset;
	int64_t offset_min_ms, offset_max_ms; /* of the peer's clock, since both processes run */
};

/* The peer asks this node. */
struct read_grant_holder {
	struct slot_set pruned; /* here the peer has no key that this node lacks, but for deletes on their way */
	uint64_t stamp;         /* of the question to be answered; 0: there is none */
	bool is_wanted;         /* that question asks for a grant under the current table */
	uint64_t end_ns;        /* by then its grants have run out; 0: it has none */
	uint64_t revoke_ns;     /* when to tell it of the generation again; 0: it has confirmed it */
};

struct read_grants {
	uint64_t generation;
	uint64_t gaps[WORKER_MAX]; /* store_absence_gaps(), as far as `generation` covers them */
	uint32_t revoking;         /* peers with a revoke_ns */
	uint64_t pruned_for;       /* 1 plus the own_changes for which no peer needs pruning any more */
	uint64_t prune_ns;         /* no pruning begins before this time */
	bool has_new_gap;
};

#endif
