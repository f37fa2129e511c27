/*
 * history.h - which tables descend from each other. Part of authority.h.
 *
 * Purpose: nodes that have lost their disks may found a cluster again, while others still have the former one's keys.
 *   The epochs of the two say nothing about each other. A node that adopted the other side's table would be resynced,
 *   and lose its keys. So every line of tables that name disks has an identity, like etcd's cluster id.
 * Rules:
 *   1. The first table that names disks begins a history. Its id comes from that table's digest.
 *   2. A recovery that declares a loss *forks*: it begins a history that continues another one from a certain epoch. A
 *      disk that has gone beyond that epoch does not belong to it (recovery.h).
 *   3. Every packet but those of the link names the sender's history. Nodes that are not related exchange only
 *      greetings (dispute.h).
 * Release 0.1.0 named no history, so the digests of tables leave it out. A cluster
 *   that it has founded has HISTORY_UNNAMED. That is related to a named history only if such a node has shared it.
 * Threads: none. Memory: the authority's. Pure.
 */
#ifndef CLUSTER_HISTORY_H
#define CLUSTER_HISTORY_H

#include "cluster/authority.h"

enum { HISTORY_NONE = 0 /* the table names no disks */, HISTORY_UNNAMED = 1 };

/* Whether a node whose table has this history and epoch may take a later table of `other`. */
bool history_may_follow(const struct peer_history *own, uint64_t epoch, const struct peer_history *other);

/* Leaves out the fields that describe a process. */
void history_set(struct authority *authority, struct peer_history next);
/* Notes who has sent the packet that is being read. Returns false if that node is not related to this one. */
bool history_on_packet(struct authority *authority, const struct peer_header *header, bool is_data);
/* The history of a table with disks that this node has just decided. */
struct peer_history history_derive(const struct authority *authority, const struct authority_table *table);
/* Sets the history for a table that is about to become current. Returns false if the table must not be adopted. */
bool history_on_table(struct authority *authority, const struct authority_table *table, bool is_decided_here);

#endif
