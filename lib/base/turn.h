/*
 * turn.h - a connection's turn: what came in on it, and what the application makes of that.
 *
 * Purpose: the seam between a byte stream (tcp/tcp.h, sock/sock.h) and what serves it (serve/stream.h), which
 *   know nothing of each other. The stream fills the upper part, the application the lower one, and the
 *   stream then does what is asked there. Any stream of bytes can stand on the one side.
 * Threads: the owner lcore's. Memory: views die when the turn is given back (tcp_apply).
 */
#ifndef BASE_TURN_H
#define BASE_TURN_H

#include "base/endpoint.h"
#include "base/outq.h"

/* A connection; one that is gone is told by its generation. */
struct connection {
	uint32_t index, generation;
};

struct turn {
	/* by the stream */
	struct connection id;
	uint8_t service;          /* enum service, of the port it came to */
	bool opened;              /* its first turn */
	bool finished;            /* the peer sends no more after `input` */
	bool has_fin;             /* it has stopped sending, though `input` may lack its last bytes */
	bool closed;              /* it is gone; its last turn, and nothing below is looked at */
	uint8_t reason;           /* closed: enum tcp_reason */
	struct view input;        /* unread bytes, in order, in one piece */
	uint32_t filled;          /* bytes in the room given earlier (below) */
	struct outq *out;         /* replies are appended here. The queue stays in its place between turns */
	const struct outq *wire;  /* behind a filter: the transport's queue, where replies wait next; else NULL */
	struct blocks *blocks;    /* memory for them, and for whatever else the connection needs */
	struct endpoint peer;
	const uint8_t *local_ip;  /* the address that the peer has connected to; NULL: the node's own */
	const char *certified_name; /* opened: the common name of its verified certificate; NULL: it has none */
	uint64_t opened_ns;       /* opened: mono_ns of when it was; else 0 */

	/* by the application; all zero: nothing was read */
	uint32_t consumed;        /* bytes of input that it has read */
	/* It can do nothing with less than so many unread bytes (at most BLOCK_MAX): no turn for input before. */
	uint32_t wanted;
	/* The room_len bytes behind `consumed` go straight there; the next turn for input comes when all are. */
	uint8_t *room;
	uint32_t room_len;
	bool pause;               /* no turn for input until it is resumed (an answer is due from elsewhere) */
	bool again;               /* there is more that could be done with the input at once: next round */
	bool close;               /* FIN behind what is in `out`; what still comes in is discarded */
	bool listens;             /* it waits for messages: the idle timeout does not apply, and a FIN ends a pause */
	bool abort;               /* RST */
	bool may_cork;            /* another turn follows soon, whatever the peer does, so `out` may wait for it */
	/* By a filter (tls/filter.h). It consumes the parts of a request as they come, which completes nothing. */
	bool filtered, progress;
};

/* Whether a request was completed, so that the time limit of an incomplete one starts again. */
static inline bool
turn_has_progress(const struct turn *turn)
{
	return turn->filtered ? turn->progress : turn->consumed > 0;
}

static inline uint32_t
outq_len_of_both(const struct outq *first, const struct outq *second)
{
	return (first ? first->len : 0) + (second ? second->len : 0);
}

/* The replies that the peer has not taken yet. */
static inline uint32_t
turn_output_len(const struct turn *turn)
{
	return outq_len_of_both(turn->out, turn->wire);
}

#endif
