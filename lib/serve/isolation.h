/*
 * isolation.h - keeps reads of another worker's shard from seeing a part of a step (proto/step.h).
 *
 * Purpose: a shard's owner executes a step without interruption, but other workers read its shard at the same time.
 *   They never wait. They detect two conflicts, and then leave the read to the owner:
 *   1. A lookup has overlapped the publication of a step (store_find). This applies to reads of one key too, because a
 *      step may write a key twice, and two successive reads must not see the new state and then the old one.
 *   2. A step of reads, such as MGET, has overlapped any write of its keys. After the burst the keys are looked up
 *      again. If all are unchanged, they had these values together between the two lookups.
 *   Later reads of the shard follow such a read, so that a client never reads backwards in time.
 * How: a native read is handed over like a write (hand_over.h). The read of a pass is marked, and stays unanswered
 *   in the pass's ask (pass_keep), which then sends it to the owner. So such a pass must be the last of its turn.
 *   Rejected: waiting until the step is published. The owner may be descheduled, or wait for the reader's own step.
 *   A miss goes to the owner in the same way while the key's eviction may be uncommitted (store/absences.h).
 * Reads at replicas have their own check (replica_read.h).
 * Threads: the worker's lcore. Memory: none.
 */
#ifndef SERVE_ISOLATION_H
#define SERVE_ISOLATION_H

#include "serve/read.h"

/* Leaves the read of a pass to its owner. The response stands if there is no memory to ask for it. */
void isolation_defer(struct serve *serve, struct frame *frame, struct request *request, struct response *response);
/* For a read that has missed. Returns its shard as a bit if only the owner may answer it, or else 0. */
uint32_t isolation_doubts_miss(const struct serve *serve, const struct request *request);
/* Call when the burst has run. Defers the steps of reads whose keys have changed, and takes them out of the tally. */
void isolation_validate(struct serve *serve, struct burst *burst, struct read_tally *tally) ON_WORKER;
/* Returns a pass's deferred reads as bits, and removes their marks. */
uint64_t isolation_take_deferred(struct request *requests, uint32_t count);

#endif
