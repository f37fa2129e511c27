/*
 * serving.h - one worker's serve with a burst of its own, for tests that stand in for the rest of a worker.
 *
 * Purpose: what serve is given each round (base/mail.h, serve/serve.h) is the same in every rig: here it is once. What comes
 *   in, and where replies and mail go, is the rig's own.
 * Threads: one a serving. Memory: the caller's; serves by serving_start().
 */
#ifndef TESTS_SERVING_H
#define TESTS_SERVING_H

#include <stdlib.h>

#include "base/check.h"
#include "base/mail.h"
#include "node/host.h"
#include "serve/repl_job.h"
#include "serve/serve.h"

enum { SERVING_SPARES = 128, SERVING_ROOM = 2048 };

struct serving {
	struct serve *serve;
	struct counters counters;
	struct burst burst;
	uint64_t run_ns; /* so long it takes to run a burst */
	struct request requests[BURST_REQUESTS_MAX];
	struct response responses[BURST_REQUESTS_MAX];
	struct reply replies[BURST_MAX + SPARE_MAX];
	uint8_t spare_buffers[SERVING_SPARES][SERVING_ROOM];
	struct pkt spare_pkts[SERVING_SPARES];
};

/* So many rounds pass before a write is committed and may be answered (serve/commit_wait.h). 0: it is committed at once. */
static inline uint32_t
serving_commit_delay(void)
{
	const char *text = getenv("SLIPRING_TEST_COMMIT_DELAY");

	return text ? (uint32_t)strtoul(text, NULL, 10) : 0;
}

/* Of large collections; 0: the default. */
static inline uint32_t
serving_page_size(void)
{
	const char *text = getenv("SLIPRING_TEST_PAGE_SIZE");

	return text ? (uint32_t)strtoul(text, NULL, 10) : 0;
}

/* A step with more work is a long one; 0: the default. */
static inline uint32_t
serving_attempt_work(void)
{
	const char *text = getenv("SLIPRING_TEST_ATTEMPT_WORK");

	return text ? (uint32_t)strtoul(text, NULL, 10) : 0;
}

/* Writes of a shard that may be staged meanwhile. */
static inline uint32_t
serving_staged_max(void)
{
	return serving_commit_delay() > 0 ? 4096 : 0;
}

/* The serves of all workers of a node, of which *config is the rest; its `commit` is an array, by worker. False: *error says why. */
static inline bool
serving_start(struct serving *const *servings, uint32_t count, struct serve_config *config, struct error *error)
{
	const _Atomic uint64_t *commit = config->commit;

	if (config->commit_delay == 0 && !commit)
		config->commit_delay = serving_commit_delay();
	if (config->page_size == 0)
		config->page_size = serving_page_size();
	for (uint32_t i = 0; i < count; i++)
		config->all_counters[i] = &servings[i]->counters;
	for (uint32_t i = 0; i < count; i++) {
		config->worker = i;
		config->counters = &servings[i]->counters;
		config->commit = commit ? commit + i : NULL;
		servings[i]->serve = serve_create(config, error);
		if (!servings[i]->serve)
			return false;
	}
	config->commit = commit;
	return true;
}

/* A round begins, with so many fresh packets to answer in; datagrams may be in the burst already. */
static inline void
serving_begin(struct serving *s, struct now now, uint32_t spares)
{
	CHECK(spares <= SERVING_SPARES);
	for (uint32_t i = 0; i < spares; i++)
		s->spare_pkts[i] = (struct pkt){ .data = s->spare_buffers[i], .room = SERVING_ROOM };
	s->burst.now = now;
	s->burst.spares = (struct spares){ s->spare_pkts, spares, 0 };
	s->burst.requests = s->requests;
	s->burst.responses = s->responses;
	s->burst.replies = s->replies;
}

/* A mail from the mailbox: home again, or another worker's. The burst has room for it. True: a job of the core is done, and its mail is to be sent home. */
static inline bool
serving_mail(struct serving *s, struct mail *mail)
{
	CHECK(s->burst.datagram_count < BURST_MAX);
	return !host_accept(s->serve, &s->burst, &s->counters, mail);
}

static inline void
serving_run(struct serving *s)
{
	serve_parse(s->serve, &s->burst);
	serve_run(s->serve, &s->burst);
	s->burst.ran_ns = s->burst.now.mono_ns + s->run_ns;
	serve_compose(s->serve, &s->burst);
}

#endif
