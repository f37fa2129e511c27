/*
 * event_log.h - logs events about members and epochs.
 *
 * Purpose: nodes and witnesses write the same lines.
 * Threads: the one that steps the cluster. Memory: the caller's.
 */
#ifndef SLIPRINGD_CORE_EVENT_LOG_H
#define SLIPRINGD_CORE_EVENT_LOG_H

#include "slipringd/core/core.h"
#include "slipringd/core/node.h"

/* Fills in an event from a cluster action that reports one. */
void event_log_convert(struct core_event *event, const struct cluster *cluster, const struct cluster_action *action);

/* Logs one line for the event. `config` is this node's. */
void event_log_write(const struct cluster_config *config, const struct core_event *event);
/* Logs an error if the event introduces a member that cannot exchange packets with this node. */
void event_log_check_address(const struct core_config *config, const struct core_event *event);

/*
 * Logs why a packet could not be decrypted. A node with the wrong key gets no reply and cannot know the reason, so the
 * receiving nodes, which the operator will check, report it.
 */
void event_log_unreadable(const struct cluster_config *config, enum envelope_verdict verdict,
    const struct peer_address *from, uint64_t now_ns);

/*
 * Call this regularly while the node joins. A node whose seeds do not respond looks alive but serves nothing, so this
 * logs a warning after 5 s and then every 10 s. *due_ns must be 0 at first. `hosts` has the seeds' names, or "" for
 * seeds given by address.
 */
void event_log_joining(
    const struct cluster *cluster, const char hosts[RESOLVER_NAMES_MAX][VALUE_ITEM_SIZE], uint64_t *due_ns);
/* For CLUSTER_WEAKER: names the setting. */
void event_log_weaker(const struct cluster *cluster, const struct core_event *event);

#endif
