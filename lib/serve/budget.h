/*
 * budget.h - bounds the work that one client gets from a worker in one round, and the bytes that it has staged.
 *
 * Purpose: a short request can cause much work. HSET, APPEND or TOUCH copy the whole item (a "rewrite"), and with
 *   replicas each copy is staged and sent. HGET and HSCAN read the whole hash while the reply is composed. A pipeline
 *   of such requests must slow down its own client only, and must not delay heartbeats.
 * Work is counted in bytes that are read or copied, and is estimated from the sizes of the items before anything runs.
 *   A frame with at most WORK_LIGHT of work always runs at once. A heavier frame runs in slices of WORK_SLICE.
 * Slices: a slice leaves a debt, and each later round pays WORK_LIGHT of it. So other clients get about as much
 *   time as the slice took. A round without requests clears the debt. While the debt is high, heavy frames wait in
 *   two FIFO queues, one for writes and one for replies. A frame with work left goes to the end of its queue.
 * Writes wait as mails. A heavy pass or native frame is mailed to this worker itself, as in room.h, and mail->first_op
 *   says where the next slice begins. Each slice passes commit_wait.h, so the next one begins after its commit.
 *   Also, no slice of any client begins while BUDGET_STAGED bytes of earlier slices are uncommitted. A small write
 *   is committed after everything that was staged before it, so this bounds its delay.
 * Replies wait as asks with all their responses, and the protocol composes the rest later (stream_reply.unfinished).
 * A connection that waits is paused. Its input is not parsed, and its receive window closes.
 * Atomicity: a slice ends only before a write with REQUEST_MAY_PAUSE, or before any write of a native frame. So a
 *   command, or a pass of a transaction, is never divided.
 * Rejected: measuring time. Pure code has no clock, and a write cannot be interrupted once it has begun.
 * Threads: the worker's lcore. Memory: none of its own; the queues link mails and asks.
 * Bounds: a slice has at least one command or transaction, unless that is a long step (redis/run/long_step.h). Writes
 *   that have waited COMMIT_WAIT_MS while nothing of the earlier slices was committed are refused, unless a large
 *   group makes progress (base/progress.h).
 */
#ifndef SERVE_BUDGET_H
#define SERVE_BUDGET_H

#include "proto/work.h"
#include "serve/ask.h"

enum {
	BUDGET_DEBT_MAX = WORK_SLICE / 4,
	BUDGET_STAGED = 256 << 10,
	BUDGET_REPORT_MS = 50,
};

/* Returned in place of an amount of work: the pass must wait. */
#define BUDGET_DEFERRED UINT64_MAX

struct budget {
	bool active;             /* there is debt, a queued frame or a long step, or a slice was just staged */
	uint64_t debt;
	struct mail_line writes;
	struct ask_line replies;
	uint64_t staged;         /* work of the slices whose writes end with number `staged_upto` */
	uint64_t staged_upto;    /* UINT64_MAX until the burst of the last slice is over */
	uint64_t staged_ns;      /* when the last slice ran */
	uint64_t reported_ns;    /* when `progressed` was last set in the queued mails */
};

/* The requests of a frame that run now, counted from the first one that has not run yet. */
struct budget_slice {
	uint32_t count;
	uint64_t work;
};

/* Whether an operation may be a rewrite, given as a set with one bit for each operation. */
static inline bool
budget_may_rewrite(uint64_t ops)
{
	return ops & (1ull << OP_APPEND | 1ull << OP_PREPEND | 1ull << OP_SETRANGE | 1ull << OP_TOUCH | 1ull << OP_GAT |
	    1ull << OP_HSET | 1ull << OP_HDEL | 1ull << OP_HINCR | 1ull << OP_DELETE);
}

/* The only check on the path of GET and SET. If it returns false, the requests are light. */
static inline bool
budget_applies(const struct request *requests, uint32_t count)
{
	uint64_t ops = 0;

	for (uint32_t i = 0; i < count; i++)
		ops |= 1ull << requests[i].op % OP_NUMBERS;
	return __builtin_expect(budget_may_rewrite(ops), 0);
}

/* Pays debt and lets the first frame of each queue continue. Call it at the start of a burst while `active` is set. */
void budget_begin_burst(struct serve *serve, struct burst *burst) ON_WORKER;
/* Whether a queued frame can continue in the next round, so that the worker must not sleep. */
bool budget_is_due(const struct serve *serve);
/* The worker has stopped. Releases the replies that still wait. */
void budget_deinit(struct serve *serve) ON_WORKER;

/* Writes. */

/*
 * Marks the writes of a parsed pass before which it may pause. Returns its work if it is heavy and may run now, 0 if it
 * is light, and otherwise BUDGET_DEFERRED. `protocol` is NULL for a datagram.
 */
uint64_t budget_plan_pass(struct serve *serve, const struct now *now, const struct stream_protocol *protocol,
    struct request *requests, uint32_t count) ON_WORKER;
/* Plans a native frame or a mail from request `from` of the burst on. */
struct budget_slice budget_plan_frame(struct serve *serve, const struct burst *burst, const struct frame *frame,
    uint32_t from) ON_WORKER;
/* Accounts for writes that run in this burst. */
void budget_charge_writes(struct serve *serve, const struct now *now, uint64_t work);
/* The same without a debt. */
void budget_charge_staged(struct serve *serve, const struct now *now, uint64_t work);
/* The work that a frame's writes may do now, unless it has just left the queue. */
uint32_t budget_write_limit(const struct serve *serve);
/* Queues a mail in state MAIL_PAUSED whose slice has been composed. */
void budget_queue_mail(struct serve *serve, struct burst *burst, const struct frame *frame) ON_WORKER;

/* Keeps the deadline of another node from expiring while its mail waits (forward/working.c). */
void budget_report_progress(struct mail *mail);
/* The same for all queued mails. Returns false if it has done so within BUDGET_REPORT_MS. */
bool budget_report_queue(struct budget *budget, const struct now *now);

/* Replies. */

/* The value for stream_reply.work_max, unless the reply has just left the queue. */
uint32_t budget_reply_limit(const struct serve *serve);
void budget_charge_reply(struct serve *serve, uint64_t work);
/* Queues the ask of a paused connection whose reply is unfinished. */
void budget_queue_reply(struct serve *serve, struct ask *ask);

#endif
