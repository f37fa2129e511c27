/*
 * reconcile.h - makes the owners of a slot agree on the keys that `eviction` has begun to protect.
 *
 * Purpose: each owner evicts by itself, so owners in sync hold different keys. When a restart protects these keys, some
 *   of them have too few copies. No position of a log or a stream shows that.
 * Terms: a node is *complete under* a policy if no other owner has a key that the policy protects and the node lacks.
 *   Its *goal* is the weakest policy among itself and the nodes in sync, because only that one holds for the cluster.
 * When: a process begins complete under its own policy. If its items have been through evictions (shard_has_lost), it
 *   is only as complete as the source of a resync, and not complete at all when its disk wakes a slot.
 * How: a node below its goal asks each peer for the names of its protected keys, page by page. For those that it lacks,
 *   the slot's leader replicates its own state again: the item, or else a delete. The node asks again about these names
 *   until it has each key, or the peer has not. So lost messages and concurrent writes need no rules of their own.
 *   It begins with the slots that it leads, because their deletes make room. Nothing is sent to a full owner.
 * The end: the node reaches its goal by a whole walk under one table, in which all its slots have all their owners.
 *   All members learn of that by asking (reconcile_news.c), so no status says "complete" for lack of news.
 * Pruning: a leader uses the same walk over all small values of one replica, before it grants reads (read_grants.h).
 * Rejected: a full resync, which would leave one copy of every key meanwhile, and refuse writes.
 * Threads: the control core's. Memory: one page of names, and a read buffer for each answer.
 * Bounds: a round of a walk has a worker look at REPL_JOB_STEPS items, and replicates about RECONCILE_FETCH_BYTES.
 */
#ifndef REPLICATION_RECONCILE_H
#define REPLICATION_RECONCILE_H

#include "ring/slot.h"
#include "ring/table.h"

enum { RECONCILE_PAGE_LEN = 48 << 10, RECONCILE_FETCH_BYTES = 256 << 10 };

enum reconcile_step { RECONCILE_IDLE = 0, RECONCILE_ASKING, RECONCILE_FILTERING, RECONCILE_ENDED };

struct repl_reconcile {
	uint8_t complete_under, goal; /* enum eviction_policy */
	uint64_t checked;             /* names in the current walk */
	uint64_t mended;              /* names that it has lacked, in all walks */
	uint64_t question;            /* the number of the answer that it waits for */
	/* the walk under the current table */
	uint8_t step;                 /* enum reconcile_step */
	bool prunes;                  /* the walk is reconcile_prune()'s, */
	uint8_t step_before;          /* and this step follows it */
	uint32_t turn;                /* each entry of `peers` has two turns */
	struct repl_peer *peer;
	struct slot_set slots;
	uint32_t worker, workers;     /* of the peer */
	uint64_t cursor;              /* in that worker's shard, after the page */
	struct repl_batch *names;     /* of the page, as far as this node may lack them; or NULL */
	uint32_t lacking;             /* of these after the last round; 0: the page is new */
	struct repl_mail *filter;     /* the job that has `names` */
	uint64_t due_ns, pause_ns;
};

struct reconcile_member {
	bool counts;    /* the current table has it in sync */
	bool has_asked; /* it waits for this node's state */
	bool is_heard;  /* it has told the next four under this table */
	bool is_reconciling, lacks_room;
	uint8_t policy; /* enum eviction_policy */
	uint64_t checked;
	uint64_t ask_ns; /* when to ask it again */
};

struct reconcile_news {
	uint64_t due_ns; /* nothing is to be sent earlier */
	struct reconcile_member members[RING_MEMBERS_MAX]; /* by position */
};

struct reconcile_peer {
	struct repl_mail *answer; /* the job for its REPL_LIST, or NULL */
	bool is_answer_done;
};

#endif
