/*
 * graceful_close.h - closes the TCP connections of a node that is stopping.
 *
 * Purpose: decides how long connections are served, and how they end. There are three stages.
 * 1. The node serves existing connections until none is left or the timeout expires. It refuses new ones, so that those
 *   clients go to another node. With Sentinel, Redis clients are sent away halfway (serve/notify/send_away.h).
 * 2. Each connection gets its outstanding replies and a FIN. Clients have GRACEFUL_CLOSE_END_MS to read them.
 * 3. The remaining connections are reset, so that their clients at least know that replies are missing.
 * Why wait at all: many clients soon disconnect by themselves, such as scripts, benchmarks, and pools that renew their
 *   connections. The others see a FIN between two requests, and most pools then reconnect.
 * Rejected: closing idle connections at once. The next request may already be in flight, and would be lost.
 * Threads: the main thread. graceful_close_begin() and graceful_close_step() are pure.
 */
#ifndef SLIPRINGD_GRACEFUL_CLOSE_H
#define SLIPRINGD_GRACEFUL_CLOSE_H

#include <stdatomic.h>

#include "slipringd/condition.h"
#include "slipringd/node.h"

enum {
	GRACEFUL_CLOSE_END_MS = 5000,   /* enough for a large reply on a slow link */
	GRACEFUL_CLOSE_HURRY_MS = 1000, /* replaces it after a second stop signal */
	/*
	 * A client that has missed data answers a reset with a challenge ACK (RFC 5961), and accepts only the reset
	 * that follows it. This is the time for that exchange.
	 */
	GRACEFUL_CLOSE_RESET_MS = 300,
};

struct graceful_close {
	enum tcp_stopping how; /* the current stage, which the workers execute */
	uint64_t until_ms;
	bool hurried;
};

void graceful_close_begin(struct graceful_close *state, uint64_t now_ms, uint64_t timeout_ms);
/*
 * Advances the stage. `left` is the number of open connections, counted after the workers have seen the current stage.
 * Returns false when closing has finished.
 */
bool graceful_close_step(struct graceful_close *state, uint64_t now_ms, uint32_t left, bool hurry);

struct graceful_close_config {
	struct node *node;
	struct condition *condition;
	const atomic_bool *hurry;
	uint64_t timeout_ms;
	void (*step)(void *context); /* called once a second */
	void *context;
};

/* Runs the three stages, and returns when the node's connections have ended. */
void graceful_close_run(const struct graceful_close_config *config) ON_MAIN;

#endif
