/*
 * pipe.h - connections to a simulated node: a perfect byte stream, in place of tcp/tcp.h.
 *
 * Purpose: does to turns (base/turn.h) what TCP promises: bytes once and in order, a turn when there is something to do,
 *   none while paused. A connection dies with its node, and by its client's hand.
 * Threads: none. Memory: input grows to PIPE_INPUT_MAX a connection, or to BLOCK_MAX for a long request; output
 *   stands in the node's blocks.
 */
#ifndef TESTS_SIM_PIPE_H
#define TESTS_SIM_PIPE_H

#include "serve/serve.h"

enum { PIPES_MAX = 16, PIPE_INPUT_MAX = 512 << 10, PIPE_MEMORY = 16 << 20 };

struct pipe {
	struct connection id;
	uint8_t service;
	uint16_t local_port; /* 0, unless its client sets one before the first turn */
	bool open, opened, finished, told, paused, listens, again, closing, dead;
	bool aborted; /* the node sent RST */
	uint8_t *input; /* from the first unread byte on */
	uint32_t input_len, wanted, seen;
	uint8_t *room;
	uint32_t room_len, room_used;
	struct outq out;
	uint64_t opened_ns;
};

struct pipes {
	struct blocks blocks;
	struct pipe at[PIPES_MAX];
	struct turn turns[PIPES_MAX];
	uint32_t generation;
	uint32_t used; /* no pipe from this one on was ever open */
	bool in_round; /* the worker has the turns, and nothing leaves before it has finished them */
};

void pipes_init(struct pipes *pipes);
/* When serve has let go of its streams. */
void pipes_deinit(struct pipes *pipes);

/* Some connection is to have a turn. */
bool pipes_ready(struct pipes *pipes);
/* Turns for a burst; and what became of them, and who goes on. */
void pipes_before(struct pipes *pipes, struct burst *burst);
void pipes_after(struct pipes *pipes, struct burst *burst);

/* NULL: as many are open as can be. */
struct pipe *pipe_open(struct pipes *pipes, uint8_t service, struct now now);
/* How many bytes a write may have now. */
uint32_t pipe_window(const struct pipe *pipe);
/* How many bytes were taken. */
uint32_t pipe_write(struct pipe *pipe, const uint8_t *bytes, uint32_t len);
/* Takes what was answered out; at most `size` bytes. */
uint32_t pipe_read(struct pipes *pipes, struct pipe *pipe, uint8_t *bytes, uint32_t size);

#endif
