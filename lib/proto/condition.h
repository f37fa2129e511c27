/*
 * condition.h - whether a node takes part in its cluster, and if not, why.
 *
 * Purpose: CLUSTER INFO, the slot map and the error replies to data commands all derive from this one value.
 * Threads: the control core publishes it (node/publish.c), and workers read it (serve_condition()).
 */
#ifndef PROTO_CONDITION_H
#define PROTO_CONDITION_H

enum node_condition {
	NODE_SERVING = 0, /* a single node is always in this condition */
	NODE_NOT_JOINED,  /* it has no table yet, or the cluster has refused it */
	NODE_LEFT,        /* it has left the cluster, and its table is no longer updated */
	NODE_NO_MAJORITY, /* it reaches no majority and holds no lease, so its table may be outdated */
	NODE_DISPUTED,    /* nodes of another history claim the cluster (cluster/dispute.h) */
};

#endif
