/*
 * repair.h - reads of keys that this node leads and may have evicted: its replicas may still have them.
 *
 * Purpose: with `cluster.read_repair_enabled` a read that finds nothing is not answered before the replicas have been asked (replication/repair.c), and
 *   what they have is stored here again. A node that has evicted nothing asks nobody.
 * How: the worker looks before the burst is run. A client's frame or pass goes to the control core like one for another node, if it only reads: a write in it
 *   might have made the key. The core gives it back to a worker, as it does with other nodes' requests. There a frame with such reads is not run but
 *   goes home with their bits (mail.missed), and comes again when the core has asked (`repaired`).
 * Threads: the worker's lcore. Memory: none.
 * Cost: a branch for a frame, unless this is configured and something was evicted. Then a second lookup for each read, and for a miss the way to a replica.
 */
#ifndef SERVE_REPAIR_H
#define SERVE_REPAIR_H

#include "serve/state.h"

/* Whether misses in this burst may be for want of memory. */
bool repair_is_due(const struct serve *serve) ON_WORKER;

/* Of requests that are run here, the reads that find nothing: bit i for requests[i]. `writes`: whether there may be writes among them; if not, these make it 0. */
uint64_t repair_misses(const struct serve *serve, struct request *requests, uint32_t count, bool writes) ON_WORKER;

#endif
