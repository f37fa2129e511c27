/*
 * waitlist.h - operations of batches that wait for room in their lane's window.
 *
 * Purpose: a batch may be larger than the windows. Its operations wait in one queue for each lane, so that a silent
 *   node delays only its own keys. All of them give up when their group has had no answer for deadline_us, and so a
 *   batch to a stopped node takes one timeout, whatever its size. While no host has an address, all wait in queue 0.
 * Threads: the handle's. Memory: the group's owner provides a waiter for each operation.
 * Invariants: 1. A waiter is in one queue, in a lane or an errand, or has ended. 2. handle->pending counts those
 *   that have not ended.
 */
#ifndef CLIENT_WAITLIST_H
#define CLIENT_WAITLIST_H

#include "client/slipring.h"

/* Lanes share queues by their numbers. That only costs time, and only with more lanes than this. */
enum { WAITLIST_QUEUES = 64 };

/* What slipring_levels and slipring_durable have set. */
struct guarantees {
	uint8_t read_level, write_level; /* enum slipring_level */
	bool durable;
};

struct waiter {
	struct waiter *next;
	struct group *group;
};

/* Operations that share a deadline. The owner sets the first four members, and embeds the group in its own state. */
struct group {
	/* Fills in operation `index`, without a completion. It may be called more than once for an index. */
	void (*describe)(const struct group *group, size_t index, struct slipring_request *request);
	/* Called once for each operation, when `left` no longer counts it. The handle's error explains a failure. */
	void (*complete)(struct group *group, size_t index, const struct slipring_result *result);
	struct waiter *waiters;
	size_t left;          /* operations that have not ended */
	struct slipring *handle;
	struct guarantees guarantees;
	uint64_t progress_ns; /* the start, or the last answer */
	uint64_t postponed_ns; /* when progress_ns was last moved (away.c) */
	bool is_cancelled;    /* set together with has_cancelled; the next step ends its operations */
};

struct waitlist {
	struct waiter *first[WAITLIST_QUEUES], *last[WAITLIST_QUEUES];
	uint64_t occupied; /* a bit for each queue that is not empty */
	bool has_cancelled;
};

/* Queues all operations of a group. The invalid ones end before it returns. */
void waitlist_add(struct slipring *handle, struct group *group);
/* Ends what cancelled groups have in the lanes. Their waiters in the queues end when they are first in line. */
void waitlist_cancel(struct slipring *handle);
/* Hands on what has room, and ends what is overdue. Returns the next deadline, or UINT64_MAX. */
uint64_t waitlist_step(struct slipring *handle, uint64_t now_ns);
/* Ends all that waits as CANCELLED. */
void waitlist_close(struct slipring *handle);

#endif
