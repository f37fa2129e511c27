/*
 * timing.h - how long requests take, by operation: from the round in which one arrives to the end of the round in which it is answered.
 *
 * Purpose: the latency that a client sees, without the network. Waiting for another worker, another node or replicas is part of it.
 * How: timing all of them would slow them down, so only some requests are timed: one in TIMING_GAP at random, and more when few come. Such a
 *   request has a stamp, which goes along with it: in its frame, its ask or its mail. Only one of them has it at a time.
 * Threads: the worker. A request counts at the worker that answers it. Memory: none of its own.
 */
#ifndef SERVE_TIMING_H
#define SERVE_TIMING_H

#include "base/prng.h"
#include "serve/serve.h"

enum {
	TIMING_GAP = 256,
	TIMING_PER_SEC = 64, /* the gap is smaller if fewer would be timed */
	/* A stamp has the request's index in its frame, then its operation, then the low bits of the time. 0 is none. */
	TIMING_FIELD_BITS = 6,
	TIMING_FIELD_MASK = (1 << TIMING_FIELD_BITS) - 1,
};

struct timing {
	uint32_t left; /* requests before the next one that is timed */
	uint64_t seen; /* requests in this second, those that are `left` among them */
	uint64_t seen_before; /* in the second before */
	uint64_t until_ns;    /* the end of this second */
	struct prng prng;
};

/* So many requests have been parsed. True: one of them is to get a stamp, by one of the next two functions. */
static inline bool
timing_is_due(struct timing *timing, uint64_t now_ns, uint32_t count)
{
	if (__builtin_expect(timing->left < count || (count > 0 && now_ns >= timing->until_ns), 0))
		return true;
	timing->left -= count;
	return false;
}

/* The stamp for a connection's pass; 0 if the request that was drawn is no operation. */
uint64_t timing_stamp_pass(struct timing *timing, uint64_t now_ns, const struct request *requests, uint32_t count);
/* Stamps one of the burst's frames, which are all datagrams. */
void timing_stamp_burst(struct timing *timing, struct burst *burst);

/* A frame came in a mail. */
static inline void
timing_take_over(struct frame *frame, struct mail *mail)
{
	frame->stamp = mail->stamp;
	mail->stamp = 0;
}

/* The requests `ops` of a frame go on in a mail. */
static inline void
timing_pass_on(struct frame *frame, struct mail *mail, uint64_t ops)
{
	if (__builtin_expect(frame->stamp == 0, 1) || !(ops >> (frame->stamp & TIMING_FIELD_MASK) & 1))
		return;
	mail->stamp = frame->stamp;
	frame->stamp = 0;
}

/* The answer is composed. */
static inline void
timing_end(struct burst *burst, uint64_t stamp)
{
	if (__builtin_expect(stamp != 0, 0) && burst->timed_count < BURST_MAX)
		burst->timed[burst->timed_count++] = stamp;
}

/* The burst's answers have been sent. */
void timing_count(const struct burst *burst, uint64_t now_ns, struct counters *counters);

#endif
