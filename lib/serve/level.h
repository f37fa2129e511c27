/*
 * level.h - consistency levels (proto/level.h) where requests are executed.
 *
 * Purpose:
 *   Writes: the leader refuses a write if fewer of the slot's owners are in sync, by the table in force, than the request's level wants. Nothing is executed
 *     then. The response names the owners that are missing. A request without a level has that of the node's configuration.
 *   Reads of level one: a replica in sync answers from what it has, if that is committed (proto/replica.h). What it does not find, or does not know to be
 *     committed, it asks the leader for, as every node does with another node's keys. The answer needs a lease like all others (commit_wait.h), so a
 *     node that was cut off does not tell old values for ever.
 *   Reads of level all: the leader reads, and then sends the replicas what it has of the key once more. The answer waits until all of them have that. A replica
 *     that knows a newer table does not follow this leader any more, so nobody has to trust a clock. The same repairs a replica that has lost the key.
 * When copies begin in a running cluster, each slot has one replica until the others are filled. So a level that no request names is demanded in a slot only
 *   after it was reached there once. Eligible replicas count for that, so a node that has just started knows it too.
 * Threads: the worker's lcore, but for serve_ring_level() (serve.h).
 * Cost without copies: one branch for a write, none for a read.
 */
#ifndef SERVE_LEVEL_H
#define SERVE_LEVEL_H

#include "ring/in_sync.h"
#include "serve/state.h"

/*
 * Whether a write has too few replicas. Then *response says so, and the request's item or upload is given back.
 * `frame` is needed only for an upload.
 */
bool level_refuses(struct serve *serve, const struct now *now, const struct frame *frame, const struct request *request,
    struct response *response) ON_WORKER;

/* Whether a slot has an eligible replica, so that no write may be acknowledged in it (replication/eligible.c). */
static inline bool
level_is_frozen(const struct serve *serve, uint16_t slot)
{
	return serve->ring && ring_is_frozen(&serve->ring->snapshot.table, slot);
}

/* Gives reads without a level that of the configuration. */
void level_set_reads(enum level level, struct request *requests, uint32_t count);

/* A read of a slot that another node leads: whether this replica answers it, in this burst. Its item is in request->item then. */
bool level_reads_here(const struct serve *serve, struct request *request) ON_WORKER;

/*
 * A read of level all, at the slot's worker: finds the newest item, and stages it once more. False: *response says why not. The frame waits for this
 * write.
 */
bool level_read_all(struct serve *serve, const struct now *now, const struct request *request, const struct item **item,
    struct response *response) ON_WORKER;

/* Owners that have everything of a slot. Without copies it is the first one alone. */
static inline unsigned
level_synced(const struct serve_ring *ring, uint16_t slot)
{
	return ring->copied ? (unsigned)__builtin_popcount(ring->snapshot.table.synced[slot]) : 1;
}

#endif
