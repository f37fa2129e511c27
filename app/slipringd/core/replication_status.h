/*
 * replication_status.h - whether the cluster replicates its keys, and advice if it does not.
 *
 * Purpose: the log, `slipring status` and the metrics give the same answer. Replication needs a factor of at least 2,
 *   three data nodes (or two and a witness), and support on all data nodes. If one of these is missing, each key has a
 *   single copy, which nobody would notice until a node dies.
 * Threads: any. Memory: the caller's.
 */
#ifndef SLIPRINGD_CORE_REPLICATION_STATUS_H
#define SLIPRINGD_CORE_REPLICATION_STATUS_H

#include "cluster/cluster.h"
#include "replication/census.h"
#include "replication/readiness.h"
#include "replication/replication.h"

enum replication_status {
	REPLICATION_STATUS_NONE = 0, /* the replication factor is 1 */
	REPLICATION_STATUS_KEPT,     /* the current topology has replicas */
	REPLICATION_STATUS_WAITING,  /* replication is configured, but has not started */
};

enum { ADVICE_TEXT_SIZE = 384 };

/* A format for the name of a replica that refuses its resyncs. */
#define REPLICATION_STATUS_NO_ROOM \
	"%s has no room for the protected keys that this node must send it. Delete keys, or raise its memory setting."

/* Names some slots in a sentence: "12 slots", or "all keys" if one slot has them all. */
struct slots_name {
	char text[32];
};

struct slots_name replication_status_slots(uint64_t count);

enum replication_status replication_status_of(const struct cluster_view *cluster);
const char *replication_status_name(enum replication_status status); /* "none", "kept", "waiting" */

/* Whether slots are dormant, or are about to be because all processes that the table names have ended. */
bool replication_status_awaits_disks(const struct cluster_view *cluster, const struct census *census);

/* A stopped member that keeps its slots for now (cluster.restart_delay), or NULL. */
const struct cluster_member_view *replication_status_awaited(const struct cluster_view *cluster);

/*
 * Writes a sentence that says what is missing and how to fix it. The text is empty if nothing is missing or replication
 * is off. Returns whether the operator must act.
 */
bool replication_status_advice(
    const struct cluster_view *cluster, const struct census *census, char text[ADVICE_TEXT_SIZE]);

/* The advice while all owners are in sync, but the one of this name may lack protected keys. */
void replication_status_doubt(const struct replication_doubt *doubt, const char *name, char text[ADVICE_TEXT_SIZE]);

/* Returns true if the node has not been in sync since it started. `text` is then the reason for /readyz. */
bool replication_status_unready(const struct readiness_report *report, char text[ADVICE_TEXT_SIZE]);

#endif
