/*
 * waiters.h - the connections of one worker that are in a blocking pop, and when each of them tries again.
 *
 * Purpose: no element is ever reserved or handed over. A waiter repeats an ordinary pop
 *   (proto/resp/delegate/blocking.h), so a message that is lost or needless only costs time.
 * How: each key has a queue of waiters for each type. A waiter enters the queues before its first try, so it misses no
 *   message. Three things wake it:
 *   - A MESSAGE_READY wakes the first of a queue. A key's leader publishes it when the key is created, if a waiter on
 *     any node has looked for the key within WANTED_MS.
 *   - A waiter that was woken and leaves wakes the next one, because there may be more elements.
 *   - Its timer: at its deadline, and every WAITER_POLL_MS if it is the first of a queue, or the first one is stuck.
 * Threads: the worker's lcore; `wanted` is shared through the broker.
 * Memory: tables that are mapped on first use, and pubsub_take() for each waiter. The keys are borrowed.
 * Invariants: 1. Exactly the waiters that are ASLEEP have a timer. 2. Only the first of a queue is in a bucket.
 */
#ifndef PUBSUB_WAITERS_H
#define PUBSUB_WAITERS_H

#include "base/now.h"
#include "base/wheel.h"
#include "pubsub/pubsub.h"

enum { WAITER_POLL_MS = 500, WANTED_MS = 4 * WAITER_POLL_MS, WAITER_BUCKETS = 1 << 14 };

enum waiter_state { WAITER_NONE, WAITER_TRYING, WAITER_ASLEEP, WAITER_WOKEN };

/* These numbers travel between nodes. */
enum waiter_try {
	TRY_NONE = 0,  /* the command may not wait */
	TRY_FIRST = 1,
	TRY_AGAIN = 2, /* a key of another type counts as empty now */
	TRY_LOOK = 3,  /* likewise, and it only reads */
};

/* A waiter's place in the queue of one key. */
struct wait {
	struct wait *next_in_bucket;
	struct wait *older, *newer; /* in a circle */
	struct waiter *waiter;
	struct view key;
	uint32_t hash;
	bool is_first;
};

/* All zero for a connection that has never waited. */
struct waiter {
	struct wait *waits;
	struct waiter *next_woken;
	uint64_t began_ns, deadline_ns;
	uint64_t awake_ns;        /* when its present try was due */
	struct wheel_node timer;
	uint32_t count, size;     /* of `waits` */
	uint32_t next_key;        /* of `waits`, if it goes by key; else 0 */
	uint8_t state;            /* enum waiter_state */
	uint8_t next_try;         /* enum waiter_try */
	uint8_t type;             /* enum value_type */
	bool goes_by_key;         /* a try has a request for each key */
	bool is_called;           /* a key may have got elements since its present try began */
	bool must_pass_on;        /* it was called, and has not found all keys empty since */
	bool is_listed;           /* among the woken */
};

struct waiters {
	/* set once */
	struct pubsub *pubsub;
	struct waiter *table;     /* by index of connection */
	struct wait **buckets;
	bool *is_in_use;          /* the worker's; set when a waiter enters */
	/* owner lcore */
	struct waiter *first_woken, *last_woken;
	uint64_t now_ns;          /* as last told */
	struct wheel timers;      /* in milliseconds */
};

/* Returns false if memory is short. */
bool waiters_init(struct waiters *waiters, struct pubsub *pubsub, uint32_t connections_max, bool *is_in_use);
void waiters_deinit(struct waiters *waiters);

/* --- for the protocol ------------------------------------------------------------------------- */

/* Makes room for up to `keys` calls of waiter_add_key(). Returns false if memory is short. */
bool waiter_enter(struct waiters *waiters, struct blocks *blocks, struct waiter *waiter, const struct now *now,
    uint8_t type, uint32_t keys);
void waiter_add_key(struct waiters *waiters, struct waiter *waiter, struct view key);
enum waiter_try waiter_begin_try(struct waiter *waiter);
/* Goes on with the try after an empty key. Returns false if that was the last one. */
bool waiter_skip_key(struct waiters *waiters, struct waiter *waiter);
/* The try has taken nothing. With `has_seen` there is an element to try for. */
void waiter_end_try(struct waiters *waiters, struct waiter *waiter, const struct now *now, bool has_seen);
/* Does nothing for a connection that does not wait. */
void waiter_leave(struct waiters *waiters, struct blocks *blocks, struct waiter *waiter);

/* --- for the worker --------------------------------------------------------------------------- */

void waiters_hear(struct waiters *waiters, const struct message *message);
/* The next waiter that should look at its keys, or NULL. The caller wakes it, or calls waiter_sleep(). */
struct waiter *waiters_next_due(struct waiters *waiters, const struct now *now);
void waiter_wake(struct waiters *waiters, struct waiter *waiter, enum waiter_try next_try);
void waiter_sleep(struct waiters *waiters, struct waiter *waiter);
/* The next waiter whose connection needs a turn, or NULL. */
struct waiter *waiters_next_woken(struct waiters *waiters);

/* --- for a key's leader ----------------------------------------------------------------------- */

void waiters_want(const struct waiters *waiters, const struct now *now, struct view key);
/* May be true of other keys too. */
bool waiters_is_wanted(const struct waiters *waiters, const struct now *now, struct view key);
/* Tells the waiters of all nodes that a key has become a collection, unless the ring is crowded. */
void waiters_announce(struct waiters *waiters, struct view key, uint8_t type);

#endif
