/*
 * standby.h - a worker's queue on the port that the node does not use at present (slipringd/links.h).
 *
 * Purpose: exchanges the worker's two ports when the node has changed sides. Connections belong to the worker, not to a
 *   port, so they go on. Meanwhile the idle queue is emptied: a full one could make its card pause the switch, and its
 *   old frames would be served after a change.
 * A frame for the node's own address at the idle port shows that a switch has not learned where the node is, for
 *   example because that port has sent its last frames late. The worker then announces the address.
 * Threads: the worker's lcore. Memory: by value.
 */
#ifndef SLIPRINGD_WORKER_STANDBY_H
#define SLIPRINGD_WORKER_STANDBY_H

#include <stdatomic.h>

#include "io/io.h"

struct worker;

struct standby {
	struct port *port;              /* NULL: the node has no spare */
	const _Atomic uint32_t *wanted; /* links.side */
	const char *facts[IO_SIDES];    /* serve_config.worker_facts */
	uint32_t side;                  /* of worker.port */
	uint64_t empty_ns;              /* when the idle queue is emptied next */
};

/* Call this at the start of a round, when burst.now is set and no packet is in use. */
void standby_step(struct worker *worker) ON_WORKER;

#endif
