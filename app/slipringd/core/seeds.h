/*
 * seeds.h - seeds of the cluster that are given by name, and looked up again while nobody is there (resolver.h).
 *
 * Purpose: nodes and witnesses do the same.
 * Threads: seeds_watch() the main thread; seeds_absent() the one that steps the cluster. Memory: the caller's.
 */
#ifndef SLIPRINGD_CORE_SEEDS_H
#define SLIPRINGD_CORE_SEEDS_H

#include "cluster/cluster.h"
#include "slipringd/core/node.h"
#include "slipringd/core/resolver.h"

/* Starts the resolver for the seeds of a configuration. `config` has absent, tell and context; the rest is filled in. */
enum status seeds_watch(const struct core_config *core, struct resolver_config *config, struct resolver **resolver, struct error *error) MUST_USE;

/* Logs that a seed's name has another address. Any thread. */
void seeds_log_moved(const struct core_config *core, const struct resolver_name *name);

/*
 * Bit i: seed i's address may be outdated, because no live member is there. Before the first table that holds for all
 * seeds: nodes that restarted together may have each other's former addresses.
 */
uint32_t seeds_absent(const struct cluster *cluster);

#endif
