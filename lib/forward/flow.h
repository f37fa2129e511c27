/*
 * flow.h - flow control (backpressure) for the batches that a node forwards to other nodes.
 *
 * Purpose: a few short commands can ask for many megabytes. If they all travelled at once, they would fill the link
 *   and the asking node's memory, and every other client's request would wait behind them. So large transfers take
 *   turns within a window of bytes for each member and direction. Small ones never wait here.
 * Requests: a batch of more than FLOW_SMALL bytes is held until the window has room. Its answer frees that room.
 * Answers: only the owner knows their size. It executes the whole batch at once, so order and atomicity do not depend
 *   on pacing. If the values exceed FLOW_SMALL bytes, it keeps them pinned and reports their size (held.c). The asking
 *   node pulls them one message at a time, and the call goes to the end of the queue after each message:
 *
 *       asker                              owner
 *       CALL_BATCH, 9 GETs of 100 kB  ->
 *                                     <-   CALL_HELD, 900 kB
 *       CALL_PULL                     ->
 *                                     <-   CALL_BATCH_ANSWER with 5 values; CALL_HELD, 400 kB
 *       CALL_PULL                     ->
 *                                     <-   CALL_BATCH_ANSWER with 4 values
 *
 *   A node with only one job allows the first message in advance (CALL_EAGER), which saves the first round trip.
 * Memory: a pass is answered as a whole, so its values stay in the core's blocks until the last one has arrived. If
 *   all jobs pulled in turns, they could fill the blocks before any of them is complete. So above a quarter of the
 *   blocks only one job, the favoured one, continues to pull, and so do jobs that lack only one message.
 * Deadlines: a job's deadline starts again when an answer arrives for it, or for a call that is ahead of it at the same
 *   member. A held call has no deadline. It fails when a transfer to or from its member times out.
 * Rejected: reading large values again when there is room. A pipeline or a transaction would then see later writes.
 * Threads: the control core's. Bounds: a window is exceeded by at most one message.
 */
#ifndef FORWARD_FLOW_H
#define FORWARD_FLOW_H

#include "base/now.h"
#include "ring/table.h"

enum {
	/* Bytes of values. Both leave room for the heads of 64 responses in a block of a power of two. */
	FLOW_SMALL = 60 << 10,
	FLOW_MESSAGE = 508 << 10, /* a larger value has a message of its own */
	/* Two of the largest messages fit, so that one is prepared while the other travels. */
	FLOW_SEND_WINDOW = 1536 << 10,
	FLOW_PULL_WINDOW = 2 * FLOW_MESSAGE,
};

/* Workers do not report that they have returned memory, so held calls are looked at this often. */
#define FLOW_POLL_NS NS_PER_MS
/* A held call reminds the owner this often that its values are still wanted, */
#define FLOW_KEEP_NS (500 * NS_PER_MS)
/* and the owner drops them after this time without a pull or a reminder. */
#define FLOW_HOLD_NS (2 * NS_PER_SEC)

struct forward_call;
struct forward_job;

/* The flow control state of a call. */
struct flow_call {
	struct forward_call *before, *after; /* in the queue of held calls */
	uint64_t asked_ns;                   /* when its request, last pull or last reminder was sent */
	uint32_t bytes;                      /* held: size of its request, or of the values that the owner has */
	uint32_t *window;                    /* the window that it uses or waits for; NULL: none */
	uint32_t charge;                     /* bytes that it has in that window */
	uint16_t node;                       /* node index of its member, while it has a window */
	bool held;
};

struct flow {
	struct forward_call *first, *last;  /* held calls, in the order of their turns */
	const struct forward_job *favoured; /* NULL: none */
	uint64_t due_ns;                    /* when to look at held calls next */
	uint32_t sending[RING_MEMBERS_MAX], pulling[RING_MEMBERS_MAX]; /* bytes in flight, by node index */
	uint64_t silent[RING_MEMBERS_MAX / 64]; /* by node index: a transfer has just timed out */
};

#endif
