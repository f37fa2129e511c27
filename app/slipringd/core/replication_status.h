/*
 * replication_status.h - whether the cluster keeps copies, and what would help if it does not.
 *
 * Purpose: one answer for the log, `slipring status` and metrics. Copies need a replication factor of 2, three nodes that own keys, or two and a witness, and
 *   that all of these nodes can keep copies. If one of that is missing, each key has a single copy, and nobody would notice before a node dies.
 * Threads: any. Memory: the caller's.
 */
#ifndef SLIPRINGD_CORE_REPLICATION_STATUS_H
#define SLIPRINGD_CORE_REPLICATION_STATUS_H

#include "cluster/cluster.h"
#include "replication/census.h"
#include "replication/readiness.h"

enum replication_status {
	REPLICATION_STATUS_NONE = 0, /* none are wanted */
	REPLICATION_STATUS_KEPT,     /* by the table in force */
	REPLICATION_STATUS_WAITING,  /* they are wanted, and there are none */
};

enum { ADVICE_TEXT_SIZE = 384 };

enum replication_status replication_status_of(const struct cluster_view *cluster);
const char *replication_status_name(enum replication_status status); /* "none", "kept", "waiting" */

/*
 * A sentence that says what is missing, and what to do. Empty when every key has its copies, or none are wanted. Returns whether somebody has to
 * do something.
 */
bool replication_status_advice(const struct cluster_view *cluster, const struct census *census, char text[ADVICE_TEXT_SIZE]);

/* Whether a node has not been in sync since it started. If so, `text` is the reason for /readyz. */
bool replication_status_unready(const struct readiness_report *report, char text[ADVICE_TEXT_SIZE]);

#endif
