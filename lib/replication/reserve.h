/*
 * reserve.h - a leader reserves room for a large write at all owners in sync, before its worker stages the write.
 *
 * Purpose: each leader knows only its own room, and a replica cannot refuse a staged write. It cannot make that write
 *   wait either: two leaders would wait for each other, and the removals in their streams would wait behind them.
 * How: the leader asks one owner after the other, itself included, in the order of their ids (reserve.c). So no two
 *   writes wait for each other, and the first owner decides which one gets the last room. An owner gives *grants*
 *   (grants.c). It takes them in turn, as many as it can buffer, and its worker makes the room (store/reservation.h).
 *
 *       leader n2                  n1                 n3
 *       REPL_RESERVE        ->     evicts
 *                           <-     REPL_RESERVED
 *       reserves at itself
 *       REPL_RESERVE        ------------------->      evicts
 *                           <-------------------      REPL_RESERVED
 *       stages, sends and commits the write
 *       REPL_RELEASE        ->     ------------>
 *
 * Failures: the leader repeats its request and renews its grants, which lapse otherwise. A new table voids a
 *   reservation that no write uses yet. No write is lost for lack of one: a takeover has none, and
 *   may take a replica over its budget (store/protection.h).
 * Threads: the control core's. Memory: struct replication's.
 */
#ifndef REPLICATION_RESERVE_H
#define REPLICATION_RESERVE_H

#include "ring/table.h"
#include "store/reservation.h"

/* As the leader: what the ticket of one worker has got so far. */
struct repl_reserve {
	uint64_t ticket;  /* the last one that was begun */
	uint64_t run;     /* 0: no owner is asked or holds room */
	uint64_t owners[RING_OWNERS_MAX]; /* ids, ascending */
	uint64_t repeat_ns;
	uint8_t count, granted; /* the owner at index `granted` is being asked */
};

/* As an owner. Its index is the number of its reservation in the worker's shard. */
struct repl_grant {
	struct room_need need;
	uint64_t leader, run; /* leader 0: the entry is free */
	uint64_t order;       /* of arrival */
	uint64_t lapse_ns, poll_ns;
	uint8_t stream;
	uint8_t verdict;      /* enum room_verdict */
	bool has_turn, is_with_worker, is_answer_due;
	bool has_ended;       /* only the worker has yet to learn that */
};

struct repl_room {
	struct repl_reserve reserves[WORKER_MAX];
	struct repl_grant grants[RESERVATION_OWN];
	uint64_t arrivals;
	uint32_t grant_count; /* the entries from this index on are free */
	uint32_t tickets;     /* bit w: the ticket of worker w is not released */
};

/* For each peer; by stream. */
struct repl_peer_room {
	uint32_t asks_due, releases_due;
	uint64_t release_runs[WORKER_MAX];
	uint64_t ended_runs[WORKER_MAX]; /* of the peer's reservations here, because messages overtake each other */
};

#endif
