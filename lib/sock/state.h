/*
 * state.h - the connection state and the internal functions of lib/sock.
 *
 * Layers (a file calls only those below it):
 *   sock  stop         creation, epoll and datagrams; shutdown
 *   turns  accept      turns out and in; new connections
 *   limits             timeouts and memory pressure
 *   output             sending
 *   input              receiving and keeping bytes
 *   conn  udp_receive  udp_send  listeners    the table, the ready list and the end of a connection; datagrams
 *   address            conversions
 */
#ifndef SOCK_STATE_H
#define SOCK_STATE_H

#include <sys/epoll.h>

#include "base/intake.h"
#include "base/now.h"
#include "base/wheel.h"
#include "sock/sock.h"
#include "tcp/refusal.h"
#include "tcp/sources.h"

enum sock_state {
	SOCK_FREE = 0,
	SOCK_OPEN,
	SOCK_CLOSING, /* the application has closed it; output is still sent, and input is discarded */
	SOCK_SHUT,    /* the kernel has all output; closing before the peer does could discard it */
	SOCK_GONE,    /* the descriptor is closed, and the last turn is due */
};

struct sock_conn {
	int fd;
	uint32_t generation;
	uint32_t next;      /* index + 1 in the ready list or the free list; 0: the end */
	uint32_t watched;   /* events registered with epoll */
	uint8_t state;      /* enum sock_state */
	uint8_t service;    /* enum service */
	uint8_t reason;     /* SOCK_GONE: enum tcp_reason */
	bool listed;        /* it is in the ready list */
	bool opened;        /* it has had a turn */
	bool readable;      /* epoll has reported input since the last read */
	bool hung_up;       /* epoll would report a hangup forever, so it is unwatched and counts as readable */
	bool eof;           /* the peer sends no more */
	bool reset;         /* the peer reads no more */
	bool fresh;         /* there is input that the application has not seen */
	bool forced;        /* it gets a turn even without new input */
	bool owes_ack;      /* nothing was sent since the last input */
	bool corked;        /* its output waits for the replies of the next turn */
	bool paused;        /* until sock_resume() */
	bool backlogged;    /* too much output waits, so nothing more is executed */
	bool listens;       /* as in its last turn */
	bool partial;       /* it waits for the rest of a request */
	uint8_t short_reads; /* so many more, after a large value */

	struct intake in;
	struct outq out;
	struct outq early;  /* input that was received while the connection could not have a turn */

	struct wheel_node timer;
	uint32_t idle_s, partial_s, blocked_s; /* timer ticks without data, a complete request, a byte sent */
	uint32_t holding_ms; /* since when its input or output has waited for the peer */
	uint64_t opened_ns;
	struct endpoint peer;
	uint8_t local_ip[16];
};

/* A connection on its way from worker 0 to its worker. */
struct sock_handover {
	int fd;
	uint8_t service;
	struct endpoint peer;
	uint8_t local_ip[16];
};

struct sock_group {
	struct sock_listeners *listeners;
	uint32_t workers, descriptors;
	int pipes[WORKER_MAX][2];          /* carry struct sock_handover to each worker */
	_Atomic uint32_t load[WORKER_MAX]; /* connections of each worker, and those on their way to it */
	_Atomic uint8_t busy_percent[WORKER_MAX];
};

/* The upper half of an epoll event's data. The lower half is an index. */
enum sock_source { SOCK_SOURCE_CONN, SOCK_SOURCE_LISTENER, SOCK_SOURCE_PIPE };

enum {
	SOCK_EVENTS_MAX = 2 * BURST_MAX,
	SOCK_READ_MAX = 64 << 10, /* bytes of one read */
};

struct sock {
	struct sock_group *group;
	struct tcp_config limits;
	uint32_t worker, first_index;
	bool is_only_writer;
	struct blocks *blocks;
	struct counters *counters;
	struct sock_udp *udp;
	int epoll;
	uint64_t now_ns;
	uint32_t now_ms;

	struct sock_conn *conns;
	uint32_t conn_end;  /* connections from here on were never used */
	uint32_t free_first, ready_first, ready_last; /* index + 1; 0: none */
	struct tcp_sources sources;
	uint32_t udp_ready[SOCK_EVENTS_MAX + 1], udp_ready_count; /* indexes of listeners */
	uint8_t *scratch;   /* BURST_MAX + 1 reads; the last one is for bytes that are copied at once */
	uint32_t scratch_used;

	uint64_t accept_due_ns; /* accepting has failed, and is tried again then; 0: it has not */
	uint32_t relief_ms;     /* when relief last found too little to free */
	uint8_t stopping;       /* enum tcp_stopping */
	uint32_t stop_ms, stop_left;
	struct wheel wheel;
};

static inline uint32_t
sock_index(const struct sock *sock, const struct sock_conn *conn)
{
	return (uint32_t)(conn - sock->conns);
}

/* Whether the connection may get no turn, whatever its input. */
static inline bool
sock_must_wait(const struct sock_conn *conn)
{
	return conn->paused || conn->backlogged;
}

/* conn.c */
bool sock_watch(struct sock *sock, int operation, int fd, uint32_t events, enum sock_source source, uint32_t index);
/* Returns NULL if the worker has reached its connection limit. */
struct sock_conn *sock_conn_take(struct sock *sock);
void sock_conn_give(struct sock *sock, struct sock_conn *conn);
/* Appends it to the ready list, unless it is there. */
void sock_list(struct sock *sock, struct sock_conn *conn);
struct sock_conn *sock_list_take(struct sock *sock);
void sock_clear_input(struct sock *sock, struct sock_conn *conn);
/* Closes a descriptor so that the peer gets a reset. */
void sock_close_with_reset(int fd);
/* Closes the descriptor, with a reset unless the reason is TCP_CLOSED, and lists the last turn. */
void sock_end(struct sock *sock, struct sock_conn *conn, enum tcp_reason reason);
/*
 * A system call on the connection has failed with this errno. If the peer has reset it, replies are discarded, but
 * the requests that have arrived are still executed. Otherwise it ends.
 */
void sock_fail(struct sock *sock, struct sock_conn *conn, int failure);

/* input.c. Each of these may end the connection. */
/* Whether there may be bytes, or the end of the input, that have not reached conn->in.input. */
bool sock_has_more(const struct sock_conn *conn);
/* Whether sock_receive() would take any. */
bool sock_takes_input(const struct sock *sock, const struct sock_conn *conn);
/* Reads once: for the application if it can have a turn, else to keep or discard. */
void sock_receive(struct sock *sock, struct sock_conn *conn);
/* Copies unread input out of the scratch, and frees a buffer that is empty. */
void sock_keep_input(struct sock *sock, struct sock_conn *conn);

/* output.c: sends as much as the kernel takes. It may end the connection. */
void sock_send(struct sock *sock, struct sock_conn *conn);

/* limits.c */
/* After any change of a connection: updates what epoll watches, the ready list and the timer. */
void sock_settle(struct sock *sock, struct sock_conn *conn);
/* Whether the application should get a turn with the current input. */
bool sock_is_due(const struct sock *sock, const struct sock_conn *conn);
/* Whether the peer sends no more. What it has sent may still wait behind conn->in.input. */
bool sock_has_fin(const struct sock *sock, const struct sock_conn *conn);
/* Whether no input will follow conn->in.input. */
bool sock_is_finished(const struct sock *sock, const struct sock_conn *conn);
void sock_timers(struct sock *sock);
void sock_relieve(struct sock *sock);

/* accept.c */
void sock_accept(struct sock *sock, const struct sock_listener *listener);
/* Watches the TCP and Unix listeners for these events. */
void sock_watch_listeners(struct sock *sock, uint32_t events);
void sock_take_handovers(struct sock *sock);

static inline void
sock_now(struct sock *sock, uint64_t now_ns)
{
	sock->now_ns = now_ns;
	sock->now_ms = (uint32_t)(now_ns / NS_PER_MS);
}

#endif
