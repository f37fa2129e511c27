/*
 * number.h - numbers for writes of connections, by which they run at most once.
 *
 * Purpose: native clients number their writes themselves (once.h). Redis and memcached clients do not, so their worker does it for them. Then a write may be asked for
 *   again when the answer of the key's leader is lost, or when the slot goes to another leader before the write is committed.
 * When: only where all owners remember each other's writes (ring_snapshot.exact). Nowhere else can anybody tell whether a write was executed.
 * Guards (WATCH, MSETNX) have the number of the first write that they guard. By it the slot's leader knows the first run of a transaction that is asked for
 *   again, and does not take it for somebody else's write (owner.c). A guard that refuses remembers that under this number, too.
 * Not numbered: uploads; and transactions with guards that also read, as nobody can read again what there was then.
 * Threads: the worker's lcore. Memory: in struct serve.
 * Bounds: numbers of NUMBERS_MAX writes in a row can be under way. More are not numbered.
 */
#ifndef SERVE_NUMBER_H
#define SERVE_NUMBER_H

#include "proto/request.h"

enum { NUMBERS_MAX = 1 << 16 };

struct numbers {
	uint64_t client;                  /* this worker, as a client of all nodes */
	uint64_t next, floor;             /* next number; all below the floor are settled */
	uint64_t open[NUMBERS_MAX / 64];  /* by number: not settled */
};

/* `client` is random, and another one for each worker and each life of it. */
void numbers_init(struct numbers *numbers, uint64_t client);
/* Numbers the writes of a pass. */
void numbers_give(struct numbers *numbers, struct request *requests, uint32_t count);
/* They have been answered, or nobody waits for the answers any more. Once more does no harm. */
void numbers_settle(struct numbers *numbers, const struct request *requests, uint32_t count);

#endif
