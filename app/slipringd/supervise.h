/*
 * supervise.h - what the main thread does while the node serves.
 *
 * Purpose: waits for a signal to stop; meanwhile feeds the service manager's
 *   watchdog as long as every worker polls and hears, logs a worker that does not, hands
 *   pages that the store has no use for back to the system, and has read again what SIGHUP asks for.
 * Threads: main thread.
 */
#ifndef SLIPRINGD_SUPERVISE_H
#define SLIPRINGD_SUPERVISE_H

#include <stdatomic.h>

#include "slipringd/condition.h"
#include "slipringd/node.h"

/* Blocks SIGTERM, SIGINT and SIGHUP; first thing in main(), so that every thread inherits it. */
void supervise_block_signals(void);

struct supervision {
	struct node *node;
	struct condition *condition;   /* published */
	void (*reload)(void *context); /* SIGHUP came */
	void (*step)(void *context);   /* called at each step of the watchdog; NULL: nothing */
	void (*look)(void *context);   /* called four times a second; NULL: nothing */
	void *context;
};

enum { SUPERVISE_REFUSED = 0, SUPERVISE_CARD_FAILED = -1, SUPERVISE_YIELDED = -2 /* cluster_has_yielded() */ };

/*
 * Returns SUPERVISE_REFUSED when the cluster does not let this node in, SUPERVISE_CARD_FAILED when a card has stopped
 * working, or the number of the signal that asked to stop.
 * From then on a second one, a second or more later, is a wish to hurry, and a third one, later by as much
 * again, ends the process at once with status 130.
 */
int supervise_run(const struct supervision *supervision) ON_MAIN;
/* Whether a second signal came: what waits for others need wait no longer. */
const atomic_bool *supervise_hurry(void);

#endif
