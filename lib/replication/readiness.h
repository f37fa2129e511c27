/*
 * readiness.h - when a node that has started counts as ready.
 *
 * Purpose: a rolling restart stops the next node as soon as this one is ready. So a node becomes ready only when the
 *   table names its process and it is in sync in all of its slots.
 * Rules: 1. Readiness is latched. A node that drops out of an in-sync set later still serves every key by forwarding,
 *   so a short stall must not take it out of a load balancer. 2. Slots whose keys are only on nodes that have been dead
 *   for dead_delay do not count, because no resync can deliver them.
 * Threads: one caller at a time. Memory: the caller's. Pure.
 */
#ifndef REPLICATION_READINESS_H
#define REPLICATION_READINESS_H

#include "base/now.h"
#include "replication/stake.h"

enum readiness {
	READINESS_JOINING = 0, /* no table gives this process slots yet */
	READINESS_RESYNCING,
	READINESS_READY,
};

enum readiness readiness_next(enum readiness before, const struct stake *stake);

/*
 * A service manager waits for readiness too, but not for ever: the first node of a cluster cannot become ready before
 * the operator, who is waiting for it, has started the second one.
 */
#define READINESS_STALL_NS (30 * NS_PER_SEC)   /* without any progress */
#define READINESS_FOUNDING_NS (5 * NS_PER_SEC) /* for a node that has never been in a cluster and finds none */

struct readiness_report {
	enum readiness readiness;
	bool first_start;         /* this node has never been in a cluster */
	bool is_disputed;         /* it refuses requests, even if it was ready (cluster/dispute.h) */
	bool is_in_sync;          /* it is ready, and in sync in every slot that it owns */
	bool has_lost_slots;      /* it has seen slots emptied or rolled back */
	bool had_no_room;         /* it has refused a resync of protected keys, so further pages are no progress */
	uint32_t places, lacking; /* as in struct stake */
	uint32_t dormant;         /* as in struct census */
	uint64_t pages, bytes;    /* received by resyncs since the process started */
};

struct readiness_wait {
	struct readiness_report last;
	uint64_t progress_ns; /* when the report last changed; at first, when the wait began */
};

/* Whether it is still worth waiting for a node that is not ready. */
bool readiness_is_coming(struct readiness_wait *wait, const struct readiness_report *report, uint64_t now_ns);

#endif
