/*
 * pass.h - the steps of a pass that do not depend on who has sent it.
 *
 * Purpose: a *pass* is a run of requests with one ordered reply: what a connection has sent (stream.h), or a memcached
 *   datagram (datagram_pass.h). It is routed as a whole when it has been parsed. It then becomes a frame of the burst,
 *   or waits as an ask (ask.h). A frame may become an ask again, if it waits for a commit or leaves requests out.
 * Threads: the worker's lcore. Memory: the asker's blocks.
 */
#ifndef SERVE_PASS_H
#define SERVE_PASS_H

#include "serve/condition.h"

/* Notes when the pass of a new ask was parsed. */
void pass_note_parsed(const struct serve *serve, const struct burst *burst, struct ask *ask, uint64_t stamp);

/*
 * The next two take a pass that has just been parsed, so its `count` requests are behind the burst's.
 * This one numbers its writes, or refuses what the node cannot serve. Returns false if it has refused any.
 */
static inline bool
pass_admit(struct serve *serve, struct burst *burst, uint32_t count)
{
	struct request *requests = burst->requests + burst->request_count;
	const bool has_refused = __builtin_expect(serve->refusal != OP_STATUS_OK, 0) &&
	    condition_refuse(serve, requests, burst->responses + burst->request_count, count);

	if (__builtin_expect(serve->copied, 0) && serve->ring->snapshot.exact)
		numbers_give(&serve->numbers, requests, count);
	return !has_refused;
}

/* Returns the ask as which the pass waits, or NULL if it runs in this burst. See ask_pass() for `held`. */
static inline ON_WORKER struct ask *
pass_route(struct serve *serve, struct burst *burst, const struct asker *asker, struct view input, uint32_t count,
    uint32_t held, uint64_t stamp)
{
	struct request *requests = burst->requests + burst->request_count;
	uint64_t work = 0;
	struct ask *ask;

	if (__builtin_expect(serve->steps.is_running, 0) && step_queue_delays(serve, requests, count))
		work = BUDGET_DEFERRED;
	else if (budget_applies(requests, count))
		work = budget_plan_pass(serve, &burst->now, serve->config.protocols[asker->service], requests, count);
	ask = ask_pass(serve, burst, asker, input, count, held, work == BUDGET_DEFERRED);
	if (ask) {
		ask->waits |= work != 0; /* it runs in a later round, under that round's budget */
		pass_note_parsed(serve, burst, ask, stamp);
	} else if (__builtin_expect(work != 0, 0) && work != BUDGET_DEFERRED) {
		budget_charge_writes(serve, &burst->now, work);
	}
	return ask;
}

/*
 * Copies a frame that has run into a new ask, with its responses. `former` is the ask from which the frame was
 * restored, or NULL, and is released. Returns NULL, and changes nothing, if there is no memory.
 */
struct ask *pass_keep(struct serve *serve, struct burst *burst, const struct frame *frame, const struct asker *asker,
    struct ask *former) ON_WORKER;

/* Prepares a frame that was restored from the ask for its composer. Returns how long the pass has waited. */
uint64_t pass_end_wait(struct serve *serve, struct burst *burst, const struct frame *frame, const struct ask *ask);

#endif
