/*
 * sample.h - feeds a worker's traffic into its sketches (insight/hot.h).
 *
 * Keys: a request counts for its key where it is executed, whichever protocol and node it came through. The worker
 *   takes a random sample, which is every request under a light load. A rare large value would escape that, so
 *   requests of SAMPLE_LARGE bytes or more are all counted.
 * Sources: a request counts for its source on the node that it was sent to. Datagrams are in the same sample. A
 *   connection has exact totals, and adds their growth whenever that is as much as a sample stands for.
 * Threads: the worker's lcore. Memory: none of its own.
 */
#ifndef SERVE_INSIGHT_SAMPLE_H
#define SERVE_INSIGHT_SAMPLE_H

#include "base/prng.h"
#include "serve/serve.h"

enum {
	SAMPLES_PER_SEC = 2048,
	SAMPLE_GAP_MAX = 256,
	SAMPLE_LARGE = 16 << 10,
};

struct sampler {
	uint32_t left;              /* requests before the next sample */
	uint32_t gap;               /* requests that the next sample stands for */
	uint64_t seen, seen_before; /* requests up to the last sample of this second, and in the second before */
	uint64_t until_ns;          /* the end of this second */
	struct prng prng;
};

/* Call when a burst has been run. If it returns true, call sample_burst(). */
static inline bool
sample_is_due(struct sampler *sampler, const struct burst *burst)
{
	if (__builtin_expect(sampler->left < burst->request_count || burst->now.mono_ns >= sampler->until_ns, 0))
		return true;
	sampler->left -= burst->request_count;
	return false;
}

void sample_burst(struct serve *serve, const struct burst *burst) ON_WORKER;
/* Call when a burst has been run that may have a large value. */
void sample_large(struct serve *serve, const struct burst *burst) ON_WORKER;
/* The chunks of an upload name no key, so its bytes count when it begins. */
void sample_upload(struct serve *serve, const struct now *now, const struct request *request) ON_WORKER;
/* Adds what a connection's totals have grown by. */
void sample_connection(struct serve *serve, uint64_t now_ns, uint32_t connection) ON_WORKER;

#endif
