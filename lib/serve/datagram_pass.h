/*
 * datagram_pass.h - memcached datagrams, which are passes without a connection (pass.h).
 *
 * Purpose: a memcached reply is one ordered text. So the worker that has received a datagram asks other workers and
 *   nodes as for a connection, and composes and sends the whole reply.
 * Threads: the worker's lcore. Memory: DATAGRAM_PASSES_BYTES for the asks, if any source is allowed.
 * Bounds: nothing slows a sender down, so ask_pass() answers BUSY when too many datagrams wait.
 */
#ifndef SERVE_DATAGRAM_PASS_H
#define SERVE_DATAGRAM_PASS_H

#include "base/blocks.h"
#include "serve/ask.h"

enum { DATAGRAM_PASSES_BYTES = 32 << 20 }; /* pages are mapped on first use */

struct datagram_passes {
	struct blocks blocks;
	struct ask_line ready; /* they become frames of the next burst */
};

/* Returns false if memory is short. */
bool datagram_passes_init(struct datagram_passes *passes, const struct serve_config *config);
void datagram_passes_deinit(struct serve *serve) ON_WORKER;

/* Adds frames for the burst's memcached datagrams that run now, and then for those that have waited. */
void datagram_passes_parse(struct serve *serve, struct burst *burst) ON_WORKER;
/* Returns the ask in which a frame that has run waits for a commit. NULL: there is no memory. */
struct ask *datagram_pass_keep(struct serve *serve, struct burst *burst, const struct frame *frame) ON_WORKER;
/* Adds the frame's replies to the burst, unless it has left requests to their owners. */
void datagram_pass_compose(struct serve *serve, struct burst *burst, struct frame *frame) ON_WORKER;

#endif
