/*
 * ask_plan.h - decides where each request of a connection's pass is executed (ask.h).
 *
 * Purpose: routes each request (route.h) and sorts the requests into sets: one for each worker, one for the control
 *   core, and one for refusals. The connection's own worker executes the requests that are in no set. With replicas,
 *   it mails its writes to itself if others get requests too, so that all writes wait for their commits together.
 * Order: the requests of one shard are executed in order. So a read, which any worker could execute, goes to its
 *   shard's worker if another request of the pass goes there. An OP_GUARD and the requests that it guards all go to the
 *   guard's destination. Requests that the parser has answered (OP_NONE) are not sent anywhere.
 *   Reads that this replica answers may divide the pass into stages (read_order.h).
 * Threads: the worker's lcore. Memory: the caller's.
 */
#ifndef SERVE_ASK_PLAN_H
#define SERVE_ASK_PLAN_H

#include "base/limits.h"
#include "base/roles.h"
#include "proto/request.h"

struct serve;

/* Sets of requests: bit i is request i of the pass. */
struct plan {
	uint64_t at[WORKER_MAX]; /* by worker */
	uint64_t reads;          /* reads that this worker could execute; they are in at[] only to keep the order */
	uint64_t core;           /* requests for other nodes */
	uint64_t copies;         /* reads of other nodes' keys that this worker may answer as a replica */
	uint64_t foreign;        /* `core` and `copies`, and the like in later stages */
	uint64_t later;          /* in none of the other sets but `copies`: they wait for another plan */
	uint64_t nobody;         /* refused */
	uint32_t workers;        /* bit w: at[w] is not empty */
	uint8_t status[FRAME_OPS_MAX]; /* the reason for each request in `nobody` */
};

/*
 * Plans the requests `ops`. With `all`, each shard's requests go to its worker, even if that is this worker; they are
 * then executed before the rest of the pass. Returns false if no request is sent elsewhere and none is refused.
 */
bool plan_make(const struct serve *serve, struct request *requests, uint32_t count, uint64_t ops, bool all,
    struct plan *plan) ON_WORKER;
/* Call before the pass runs in this burst. Moves the `copies` that are not found to `core`. Returns as plan_make(). */
bool plan_look_up(struct serve *serve, struct request *requests, uint32_t count, struct plan *plan) ON_WORKER;

#endif
