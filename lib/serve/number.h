/*
 * number.h - sequence numbers for the writes of connections, so that each write runs at most once.
 *
 * Purpose: native clients number their writes for deduplication (once.h). Redis and memcached clients do not, so their
 *   worker does it for them. A write can then be retried when the leader's answer is lost, or when the slot moves to
 *   another leader before the write is committed.
 * When: only if all owners replicate their deduplication entries (ring_snapshot.exact). Otherwise no node can know
 *   whether a write was executed.
 * Guards (WATCH, MSETNX) get the number of the first write that they guard. The leader thereby recognises the first run
 *   of a retried transaction, and does not mistake it for another client's write (owner.c). A guard that fails records
 *   its failure under this number too.
 * Not numbered: uploads, and guarded transactions that also read, because a retry could not repeat those reads.
 * Threads: the worker's lcore. Memory: in struct serve.
 * Bounds: the unsettled numbers span at most NUMBERS_MAX. Further writes are not numbered.
 */
#ifndef SERVE_NUMBER_H
#define SERVE_NUMBER_H

#include "proto/request.h"

enum { NUMBERS_MAX = 1 << 16 };

struct numbers {
	uint64_t client;                  /* this worker's client id on all nodes */
	uint64_t next, floor;             /* next number; all below the floor are settled */
	uint64_t open[NUMBERS_MAX / 64];  /* one bit per number that is not settled */
};

/* `client` must be random, and different for each worker and each process instance. */
void numbers_init(struct numbers *numbers, uint64_t client);
/* Numbers the writes of a pass. */
void numbers_give(struct numbers *numbers, struct request *requests, uint32_t count);
/* Settles requests that were answered or abandoned. Settling a request twice is harmless. */
void numbers_settle(struct numbers *numbers, const struct request *requests, uint32_t count);

#endif
