/*
 * witness.h - slipringd --witness: a cluster member that votes and grants leases, but holds no keys.
 *
 * Purpose: two nodes have no majority once one of them dies. With a witness as the third voter, they can keep two
 *   copies of each key (cluster/sync.h).
 * How: runs lib/cluster as the control core does, but on a kernel UDP socket. It needs no dedicated network card, no
 *   huge pages and no DPDK.
 * Threads: main thread; the resolver (core/resolver.h) has its own.
 * Memory: a few MB for struct cluster, allocated at start.
 * Invariants: an epoch is on disk before any packet of the step that raised it is sent.
 */
#ifndef SLIPRINGD_WITNESS_WITNESS_H
#define SLIPRINGD_WITNESS_WITNESS_H

#include "base/roles.h"
#include "slipringd/reload.h"

enum witness_end {
	WITNESS_STOPPED,
	WITNESS_REFUSED, /* another process has the node id, or the cluster is full */
	WITNESS_YIELDED, /* cluster_has_yielded() */
};

/*
 * Runs until a signal ends it. Call supervise_block_signals() first.
 * - SIGTERM, SIGINT: the witness stops, and the cluster waits for its return.
 * - SIGUSR1: the witness leaves the cluster permanently, then stops.
 * - SIGHUP: reopens the log and reloads the configuration through `reload`, which this function initializes.
 */
enum status witness_run(const struct config *config, struct reload *reload, enum witness_end *end,
    struct error *error) MUST_USE ON_MAIN;

#endif
