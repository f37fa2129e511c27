/*
 * once.h - at-most-once: what became of each write that a client numbered.
 *
 * Purpose: a client repeats a write whose answer was lost, and the network may
 *   repeat any frame. A write named by (client, sequence) is executed at most
 *   once by its shard's owner; its result is replayed when it comes again.
 *
 * The rules, in this order, for a write (client, sequence, floor):
 *   1. The client's floor rises to `floor`, or to ONCE_WINDOW_MAX below the write,
 *      whichever is more, and never falls. A write below the floor answers
 *      OUTCOME_UNKNOWN and is not executed.
 *   2. A write that is remembered answers its result and is not executed.
 *   3. Any other is executed and remembered, whatever its result; but for BUSY and
 *      UPLOAD_INCOMPLETE, which ask for the same write again.
 *   When room for a result is needed, results below their client's floor go
 *   first: no one will ask. If there are none, the oldest of eight goes, and its
 *   client's floor rises above it, so that rule 1 holds for what was forgotten.
 *   A client not heard of for ONCE_IDLE_MS is forgotten altogether. Hence the
 *   sender's part: no write may be repeated later than ONCE_IDLE_MS after the client's
 *   last write. When ONCE_PROBES neighbours are all clients heard of since, a new
 *   client is answered BUSY.
 *   A replayed GAT answers the value as it is now: its touch happened once. What was there before a write is remembered for a moment (previous.h).
 * With copies, results travel with their writes: each owner of a slot remembers what its leader remembers, so that the next leader knows what was
 *   executed (once_learn). While an owner is not known to replicate, the answer is OUTCOME_UNKNOWN instead
 *   (commit_wait.h).
 *   After a restart nothing is remembered: cookies of the earlier boot are refused
 *   as STALE_BOOT before anything is executed (admit.h).
 * How: an open-addressed table of clients with a bounded probe, entries never
 *   emptied, only replaced; an 8-way set-associative table of results, with the
 *   tags of a set in one cache line.
 * Rejected: a window of results for each client: room for the widest pipeline times
 *   every CLI call. A filter of forgotten clients: it fills as well, only later.
 * Threads: the owner's lcore. Memory: fixed, from once_create:
 *   ONCE_CLIENTS * 32 B + ONCE_RESULTS * 42 B = 3.6 MiB.
 * Invariants: 1. a result's client is the entry it points to, if generations agree.
 *   2. (client, sequence) stands in at most one result.
 */
#ifndef SERVE_ONCE_H
#define SERVE_ONCE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"
#include "base/now.h"
#include "base/outcome.h"
#include "ring/slot.h"

enum {
	/* Simulated: to load 0.7 no new client finds so many neighbours taken; at 0.8 one in 60. */
	ONCE_PROBES = 64,
	/* Tags of a set fill one cache line. */
	ONCE_WAYS = 8,
};

/* What is replayed. */
struct once_result {
	uint64_t version; /* 0: the answer had no item */
	uint64_t number;
	uint8_t status;   /* enum op_status */
};

enum once_verdict {
	ONCE_RUN,    /* execute, then once_tell */
	ONCE_REPLAY, /* *result is the answer */
	ONCE_UNKNOWN,
	ONCE_FULL,
};

struct once;

/* NULL: no memory. The seed spreads clients unpredictably. */
struct once *once_create(uint64_t seed);
void once_destroy(struct once *once);

/* Brings near what once_ask will look at: some hundred cycles before it is asked. */
void once_prefetch(const struct once *once, uint64_t client, uint64_t sequence);

enum once_verdict once_ask(struct once *once, const struct now *now, uint64_t client, uint64_t sequence,
    uint64_t floor, struct once_result *result);

/*
 * After once_ask() has answered ONCE_RUN: whether an earlier write of that client cannot run here any more. *stamp is
 * that of its result, or UINT64_MAX if it is below the floor.
 */
bool once_has_passed(const struct once *once, uint64_t sequence, uint64_t *stamp);

/* Results that will be remembered later have higher stamps; none that is remembered now has one. */
uint64_t once_stamp(const struct once *once);
/* The stamp of the result that once_ask() has replayed last. */
uint64_t once_replayed(const struct once *once);

/* Remembers the result of the write that once_ask has just told to run. */
void once_tell(struct once *once, uint64_t client, uint64_t sequence, const struct once_result *result);

/* With copies. */

/* The slot of the result that once_tell() has just remembered. Returns its client's floor. */
uint64_t once_place(struct once *once, uint16_t slot);
/* What a slot's leader says of a write: its result, or that there was no such write after all. */
void once_learn(struct once *once, const struct now *now, uint16_t slot, const struct outcome *outcome);
/* What this node can say of a write to all owners of its slot: the result, OUTCOME_UNKNOWN if it was forgotten, or that it knows of no such write. */
void once_recall(const struct once *once, uint64_t client, uint64_t sequence, struct outcome *outcome);
/* Forgets the results of some slots. */
void once_clear(struct once *once, const struct slot_set *slots);
/* The next result of some slots, among those from *at, 0 at first, to `end`, at most ONCE_RESULTS; false: there is none, and *at is `end`. */
bool once_next(const struct once *once, const struct slot_set *slots, uint32_t *at, uint32_t end, uint16_t *slot, struct outcome *outcome);
/*
 * Likewise the next client's floor, from *at to ONCE_CLIENTS. once_next() omits settled results, and a late copy of
 * such a write must not run at a node that has never seen it.
 */
bool once_next_floor(const struct once *once, const struct now *now, uint32_t *at, struct outcome *outcome);

#endif
