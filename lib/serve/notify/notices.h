/*
 * notices.h - queues for what connections are told without having asked: invalidations and published messages.
 *
 * Purpose: a connection's output can be written only in its turn, and not into a reply that is half composed. So a
 *   notice waits in the connection's queue, and the connection is scheduled for a turn. A client that does not read
 *   gets no turns, and its queue grows.
 * Loss: a connection that cannot get a notice is reset at once. Clients drop their caches and subscribe again then.
 * Threads: the worker's lcore. Memory: a struct for each connection, mapped on first use, and the connections' blocks.
 * Invariants: 1. `waiting` counts the queues that have notices or are lost. 2. `held` is the memory of all queues.
 *   3. Exactly the queues of more than NOTICES_FEW bytes beside crates, at their last change, are in the list
 *   `slowest`, in the order in which they grew so.
 * Bounds: notices_subscriber_max() for one queue. If all take more than notices_memory_max(), those in `slowest`
 *   are closed, from the first on. NOTICES_WAKES connections get a turn in a round.
 */
#ifndef SERVE_NOTIFY_NOTICES_H
#define SERVE_NOTIFY_NOTICES_H

#include "serve/serve.h"

enum { NOTICES_SUBSCRIBER_DEFAULT = 32 << 20 };
enum { NOTICES_FEW = 16 << 10, NOTICES_WAKES = BURST_MAX / 2 };

struct stream;

/* All zero for a connection that has never had a notice. */
struct notice_queue {
	struct outq pending;
	struct outq deferred;   /* notices that wait for the reply to the connection's own write */
	struct notice_queue *next_scheduled;
	struct notice_queue *slower, *faster;
	uint64_t barrier;       /* for messages.h */
	uint64_t crate_bytes;  /* these two for holds.h, also of an earlier connection with this index */
	uint64_t progress_ns;
	bool is_scheduled;
	bool is_slow;           /* it is in `slowest` */
	bool is_lost;
	bool is_paused;         /* the connection waits for a turn, even without notices */
};

struct notices {
	struct notice_queue *queues; /* by index of connection */
	struct notice_queue *first_scheduled, *last_scheduled;
	struct notice_queue *slowest, *newest_slow;
	uint32_t waiting;
	bool is_detached;            /* in the last round (detached.h) */
	uint64_t held;
};

/* What one subscriber may leave unread. */
uint32_t notices_subscriber_max(const struct serve *serve);
/*
 * What the queues may take, or the shared copies of messages, while the other of the two takes `other_bytes`. Each has
 * a quarter of the blocks, and together they have room for one subscriber's limit.
 */
uint64_t notices_memory_max(const struct serve *serve, uint64_t other_bytes);

/*
 * These two enclose each addition to a queue that is not lost. The connection is closed, and counted under `reason`, if
 * the addition has failed or the queue is too long now. Crates do not count for that.
 */
void notices_begin(struct notices *notices, const struct notice_queue *queue);
void notices_end(struct serve *serve, struct notice_queue *queue, enum counter reason, bool has_failed) ON_WORKER;
/* Closes a connection that is not lost yet, and counts that. */
void notices_lose(struct serve *serve, struct notice_queue *queue, enum counter reason) ON_WORKER;
/* The same for a subscriber that reads too slowly. */
void notices_lose_subscriber(struct serve *serve, struct notice_queue *queue) ON_WORKER;
/* The same for the first of `slowest`. Returns false if there is none. */
bool notices_lose_slowest(struct serve *serve) ON_WORKER;

void notices_schedule(struct notices *notices, struct notice_queue *queue);
/* Adds scheduled connections to burst->resumed, or to burst->resets. */
void notices_wake(struct serve *serve, struct burst *burst) ON_WORKER;
/* Moves queued notices to the connection's output, unless a reply is half composed. */
void notices_deliver(struct serve *serve, struct turn *turn, const struct stream *stream) ON_WORKER;
/* For a connection that has ended. */
void notices_discard(struct serve *serve, uint32_t connection) ON_WORKER;

#endif
