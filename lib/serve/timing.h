/*
 * timing.h - request latency by operation, from the round of arrival to the end of the round that answers.
 *
 * Purpose: measures the latency that a client sees, without the network. It includes waiting for another worker,
 *   another node or replicas.
 * How: timing every request would slow them down, so requests are sampled: one in TIMING_GAP at random, and more under
 *   light load. A sampled request has a stamp, which moves with it between its frame, its ask and its mail. Only one of
 *   these holds the stamp at a time.
 * Threads: the worker. A request counts at the worker that answers it. Memory: none of its own.
 */
#ifndef SERVE_TIMING_H
#define SERVE_TIMING_H

#include "base/prng.h"
#include "serve/serve.h"

enum {
	TIMING_GAP = 256,
	TIMING_PER_SEC = 64, /* the gap is smaller if fewer would be timed */
	/*
	 * From its low bits up, a stamp holds the request's index in its frame, its operation and the time. 0 is none.
	 */
	TIMING_FIELD_BITS = 6,
	TIMING_FIELD_MASK = (1 << TIMING_FIELD_BITS) - 1,
};

struct timing {
	uint32_t left; /* requests before the next one that is timed */
	uint64_t seen; /* requests in this second, including `left` */
	uint64_t seen_before; /* in the second before */
	uint64_t until_ns;    /* the end of this second */
	struct prng prng;
};

/* Call when `count` requests have been parsed. If it returns true, stamp one with one of the next two functions. */
static inline bool
timing_is_due(struct timing *timing, uint64_t now_ns, uint32_t count)
{
	if (__builtin_expect(timing->left < count || (count > 0 && now_ns >= timing->until_ns), 0))
		return true;
	timing->left -= count;
	return false;
}

/* Returns the stamp for a connection's pass, or 0 if the sampled request is not an operation. */
uint64_t timing_stamp_pass(struct timing *timing, uint64_t now_ns, const struct request *requests, uint32_t count);
/* Stamps one of the burst's frames, which are all datagrams. */
void timing_stamp_burst(struct timing *timing, struct burst *burst);

/* Moves the stamp from a mail to the frame that it carried. */
static inline void
timing_take_over(struct frame *frame, struct mail *mail)
{
	frame->stamp = mail->stamp;
	mail->stamp = 0;
}

/* Moves the stamp to a mail or the like, if the sampled request is among the `ops` that this carries. */
static inline void
timing_pass_on(struct frame *frame, uint64_t *stamp, uint64_t ops)
{
	if (__builtin_expect(frame->stamp == 0, 1) || !(ops >> (frame->stamp & TIMING_FIELD_MASK) & 1))
		return;
	*stamp = frame->stamp;
	frame->stamp = 0;
}

/* Call when the answer has been composed. */
static inline void
timing_end(struct burst *burst, uint64_t stamp)
{
	if (__builtin_expect(stamp != 0, 0) && burst->timed_count < BURST_MAX)
		burst->timed[burst->timed_count++] = stamp;
}

/* These enclose the run of a burst with passes, whose commands get an equal share of its time (insight/insight.h). */
uint64_t timing_begin_run(struct serve *serve);
void timing_end_run(struct serve *serve, const struct burst *burst, uint64_t began_ns);

/* Records the latencies. Call when the burst's answers have been sent. */
void timing_count(const struct burst *burst, uint64_t now_ns, struct counters *counters);

#endif
