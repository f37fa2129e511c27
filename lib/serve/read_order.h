/*
 * read_order.h - which reads a replica may answer beside requests that it forwards, and when (replica_read.h).
 *
 * Purpose: a connection's commands on one slot take effect in their order, wherever they run. With one leader that is
 *   all of them, so programs may rely on a pipeline such as "take the lock, read, release the lock".
 * How: a pass runs its local reads when its forwarded requests are answered. So reads behind those are in order.
 *   A read in front of a forwarded request of its slot is forwarded too, or else that request waits for a later
 *   *stage* of the pass. A stage in the middle costs a round trip, so it must keep a few reads here. Only a cluster
 *   with one leader has stages; with slots, few requests of a pass share one.
 *   A step, such as an MGET, is answered wholly here, from one state, or not at all.
 *   A native frame promises an order only for each key.
 * Rejected: reading before the pass is forwarded, and checking afterwards that the keys are unchanged. If one has
 *   changed, nobody knows its value between two writes that have been executed by then.
 * Threads: the worker's lcore. Memory: none. Sets of requests have bit i for requests[i].
 */
#ifndef SERVE_READ_ORDER_H
#define SERVE_READ_ORDER_H

#include "serve/state.h"

enum { READ_STAGE_MIN = 3 };

struct read_order {
	uint64_t reads; /* that stay here, in this stage or later */
	uint64_t later; /* all requests behind this stage */
};

/* These two give up the `reads` that must go to the leader with the `forwarded` requests. This returns the others. */
uint64_t read_order_of_frame(const struct serve *serve, struct request *requests, uint64_t reads, uint64_t forwarded);
struct read_order read_order_of_pass(const struct serve *serve, struct request *requests, uint32_t count,
    uint64_t reads, uint64_t forwarded, bool may_have_stages);

#endif
