/*
 * handover.h - with one slot, the operator's order that another node is to lead.
 *
 * How: any member takes the order, and repeats it to all others until the leader has changed. The next proposer then
 *   pins the heir (succession.h). A handover is an ordinary takeover, in which the former leader stays in sync.
 * A received order holds only in the sender's epoch, and for a short time. So it cannot undo a later order, and it does
 *   not take effect long after the operator was told that it had failed.
 * Threads: none. Memory: by value.
 */
#ifndef CLUSTER_HANDOVER_H
#define CLUSTER_HANDOVER_H

#include "base/bytes.h"
#include "base/now.h"

#define HANDOVER_NS (5 * NS_PER_SEC) /* an order that has had no effect for this long is dropped */

struct handover {
	uint64_t leader, heir; /* ids; heir 0: this node has no order */
	uint64_t next_ns, end_ns;
};

struct cluster;
struct arrival;

/* With heir 0 this node chooses one. An order for a member that is no replica in sync is dropped. */
void handover_order(struct cluster *c, uint64_t heir);
void handover_tick(struct cluster *c);
void handover_receive(const struct arrival *arrival, struct view body);

#endif
