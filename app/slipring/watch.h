/*
 * watch.h - notices what happens to a cluster during a backup, restore or import: restarts, lost slots and evictions.
 *
 * Purpose: a node that has restarted accepts the cursor of a listing, although its keys are gone or have other
 *   positions. So a walk counts only if no node has restarted between its first and its last page.
 * Threads: one. Memory: a few words for each node.
 */
#ifndef SLIPRING_WATCH_H
#define SLIPRING_WATCH_H

#include "cli.h"

/* The cluster as the control plane's node saw it. */
struct watch {
	json_t *status, *members; /* answers of /cluster/status and /cluster/members */
};

enum watch_change {
	WATCH_NONE,
	WATCH_RESTART, /* another node has restarted, and replicas have kept its keys */
	WATCH_LOSS,    /* keys are lost, or that cannot be ruled out */
};

/* EXIT_OK, or what to exit with after complaining. It must be ended in any case. */
int watch_begin(struct cli *cli, struct watch *watch);
/* Asks again, and sets *change. Complains of a loss, and if there is no answer. Afterwards a restart is forgotten. */
int watch_check(struct cli *cli, struct watch *watch, enum watch_change *change);
void watch_end(struct watch *watch);
bool watch_is_replicated(const struct watch *watch);
/* The replication factor. */
uint64_t watch_count_copies(const struct watch *watch);

/* The sum of all nodes' figures. */
struct watch_totals {
	uint64_t items, stores, evictions; /* with replicas */
	uint64_t nodes, uptime_s;
	uint64_t asked_ns, answered_ns;
	bool is_partial;                   /* a node that is not known to be dead has not answered */
};

void watch_take_totals(struct cli *cli, struct watch_totals *totals);
/* EXIT_OK if the nodes still have the items that were stored in between. Otherwise it complains, and is EXIT_NO. */
int watch_judge_totals(const struct watch_totals *before, const struct watch_totals *after, uint64_t stored);

static inline uint64_t
watch_count_evictions(const struct watch_totals *before, const struct watch_totals *after)
{
	return after->evictions > before->evictions ? after->evictions - before->evictions : 0;
}

#endif
