/*
 * facts.h - what protocols over streams may know of node and connection, kept up to date (proto/stream_facts.h).
 *
 * Purpose: INFO, CLIENT, CLUSTER, stats and AUTH read plain data; this fills it. What moves is summed up at most every
 *   FACTS_PERIOD_NS, the ring is that of the burst.
 * Threads: the worker's lcore; other workers' counters are read relaxed.
 * Memory: an entry a connection, taken at creation and touched by its first turn.
 * Invariants: 1. the list of clients holds each open connection of this worker once.
 */
#ifndef SERVE_FACTS_H
#define SERVE_FACTS_H

#include "base/turn.h"
#include "proto/stream_facts.h"
#include "base/long_text.h"
#include "serve/serve.h"

#define FACTS_PERIOD_NS (100 * NS_PER_MS)

struct facts_client {
	struct stream_client client; /* first: stream_client.next leads to the next one's */
	struct facts_client *before;
	struct stream_login login;
	/* as in stream_facts; these depend on the port that it came to */
	bool redirect, is_second_port, is_sentinel, tls;
	bool must_leave; /* it ends between two commands (notify/send_away.h) */
	bool has_departed; /* it has, and only its socket is left */
	bool is_held;    /* by CLIENT PAUSE, or for memory (insight/clients.h) */
	bool is_paused;  /* by the former, so insight.paused counts it */
	bool is_monitor;
	struct traffic sampled; /* its totals when they were last added to the sketches (insight/sample.h) */
	uint64_t unsampled;     /* their growth since then, in bytes, with HOT_BYTES_LIKE_A_REQUEST for each command */
	struct facts_client *next_monitor;
};

struct facts {
	struct stream_facts facts;
	struct facts_client *table; /* by index of connection */
	struct facts_client *first;
	uint64_t opened;            /* connections of this worker, ever */
	uint32_t index_end;         /* none of them had this index or a higher one */
	uint32_t text_refusals;     /* these two for hoards.h */
	uint64_t hoards_ns;
	uint32_t users_generation;  /* of the users file that its connections were last checked against (access.h) */
	uint8_t held_under;         /* the strictest enum pause_mode that has held a connection which still waits */
	uint64_t retry_ns;          /* when the held connections try again in any case; 0: none waits for memory */
	uint64_t due_ns;
	struct long_texts texts;
	struct long_text_pool own_pool; /* without a step board */
	uint64_t operations, summed_ns; /* at the last summing */
};

/* False: no memory. */
bool facts_init(struct facts *facts, const struct serve_config *config, struct insight *insight);
void facts_deinit(struct facts *facts);

/* Before the turns of a burst. */
void facts_refresh(struct serve *serve, const struct now *now) ON_WORKER;
/* Sets led_keys and led_keys_expiring. This reads a counter for each slot, so it is done only on demand. */
void facts_count_keys(struct serve *serve) ON_WORKER;
void facts_open(struct serve *serve, const struct turn *turn, const struct stream_state *state) ON_WORKER;
void facts_close(struct serve *serve, uint32_t index) ON_WORKER;
/* The connection is being closed, which its client may delay. Nothing can be redirected to it any more. */
void facts_hang_up(struct serve *serve, uint32_t index) ON_WORKER;
/* The facts as this connection's pass is to see them. */
const struct stream_facts *facts_visit(struct serve *serve, const struct turn *turn, const struct now *now) ON_WORKER;

#endif
