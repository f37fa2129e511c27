/*
 * step_queue.h - the mails that wait while a long step (long_step.h) runs: other long steps, and in its scope the
 * writes and the checks of blocked readers.
 *
 * How: such a frame becomes a mail to this worker itself, as in serve/budget.h. When the step ends, the mails go to the
 *   front of the budget's queue, in their order. Other nodes are told meanwhile that their requests still wait.
 * Threads: the worker's lcore. Memory: none; the queues link mails.
 * Bounds: a connection waits as long as it takes. A datagram is refused after COMMIT_WAIT_MS, because its client will
 *   have sent it again, or given up.
 */
#ifndef SERVE_REDIS_RUN_STEP_QUEUE_H
#define SERVE_REDIS_RUN_STEP_QUEUE_H

#include "serve/serve.h"

struct long_step;

struct step_queue {
	bool is_running;
	bool is_closed;         /* it has many keys to install, so the shard's writes and the scope's reads wait */
	struct mail *owner;     /* of the running step; NULL while its write set closes */
	uint16_t slot;          /* its scope; SLOT_COUNT: all */
	uint64_t installed;     /* how many steps were installed in slices */
	struct mail_line asks, datagrams;
	uint64_t reported_ns;
	uint64_t hint;          /* a connection's request that is known to be long, and is about to come in a mail */
	struct long_step *step; /* NULL before the first one */
};

/* While a step runs: whether one of these requests must wait for it. */
bool step_queue_delays(const struct serve *serve, struct request *requests, uint32_t count);
/* Whether a mail that is being run has come back for the result of its step. */
bool step_queue_is_owner(const struct serve *serve, const struct mail *mail);

/* For a paused mail with step.waits. Begins its step, or queues it. Returns false if it need not wait any more. */
bool step_queue_take(struct serve *serve, const struct now *now, struct mail *mail) ON_WORKER;

/* For long_step.c. `has_owner`: the owner's mail has not been sent back. */

/* Once a burst: reports progress, and refuses a datagram that has waited too long. */
void step_queue_tend(struct serve *serve, struct burst *burst, bool has_owner);
void step_queue_send(struct serve *serve, struct burst *burst, struct mail *mail, enum mail_budget verdict);
/* The step needs its mail no more. */
void step_queue_disown(struct serve *serve, bool has_owner);
/* The step has ended. With `now` NULL the worker has stopped, and the mails are left alone. */
void step_queue_release(struct serve *serve, const struct now *now);

#endif
