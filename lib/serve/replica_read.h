/*
 * replica_read.h - a replica answers reads of keys that another node leads.
 *
 * Purpose: with three copies on three nodes, every node has every key. So a read need not be forwarded if this node
 *   knows that its item is the committed one. Whenever there is a doubt, the read goes to the leader, and a counter
 *   records the reason. doc/internals/REPLICATION.md explains why such reads are linearizable.
 * Which reads: those of level one, and those of the default level that are plain: a parser has marked them with
 *   REQUEST_ANY_COPY, or they are native GETs. The default level also needs the leader's grant
 *   (replication/read_grants.h), and an item that neither expires soon nor awaits a delayed flush.
 * Misses and large values always go to the leader, because a replica evicts, expires and flushes at its own moments.
 * Order: read_order.h decides which of these reads may stay beside requests that are forwarded.
 * How: replica_choose() picks the reads that may stay, and replica_look_up() finds their items. The second result
 *   holds only for the current burst, so a pass that has waited looks again. The answer then needs a lease like any
 *   other (commit_wait.h).
 * Threads: the worker's lcore. Memory: none. Sets of requests have bit i for requests[i].
 */
#ifndef SERVE_REPLICA_READ_H
#define SERVE_REPLICA_READ_H

#include "serve/state.h"

/*
 * Returns the reads among `foreign`, the requests for other nodes, that this node may try to answer. With `may_stay`
 * false there are none. The other reads will be forwarded whatever happens later.
 */
uint64_t replica_choose(const struct serve *serve, struct request *requests, uint64_t foreign, bool may_stay);
/* Returns those of the `chosen` reads that are answered here. They have REQUEST_AT_REPLICA and their item. */
uint64_t replica_look_up(struct serve *serve, struct request *requests, uint64_t chosen) ON_WORKER;
/* Sends reads to the leader after all, in order to keep their place. */
void replica_give_up(const struct serve *serve, struct request *requests, uint64_t reads);
/* Counts a read with REQUEST_AT_REPLICA, also for eviction at its leader. */
void replica_count_read(struct serve *serve, const struct request *request) ON_WORKER;

/* The table has changed. Tells the shard in which slots its evictions must be replicated (store/absences.h). */
void replica_see_table(struct serve *serve) ON_WORKER;
/* The leader has refused a CAS. Replicates the key again if the client may have read another version at a replica. */
void replica_mend_version(struct serve *serve, const struct now *now, const struct request *request,
    struct response *response) ON_WORKER;

#endif
