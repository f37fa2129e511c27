/*
 * factor.h - which replication factor the next table has.
 *
 * Purpose: each owner announces a factor in its record, and the table takes the one that more than half of them have.
 *   Otherwise it stays as it is, so two proposers never change it back and forth.
 * Auto: a node without a setting announces 0. That is a vote for as many copies as there are owners, up to three, once
 *   the cluster has enough voters to replicate. Dead nodes stay owners while too few would be left, so only the
 *   operator makes this number fall.
 * Inherited clusters: before 0.5.0 the default was one copy, and three need more memory than such a cluster may have.
 *   So in a cluster whose founder had an earlier feature level, 0 is no vote. Without disks, a restart of all nodes
 *   founds the cluster again. So its nodes also remember that it is inherited, and announce its last factor.
 * Threads: none. Memory: none. Pure.
 */
#ifndef CLUSTER_FACTOR_H
#define CLUSTER_FACTOR_H

#include "cluster/cluster.h"

enum { FACTOR_AUTO = 0, FACTOR_AUTO_MAX = 3 };

/* For this node's record. */
uint8_t factor_announced(const struct cluster_config *config);
/* Of a first table, if no factor has a majority. */
uint8_t factor_at_start(const struct cluster_config *config);
/* Whether a cluster that these members found continues one of an earlier release. */
bool factor_is_inherited(const struct members *members);
/* `ring` has the members of the next table, and the current factor. */
uint8_t factor_wanted(const struct authority *authority, const struct members *members,
    const struct ring_topology *ring);

#endif
