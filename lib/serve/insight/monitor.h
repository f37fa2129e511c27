/*
 * monitor.h - brings the commands of a node's clients to the connections that have sent MONITOR.
 *
 * How: while the node has a monitor, each worker writes a record of each command into its own event ring, and never
 *   waits for a reader. A worker with monitors reads all rings, and queues the lines as notices (notify/notices.h).
 * Loss: a monitor is closed when MONITOR_QUEUE_MAX bytes wait for it, or when its worker has missed records.
 * Order: the commands of one connection keep theirs.
 * Threads: the worker's lcore. Memory: the connections' blocks.
 */
#ifndef SERVE_INSIGHT_MONITOR_H
#define SERVE_INSIGHT_MONITOR_H

#include "serve/serve.h"

enum { MONITOR_QUEUE_MAX = 4 << 20 };

struct facts_client;

struct monitors {
	struct facts_client *first;
	uint64_t at[WORKER_MAX]; /* in each worker's ring, while there is a monitor */
	bool is_behind;
};

/* Makes a connection a monitor, or an ordinary one again. */
void monitor_set(struct serve *serve, uint32_t connection, bool is_monitor) ON_WORKER;
/* Once a burst, while the worker has monitors. */
void monitor_round(struct serve *serve) ON_WORKER;
/* Shows the requests of another protocol than RESP, whose composer shows its own commands. */
void monitor_show(struct serve *serve, const struct now *now, const struct endpoint *peer,
    const struct request *requests, uint32_t count) ON_WORKER;

#endif
