/*
 * sock.h - the kernel's sockets as a transport: one worker's connections and datagrams.
 *
 * Purpose: does for TCP, UDP and Unix sockets what lib/net and lib/tcp do for a network card. Datagrams and turns
 *   (base/turn.h) come out, replies go in, and the tcp.* limits hold as they do there.
 * How: level-triggered epoll. A connection is read once a round into a buffer of the round, and only what the
 *   application leaves unread is copied. Replies are sent from the output queue, large values from their items.
 *   Worker 0 accepts, and passes each connection through a pipe to the worker that has the fewest. If it is the
 *   only writer, it takes none while it is busy and another worker is less so.
 * A round: sock_poll, sock_datagrams, sock_turns; the application; sock_reply, sock_apply.
 * Threads: a struct sock belongs to its worker. The group is created and destroyed on the main thread.
 * Memory: taken at creation. Input and output that wait are kept in the caller's blocks.
 * Invariants: 1. every connection gets exactly one turn with `closed`. 2. a connection is watched for input only
 *   while the input can be taken, so a waiting connection does not keep its worker awake.
 */
#ifndef SOCK_SOCK_H
#define SOCK_SOCK_H

#include "sock/udp.h"
#include "tcp/tcp.h"

/* The state that all workers of a node share. */
struct sock_group;

/* The listeners are open, and outlive the group. `descriptors`: connections that all workers may have together. */
struct sock_group *sock_group_create(struct sock_listeners *listeners, uint32_t workers, uint32_t descriptors,
    struct error *error) MUST_USE;
/* After all of its workers' sock_destroy(). Does nothing for NULL. */
void sock_group_destroy(struct sock_group *group);

struct sock_config {
	struct sock_group *group;
	uint32_t worker;
	uint32_t first_index;            /* index of its first connection in turns; lower ones belong to the NIC */
	const struct tcp_config *limits; /* connections, sources, buffers and timeouts; copied */
	struct blocks *blocks;
	struct counters *counters;
	bool is_only_writer;             /* it executes the writes of all workers */
};

struct sock;

struct sock *sock_create(const struct sock_config *config, uint64_t now_ns, struct error *error) MUST_USE;
/* Closes the connections that are left. Does nothing for NULL. */
void sock_destroy(struct sock *sock);

/* Polls the sockets without blocking, and accepts new connections. Returns the number of ready sockets. */
uint32_t sock_poll(struct sock *sock, uint64_t now_ns);
/* A descriptor that is readable while sock_poll() would find something. */
int sock_fd(const struct sock *sock);
/* When there is work even if the descriptor is not readable; UINT64_MAX: never. */
uint64_t sock_deadline(const struct sock *sock);

/* The share of the recent time in which this worker has had work. */
void sock_note_busy(struct sock *sock, uint8_t percent);

/* As sock_udp_receive(), from all of this worker's sockets that sock_poll() found ready. */
uint32_t sock_datagrams(struct sock *sock, struct spares *spares, struct datagram *datagrams, uint32_t first,
    uint32_t max);
/* As sock_udp_send(). */
uint32_t sock_reply(struct sock *sock, struct reply *replies, uint32_t count);

/* As tcp_timers() and tcp_turns(); max <= BURST_MAX. */
uint32_t sock_turns(struct sock *sock, uint64_t now_ns, struct turn *turns, uint32_t max);
/* As tcp_apply(), and sends what the application has written. */
void sock_apply(struct sock *sock, const struct turn *turns, uint32_t count);
/* As tcp_resume() and tcp_abort(). They do nothing for a connection on the NIC. */
void sock_resume(struct sock *sock, struct connection id);
void sock_abort(struct sock *sock, struct connection id);
/* As tcp_stop(). */
uint32_t sock_stop(struct sock *sock, uint64_t now_ns, enum tcp_stopping how);

#endif
