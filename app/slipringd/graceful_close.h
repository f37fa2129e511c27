/*
 * graceful_close.h - a node that was asked to stop still has TCP clients.
 *
 * Purpose: decides how long they are served, and when their connections are ended.
 *   1. Until no connection is left, or `patience` is over, the node serves them as before. New connections are refused, so that these clients go to another node.
 *   2. Then each connection gets the answers that it waits for, and a FIN. Clients have GRACEFUL_CLOSE_END_MS to take them.
 *   3. A client that has not is reset: so it knows at least that something is missing.
 * Why wait at all: many clients end by themselves soon, as scripts, benchmarks and pools that renew their connections do. The others see a FIN between two requests, and
 *   most pools open a new connection then.
 * Rejected: to end idle connections at once. The next request may be on its way already, and would be lost.
 * Threads: the main thread. graceful_close_begin and graceful_close_step are pure.
 */
#ifndef SLIPRINGD_GRACEFUL_CLOSE_H
#define SLIPRINGD_GRACEFUL_CLOSE_H

#include <stdatomic.h>

#include "slipringd/condition.h"
#include "slipringd/node.h"

enum {
	GRACEFUL_CLOSE_END_MS = 5000,   /* a large answer on a slow link */
	GRACEFUL_CLOSE_HURRY_MS = 1000, /* the same when somebody is impatient */
	/* A client that lacks something of what was sent answers the reset by a challenge (RFC 5961), and only believes the reset that answers that. */
	GRACEFUL_CLOSE_RESET_MS = 300,
};

struct graceful_close {
	enum tcp_stopping how; /* what workers are to do now */
	uint64_t until_ms;
	bool hurried;
};

void graceful_close_begin(struct graceful_close *state, uint64_t now_ms, uint64_t timeout_ms);
/* left: connections of all workers, which know of `how`. False: it is over. */
bool graceful_close_step(struct graceful_close *state, uint64_t now_ms, uint32_t left, bool hurry);

struct graceful_close_config {
	struct node *node;
	struct condition *condition;
	const atomic_bool *hurry;
	uint64_t timeout_ms;
	void (*step)(void *context); /* called once a second */
	void *context;
};

/* Returns when the clients of the node are gone. */
void graceful_close_run(const struct graceful_close_config *config) ON_MAIN;

#endif
