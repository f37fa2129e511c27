/*
 * level.h - enforces consistency levels (proto/level.h) where requests are executed.
 *
 * Writes: the leader refuses a write if the current table has fewer owners in sync than the request's level requires.
 *   Nothing is executed then, and the response names the missing owners. A request without a level gets the node's
 *   configured level.
 * Reads of level one, and plain reads without a level: a replica may answer them (replica_read.h).
 * Reads of level all: the leader reads the key, and then replicates its current state again. The answer waits until all
 *   replicas have confirmed it. A replica that knows a newer table no longer follows this leader, so the read does not
 *   depend on any clock. This also repairs a replica that has lost the key.
 * When replication is turned on in a running cluster, each slot has one replica until the others are resynced. So the
 *   built-in default level is enforced in a slot only after the slot has reached it once. Eligible replicas count for
 *   that, so a node that has just started also knows it.
 * Threads: the worker's lcore, except for serve_ring_level() (serve.h).
 * Cost without replication: one branch for a write, none for a read.
 */
#ifndef SERVE_LEVEL_H
#define SERVE_LEVEL_H

#include "ring/in_sync.h"
#include "serve/state.h"

/*
 * Whether a write's slot has too few replicas in sync, the log has failed, or the write is durable and there is no log
 * (durable.h). If so, sets *response and frees the request's item or upload. `frame` is needed only for an upload.
 */
bool level_refuses(struct serve *serve, const struct now *now, const struct request *request,
    struct response *response) ON_WORKER;

/* Whether a slot has an eligible replica, so that no write may be acknowledged in it (replication/eligible.c). */
static inline bool
level_is_frozen(const struct serve *serve, uint16_t slot)
{
	return serve->ring && ring_is_frozen(&serve->ring->snapshot.table, slot);
}

/* Gives the configured level to the reads that have none. */
void level_set_reads(enum level level, struct request *requests, uint32_t count);
/* The same for a burst's datagrams. A memcached datagram gets no level one, because it is forwarded as a whole. */
void level_set_datagrams(enum level level, struct burst *burst);

/* Whether this node is in sync for a slot that another one leads. */
bool level_is_replica(const struct serve_ring *ring, uint16_t slot);

/*
 * Executes a read of level all on the slot's worker: finds the newest item and stages it again. The frame waits for the
 * commit of that write. If it returns false, *response holds the error.
 */
bool level_read_all(struct serve *serve, const struct now *now, const struct request *request, const struct item **item,
    struct response *response) ON_WORKER;

/* The size of a slot's in-sync set. Without replication, only the first owner counts. */
static inline unsigned
level_synced(const struct serve_ring *ring, uint16_t slot)
{
	return ring->copied ? (unsigned)__builtin_popcount(ring->snapshot.table.synced[slot]) : 1;
}

#endif
