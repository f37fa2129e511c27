/*
 * hot.h - the owners of a slot keep the keys that clients read at any of them.
 *
 * Purpose: each node evicts by its own reads. Without this, replicas would evict the hottest keys first, and a
 *   failover would lose them.
 * How: 1. Workers list the keys that were read here (store/heat.h): those that were read at a replica, those that
 *   eviction has just passed, and those that a slow sweep of the table finds.
 *   2. Each key is reported to the slot's other owners, which raise its heat.
 *   3. A replica that lacks a hot key asks the leader, which sends the item in its stream of changes, so that it is
 *   ordered with writes. A leader that lacks one fetches it by read repair (repair.c). 4. After a new table one sweep
 *   reports every hot key, read lately or not, because a new leader or replica may lack it.
 *   5. The lists also name the pages that hot collections lack here (serve/redis/pages/fetch.h), for step 3.
 *   All of these are hints: any message may be lost, and a key that is still read is reported again.
 * Rejected: letting leaders choose what replicas evict. A shard holds slots of many leaders within one budget, and
 *   must free memory without waiting for them.
 * Threads: the control core's. Memory: queues are taken from the pool for received changes while they hold keys.
 * Bounds: a worker lists HOT_LIST_LEN bytes every HOT_BEHIND_NS at most. One report per peer is unacknowledged, so a
 *   slow link slows the reports down. Items are resent at HOT_BYTES_PER_SEC per peer, and fetched at that rate in all.
 */
#ifndef REPLICATION_HOT_H
#define REPLICATION_HOT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"
#include "base/now.h"

enum {
	HOT_LIST_LEN = 16 << 10,  /* of a worker's list, and of a message */
	HOT_QUEUE_SIZE = 64 << 10,
	HOT_QUEUES_PART = 8,      /* all queues together take this fraction of the pool at most */
	HOT_MARKS_MAX = 64,       /* HOT_MARK jobs that are with workers */
	HOT_SWEEP_STEPS = 512,    /* items that one list sweeps */
	HOT_BYTES_PER_SEC = 16 << 20,
};

/* Time between a worker's lists while its shard evicts or an owner lacks keys, and otherwise. */
#define HOT_BUSY_NS (20 * NS_PER_MS)
#define HOT_IDLE_NS (250 * NS_PER_MS)
/* The same while reads at this replica fill the lists. */
#define HOT_BEHIND_NS (2 * NS_PER_MS)
/* A peer that has not acknowledged a report by then does not hold up the reports to the others any more. */
#define HOT_ACK_TIMEOUT_NS (250 * NS_PER_MS)
/* A backlog of missing keys is dropped at this age, so that it neither fills with duplicates nor blocks reports. */
#define HOT_BACKLOG_NS NS_PER_SEC

/* Entries of proto/peer/hot_key.h, first in, first out. */
struct hot_queue {
	uint8_t *bytes;     /* HOT_QUEUE_SIZE; NULL while it is empty */
	uint32_t len;
	uint64_t since_ns;  /* when a tick first found it not empty; 0: none has */
};

struct hot_peer {
	struct hot_queue reports;               /* to be reported to the peer */
	struct hot_queue missing;               /* this node lacks them, and the peer leads them */
	struct hot_queue requested[WORKER_MAX]; /* the peer lacks them; by our worker */
	uint64_t report;                        /* number of the last report sent */
	uint64_t timeout_ns;                    /* of that report; 0: it is acknowledged or timed out */
	uint64_t ack_due;                       /* number of the peer's report to acknowledge; 0: none */
	uint64_t resend_ns;                     /* no items are resent before this time */
	uint32_t resent_len;                    /* bytes that `resend_ns` does not account for yet */
	uint8_t turn;                           /* the worker that resent last */
	bool unresponsive;                      /* its last report timed out */
};

struct hot_worker {
	uint64_t listed_ns;  /* when it was last asked for a list */
	uint64_t check_ns;   /* when to check next whether another list is due */
	uint64_t sweep_ns;   /* the next sweep does not begin before this time */
	uint64_t turnover;   /* store_turnover() at its last list */
	uint32_t cursor;     /* of the sweep */
	bool busy;           /* its last list had reads, or items that eviction had passed */
	bool is_behind;      /* its last list had many reads */
	bool all_due, all;   /* a sweep for every hot key is due; it is under way */
};

struct hot_node {
	struct hot_worker workers[WORKER_MAX];
	struct hot_queue lacking; /* this node lacks them and leads them */
	uint64_t fetch_ns;        /* none of these is fetched before this time */
	uint64_t busy_until_ns;   /* lists are frequent until then, because a peer has asked for keys */
	uint32_t queue_count;     /* queues that hold memory */
	uint32_t mark_count;      /* HOT_MARK jobs that are with workers */
	uint8_t turn;             /* the worker that listed last */
	bool listing;             /* a HOT_LIST job is with a worker */
};

#endif
