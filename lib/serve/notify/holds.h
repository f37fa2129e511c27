/*
 * holds.h - large messages (pubsub/crate.h) on their way out of this worker's connections.
 *
 * How: a *hold* is one crate in the output of one connection. The output refers to the crate in runs, each of which
 *   pins the hold. So the pins show whether the subscriber makes progress, and when it has all.
 * Flow: publishers of large messages wait while a pool of crates is full. Meanwhile a subscriber is closed if it
 *   stalls for HOLD_STALL_MS, or keeps a crate for HOLD_AGE_MS.
 * Threads: the worker's lcore. Memory: the connections' blocks.
 */
#ifndef SERVE_NOTIFY_HOLDS_H
#define SERVE_NOTIFY_HOLDS_H

#include "pubsub/broker.h"
#include "serve/serve.h"

enum { HOLD_STALL_MS = 1000, HOLD_AGE_MS = 10000 };

struct hold;

struct holds {
	struct hold *first;
	uint64_t next_ns;           /* of the next sweep */
	uint32_t refusals[ORIGINS]; /* of the pools, at the last one */
};

/* Appends the payload to the connection's pending notices. Returns false if memory is short. */
bool holds_put(struct serve *serve, const struct now *now, uint32_t connection, struct crate *crate) ON_WORKER;
/* Lets go of what has been sent, and closes subscribers that keep others waiting. */
void holds_sweep(struct serve *serve, const struct now *now) ON_WORKER;
void holds_deinit(struct holds *holds);

#endif
