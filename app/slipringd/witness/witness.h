/*
 * witness.h - slipringd --witness: a member of the cluster that votes and grants leases, and holds no keys.
 *
 * Purpose: two nodes cannot decide anything when one of them dies. With a witness as the third voter, they can keep two copies of each key (cluster/sync.h).
 * How: runs lib/cluster as the control core does, but on a UDP socket of the kernel. So it needs no network card, no huge pages and no DPDK.
 * Threads: main thread; the resolver (core/resolver.h) has its own.
 * Memory: that of a cluster core, some MB; taken at start.
 * Invariants: an epoch is on disk before a packet of the step that raised it leaves.
 */
#ifndef SLIPRINGD_WITNESS_WITNESS_H
#define SLIPRINGD_WITNESS_WITNESS_H

#include "base/roles.h"
#include "slipringd/reload.h"

/*
 * Runs until a signal ends it; supervise_block_signals() was called. SIGTERM and SIGINT: it stops, and the cluster waits for its return. SIGUSR1: it leaves the
 * cluster for good first. SIGHUP: the log is opened anew, and the configuration is read again by `reload`, which is initialized here. *refused: another process has its
 * node id, or the cluster is full.
 */
enum status witness_run(const struct config *config, struct reload *reload, bool *refused, struct error *error) MUST_USE ON_MAIN;

#endif
