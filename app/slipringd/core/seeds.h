/*
 * seeds.h - connects the cluster's seeds to the resolver (resolver.h).
 *
 * Purpose: shared by nodes and witnesses.
 * Threads: seeds_watch() runs on the main thread, seeds_absent() on the one that steps the cluster.
 * Memory: the caller's.
 */
#ifndef SLIPRINGD_CORE_SEEDS_H
#define SLIPRINGD_CORE_SEEDS_H

#include "cluster/cluster.h"
#include "slipringd/core/node.h"
#include "slipringd/core/resolver.h"

/* Starts the resolver for the configured seeds. The caller sets absent, on_moved and context in `config`. */
enum status seeds_watch(const struct core_config *core, struct resolver_config *config, struct resolver **resolver,
    struct error *error) MUST_USE;

/* Logs that a seed's name has another address. Any thread. */
void seeds_log_moved(const struct core_config *core, const struct resolver_name *name);

/*
 * Bit i: seed i's address may be outdated, because no live member is there. Before the first table that holds for all
 * seeds: nodes that restarted together may have each other's former addresses.
 */
uint32_t seeds_absent(const struct cluster *cluster);

#endif
