/* The table of connections, the ready list, and the closing of connections. */
#include "sock/state.h"

#include <errno.h>
#include <unistd.h>

bool
sock_watch(struct sock *sock, int operation, int fd, uint32_t events, enum sock_source source, uint32_t index)
{
	struct epoll_event event = { .events = events, .data.u64 = (uint64_t)source << 32 | index };

	return epoll_ctl(sock->epoll, operation, fd, &event) == 0;
}

struct sock_conn *
sock_conn_take(struct sock *sock)
{
	struct sock_conn *conn;

	if (sock->free_first != 0) {
		conn = &sock->conns[sock->free_first - 1];
		sock->free_first = conn->next;
		return conn;
	}
	return sock->conn_end < sock->limits.connections_max ? &sock->conns[sock->conn_end++] : NULL;
}

void
sock_conn_give(struct sock *sock, struct sock_conn *conn)
{
	outq_clear(sock->blocks, &conn->out); /* the application may have written in the last turn */
	*conn = (struct sock_conn){ .generation = conn->generation + 1, .next = sock->free_first };
	sock->free_first = sock_index(sock, conn) + 1;
	atomic_fetch_sub_explicit(&sock->group->load[sock->worker], 1, memory_order_relaxed);
}

void
sock_list(struct sock *sock, struct sock_conn *conn)
{
	uint32_t number = sock_index(sock, conn) + 1;

	if (conn->listed)
		return;
	conn->listed = true;
	conn->next = 0;
	if (sock->ready_first == 0)
		sock->ready_first = number;
	else
		sock->conns[sock->ready_last - 1].next = number;
	sock->ready_last = number;
}

struct sock_conn *
sock_list_take(struct sock *sock)
{
	struct sock_conn *conn = &sock->conns[sock->ready_first - 1];

	sock->ready_first = conn->next;
	conn->listed = false;
	return conn;
}

void
sock_clear_input(struct sock *sock, struct sock_conn *conn)
{
	intake_clear(sock->blocks, &conn->in);
	outq_clear(sock->blocks, &conn->early);
	conn->partial = false;
}

void
sock_close_with_reset(int fd)
{
	(void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){ .l_onoff = 1 }, sizeof(struct linger));
	close(fd);
}

void
sock_end(struct sock *sock, struct sock_conn *conn, enum tcp_reason reason)
{
	CHECK(conn->state != SOCK_GONE && conn->state != SOCK_FREE);
	if (reason == TCP_CLOSED)
		close(conn->fd);
	else
		sock_close_with_reset(conn->fd);
	wheel_remove(&sock->wheel, sock_index(sock, conn));
	tcp_sources_give(&sock->sources, conn->peer.ip);
	sock_clear_input(sock, conn);
	outq_clear(sock->blocks, &conn->out);
	turn_store_clear(sock->blocks, sock->limits.stores, sock->first_index + sock_index(sock, conn));
	conn->state = SOCK_GONE;
	conn->reason = (uint8_t)(conn->reset && reason == TCP_CLOSED ? TCP_RESET : reason);
	counter_add(sock->counters, tcp_end_counter(conn->reason), 1);
	if (reason == TCP_NO_MEMORY)
		tcp_refuse(&sock->limits, sock->counters, &conn->peer, TCP_LIMIT_MEMORY);
	sock_list(sock, conn);
}

void
sock_fail(struct sock *sock, struct sock_conn *conn, int failure)
{
	if (failure != ECONNRESET && failure != EPIPE) {
		sock_end(sock, conn, TCP_TIMED_OUT);
		return;
	}
	outq_clear(sock->blocks, &conn->out);
	conn->reset = conn->readable = true;
}
