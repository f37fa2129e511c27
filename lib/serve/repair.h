/*
 * repair.h - read repair: this node leads a key and may have evicted it, but its replicas may still have it.
 *
 * Purpose: with `cluster.read_repair_enabled`, a read that misses is answered only after the replicas have been asked
 *   (replication/repair.c). An item that they have is stored here again. A node that has evicted nothing never asks.
 * How: the worker looks for misses before it runs the burst. A client's frame or pass with a miss goes to the control
 *   core as if it were for another node. This applies only if it has no writes, because a write might create the key.
 *   The core mails it to a worker, as it does with other nodes' requests. That worker does not run a frame with misses,
 *   but marks them (mail.missed) and returns the mail. The core asks the replicas and sends the mail again
 *   (`repaired`).
 * Threads: the worker's lcore. Memory: none.
 * Cost: one branch per frame, unless read repair is on and something was evicted. Then each read costs a second lookup,
 *   and each miss a round trip to a replica.
 */
#ifndef SERVE_REPAIR_H
#define SERVE_REPAIR_H

#include "serve/state.h"

/* Whether read repair is on and a miss in this burst may be due to eviction. */
bool repair_is_due(const struct serve *serve) ON_WORKER;

/*
 * Returns the reads of this node's keys that miss: bit i for requests[i]. Unless `writes` is set, returns 0 if any
 * request is a write.
 */
uint64_t repair_misses(const struct serve *serve, struct request *requests, uint32_t count, bool writes) ON_WORKER;

#endif
