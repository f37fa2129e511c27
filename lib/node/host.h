/*
 * host.h - how a worker takes mails, and how worker 0 hosts the control core.
 *
 * Purpose: where the core has no CPU of its own, worker 0 runs the core's rounds between its own. The two then call
 *   each other in place of sending mails. The worker passes mails for MAIL_CORE to node_logic_take(). The core has the
 *   worker run mails at once (NODE_RUN_MAIL), in a burst that contains nothing else:
 *
 *	host_run(serve, burst, counters, action.mails, action.count);
 *	burst->ran_ns = the clock;
 *	serve_compose(serve, burst);
 *	send the burst's replies and its outbox, as in any round
 *
 *   From then on these mails are the worker's, like those from its mailbox. Each comes back through the outbox when it
 *   is done, which may be rounds later: a request can wait for memory or for a commit.
 * Threads: the worker's. Memory: none. Pure.
 */
#ifndef NODE_HOST_H
#define NODE_HOST_H

#include "serve/serve.h"

enum {
	HOST_MAILS_MAX = BURST_MAX / 2, /* from the mailbox in one round: the network gets at least half of a burst */
	HOST_ROUNDS = 4,                /* of a busy worker, for one round of the core */
};

struct host {
	uint32_t rounds; /* of the worker, since the core's last round */
};

/*
 * Whether the core has a round now: after a round of the worker that found nothing, after the first one that found
 * work, and then after every few. So a single request does not wait, and many requests share the core's packets.
 * Measured with 128 forwarded GETs at once (bench/bench_forward.c): 0.72 times the rate of direct GETs, and 0.60 times
 * when both take turns.
 */
static inline bool
host_core_is_due(struct host *host, bool worker_was_idle)
{
	if (!worker_was_idle && ++host->rounds < HOST_ROUNDS)
		return false;
	host->rounds = worker_was_idle ? HOST_ROUNDS : 0;
	return true;
}

/* Starts to load what other threads have written into these mails. Call before host_accept(). */
void host_prefetch(struct mail *const *mails, uint32_t count);

/*
 * Adds a mail to the burst that is about to be parsed, which has its `now`. False: the mail is finished already, and
 * the caller sends it to mail->home. That is the case for a job of replication, and when no packet is left to answer
 * in; the client then asks again.
 */
bool host_accept(struct serve *serve, struct burst *burst, struct counters *counters, struct mail *mail) ON_WORKER;

/* Begins a burst with at most BURST_MAX mails of the core, and executes them. The caller has set burst->now. */
void host_run(struct serve *serve, struct burst *burst, struct counters *counters, struct mail *const *mails,
    uint32_t count) ON_WORKER;

#endif
