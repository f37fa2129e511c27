/*
 * caller.h - a Redis client of any node, with at most one request in flight. Each request ends with a PING.
 *
 * Threads: none. Memory: the struct; all zero at first.
 */
#ifndef TESTS_SIM_WORKLOADS_CALLER_H
#define TESTS_SIM_WORKLOADS_CALLER_H

#include "tests/sim/client.h"

enum { CALLER_TEXT_SIZE = 32768 };

struct caller {
	struct client_socket socket;
	uint64_t boot;         /* of its node; 0: it is not connected */
	bool is_busy;
	bool ended_in_order;   /* it hung up, and then the node closed */
	/* its user's */
	bool must_take_nothing;
	uint32_t queue;        /* of a consumer */
	uint32_t first, count; /* the elements or keys of the request */
	/* the request, and then its replies */
	uint32_t len;
	char text[CALLER_TEXT_SIZE];
};

/* NULL: it is not connected. */
struct pipe *caller_pipe(const struct sim *sim, const struct caller *caller);
/* Returns false while the caller is busy, or if the node that it has drawn is down. */
bool caller_is_ready(struct sim *sim, struct prng *prng, struct caller *caller);
void caller_say(struct caller *caller, const char *format, ...) __attribute__((format(printf, 2, 3)));
void caller_send(struct sim *sim, struct caller *caller);
/* Returns true when a request is over. `text` has its replies then, or those that came before the connection ended. */
bool caller_receive(struct sim *sim, struct caller *caller);
/* Lets a moment pass in a healthy cluster. After too many `steps`, fails the run and returns false. */
bool caller_wait(struct sim *sim, uint32_t steps, const char *complaint);
/* "" after the last one. */
const char *caller_next_line(const char *line);

#endif
