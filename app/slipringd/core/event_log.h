/*
 * news.h - what the log is told of members and epochs.
 *
 * Purpose: nodes and witnesses write the same lines.
 * Threads: the one that steps the cluster. Memory: the caller's.
 */
#ifndef SLIPRINGD_CORE_EVENT_LOG_H
#define SLIPRINGD_CORE_EVENT_LOG_H

#include "slipringd/core/core.h"
#include "slipringd/core/node.h"

/* Takes from an action CLUSTER_NEWS what an event says. */
void event_log_convert(struct core_event *event, const struct cluster *cluster, const struct cluster_action *action);

/* One line in the log. `config` is this node's. */
void event_log_write(const struct cluster_config *config, const struct core_event *event);
/* Logs an error if the event introduces a member that cannot exchange packets with this node. */
void event_log_check_address(const struct core_config *config, const struct core_event *event);

/* Somebody who wants in and cannot sees nothing of it, and his operator looks at the nodes that are well. So they say why they do not listen. */
void event_log_unreadable(const struct cluster_config *config, enum envelope_verdict verdict, const struct peer_address *from, uint64_t now_ns);

/*
 * A node whose seeds are silent looks alive and serves nobody: the log says so after 5 s, and again every 10. Call it while the node joins. *due_ns is 0 at first.
 * hosts: names of seeds, "" for those given by address.
 */
void event_log_joining(const struct cluster *cluster, const char hosts[RESOLVER_NAMES_MAX][VALUE_ITEM_SIZE], uint64_t *due_ns);

#endif
