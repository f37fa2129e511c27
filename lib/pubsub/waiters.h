/*
 * waiters.h - the connections of one worker that are in a blocking pop, and when each of them tries again.
 *
 * Purpose: no element is ever reserved or handed over. A waiter repeats an ordinary pop
 *   (proto/resp/delegate/blocking.h), so a message that is lost or needless only costs time.
 * How: each key has a queue of waiters for each type. A waiter enters the queues before its first try, so it misses no
 *   message. Three things wake it:
 *   - A MESSAGE_READY (awaited.h) *calls* the first of a queue.
 *   - A waiter that was called and leaves calls the next one, because there may be more elements.
 *   - Its timer: at its deadline, and every WAITER_POLL_MS if it is the first of a queue, or the first one is stuck.
 * Sharing: a try consists of *checks*, which are requests to the leader of one key or of all. A queue remembers that a
 *   check has found its key empty, until the next call. A waiter that goes by key skips such a key, and *follows* a
 *   check that is under way for a key that had no element before. So idle waiters cost no more checks than one does.
 * Streams: the consumers of each group have a queue, and take turns like pops. Those who *only read* share one, but
 *   each has its own ids. So a message calls them all, each makes its own checks, and each polls now and then.
 * Timeout: a waiter gives up only when each key was found empty by a check that began after the waiter did.
 * Threads: the worker's lcore.
 * Memory: tables that are mapped on first use, and pubsub_take() for each waiter and queue. The keys are borrowed.
 * Invariants: 1. Exactly the waiters that are ASLEEP or PAUSED have a timer. 2. A queue is never empty.
 *   3. A queue with followers has a checker, which is WOKEN or TRYING.
 */
#ifndef PUBSUB_WAITERS_H
#define PUBSUB_WAITERS_H

#include "base/wheel.h"
#include "pubsub/awaited.h"

enum { WAITER_BUCKETS = 1 << 14 };

enum waiter_state {
	WAITER_NONE,
	WAITER_TRYING, /* its check is under way */
	WAITER_ASLEEP, /* between tries */
	WAITER_WOKEN,  /* it needs a turn, for a check or for its timeout */
	WAITER_PAUSED, /* within a try: it follows another waiter's check, or is about to repeat its own */
};

/* These numbers travel between nodes. */
enum waiter_try {
	TRY_NONE = 0,  /* the command may not wait */
	TRY_FIRST = 1,
	TRY_AGAIN = 2, /* a key of another type counts as empty now */
	TRY_LOOK = 3,  /* likewise, and it only reads */
};

enum check_result {
	CHECK_EMPTY,
	CHECK_OTHER_TYPE, /* that is as good as empty, except for a first try */
	CHECK_HAS_SEEN,   /* there is an element to try for */
	CHECK_BUSY,       /* too much is in flight; the check is repeated soon */
	CHECK_FAILED,     /* for a reason that may pass; the waiter sleeps */
	CHECK_FINAL,      /* the pop has its reply, and the waiter is about to leave */
};

struct wait_queue;

/* A waiter's place in the queue of one key. */
struct wait {
	struct wait_queue *queue;
	struct wait *older, *newer; /* in a circle */
	struct waiter *waiter;
	struct view key;
};

/* What a waiter wants of its keys. Each kind has its own queues. */
struct wait_kind {
	uint64_t group; /* of a stream's consumer, from waiters_group(); else 0 */
	uint8_t type;   /* enum value_type */
	bool is_stream;
};

/* All zero for a connection that has never waited. */
struct waiter {
	struct wait *waits;
	struct waiter *next_woken;
	uint64_t began_ns, deadline_ns;
	uint64_t awake_ns;        /* when its present check was due */
	uint64_t trusts_ns;       /* its present try relies on checks that began at this time or later */
	uint64_t oldest_ns;       /* when the oldest of these began */
	uint64_t calls_before;    /* waiters.calls when its present check was due */
	struct wait_kind kind;
	struct wheel_node timer;
	uint32_t count, size;     /* of `waits` */
	uint32_t next_key;        /* of `waits`, if it goes by key; else 0 */
	uint8_t state;            /* enum waiter_state */
	uint8_t next_try;         /* enum waiter_try; TRY_NONE: its time is over */
	bool goes_by_key;         /* a try has a check for each key */
	bool lacks_deadline;      /* the reply to its first check will tell the timeout */
	bool is_called;           /* a key may have got elements since its present try began */
	bool must_pass_on;        /* it was called, and has not found all keys empty since */
	bool is_listed;           /* among the woken */
	bool follows;             /* the check of its next key */
	bool is_unblocked, fails; /* by CLIENT UNBLOCK: it makes no further check; its reply is an error */
	bool has_slept;           /* so it counts as blocked */
};

struct waiters {
	/* set once */
	struct pubsub *pubsub;
	struct waiter *table;     /* by index of connection */
	struct wait_queue **buckets;
	bool *is_in_use;          /* the worker's; set when a waiter enters */
	/* owner lcore */
	struct waiter *first_woken, *last_woken;
	uint64_t now_ns;          /* as last told */
	uint64_t calls;           /* of all queues so far */
	bool has_served;          /* a held reply may be free now; the caller clears it */
	struct wheel timers;      /* in milliseconds */
};

/* Whether the waiter's connection has nothing to do. */
static inline bool
waiter_rests(const struct waiter *waiter)
{
	return waiter->state == WAITER_ASLEEP || waiter->state == WAITER_PAUSED;
}

static inline bool
waiter_only_reads(const struct waiter *waiter)
{
	return waiter->kind.is_stream && waiter->kind.group == 0;
}

/* Returns false if memory is short. */
bool waiters_init(struct waiters *waiters, struct pubsub *pubsub, uint32_t connections_max, bool *is_in_use);
void waiters_deinit(struct waiters *waiters);

/* --- for the protocol ------------------------------------------------------------------------- */

/* Makes room for up to `keys` calls of waiter_add_key(). Both return false if memory is short. */
bool waiter_enter(struct waiters *waiters, struct blocks *blocks, struct waiter *waiter, const struct now *now,
    struct wait_kind kind, uint32_t keys);
/* Stands for a group's name, and is not 0. */
uint64_t waiters_group(const struct waiters *waiters, struct view name);
bool waiter_add_key(struct waiters *waiters, struct blocks *blocks, struct waiter *waiter, struct view key);
/* 0 means no timeout. */
void waiter_set_timeout(struct waiter *waiter, uint64_t timeout_ms);
/* Begins the first try. Unless the waiter goes by key, it is WOKEN then. */
void waiter_start(struct waiters *waiters, struct waiter *waiter);
enum waiter_try waiter_begin_check(struct waiter *waiter);
void waiter_end_check(struct waiters *waiters, struct waiter *waiter, const struct now *now, enum check_result result);
/* Does nothing for a connection that does not wait. */
void waiter_leave(struct waiters *waiters, struct blocks *blocks, struct waiter *waiter);

/* --- for the worker --------------------------------------------------------------------------- */

void waiters_hear(struct waiters *waiters, const struct now *now, const struct message *message);
/* The next waiter that should look at its keys, or NULL. The caller calls waiter_poll() or waiter_sleep(). */
struct waiter *waiters_next_due(struct waiters *waiters, const struct now *now);
/* Begins a try that relies on no check from before this poll. */
void waiter_poll(struct waiters *waiters, struct waiter *waiter, enum waiter_try next_try);
void waiter_sleep(struct waiters *waiters, struct waiter *waiter);
/* Ends the wait as if its time were over. A check that is under way may still succeed. False: there is no wait. */
bool waiter_unblock(struct waiters *waiters, struct waiter *waiter, const struct now *now, bool fails);
/* The next waiter whose connection needs a turn, or NULL. */
struct waiter *waiters_next_woken(struct waiters *waiters);

#endif
