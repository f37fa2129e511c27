/*
 * startup.h - notifies the service manager when a node's start is complete.
 *
 * Purpose: `systemctl restart slipring` returns when the node is in sync again, so restarting one node after the other
 *   loses no keys. While a resync makes progress, the manager's start timeout is extended. A node that makes no
 *   progress (replication/readiness.h) is reported as started anyway: it may be waiting for nodes that the operator
 *   will start only afterwards.
 * Threads: main thread. Memory: the caller's.
 */
#ifndef SLIPRINGD_STARTUP_H
#define SLIPRINGD_STARTUP_H

#include "replication/readiness.h"

struct startup {
	char serving[96]; /* the status text of a node that is ready */
	struct readiness_wait wait;
	bool notified; /* READY=1 has been sent */
	bool ready;
};

void startup_begin(struct startup *startup, const char *address, uint32_t workers, uint64_t now_ns);
/* Call it every few seconds. */
void startup_step(struct startup *startup, const struct readiness_report *report, uint64_t now_ns);
/* Whether SIGTERM or SIGINT is pending. Both are blocked until the node has started. */
bool startup_is_interrupted(void);

#endif
