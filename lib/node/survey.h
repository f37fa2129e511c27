/*
 * survey.h - what the published table means now, given which processes are running.
 *
 * Purpose: the one source for "are the copies complete", "is this node ready" and "does the cluster need this node".
 *   Status, metrics, the log and the stop all read it.
 * Threads: the control core's. Memory: the caller's; all zero is the initial state. Pure.
 * Bounds: an update looks at every member, and at every slot only if the table or a member's presence has changed.
 */
#ifndef NODE_SURVEY_H
#define NODE_SURVEY_H

#include "cluster/cluster.h"
#include "replication/census.h"
#include "replication/readiness.h"

struct node_survey {
	uint64_t epoch, digest; /* of the topology that was surveyed; 0: none yet */
	struct ring_presence presence;
	struct census census;
	struct stake stake;
	enum readiness readiness;
};

void survey_update(struct node_survey *survey, const struct cluster *cluster, const struct ring_snapshot *ring);

#endif
