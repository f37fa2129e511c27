/*
 * Updates the epoll events that a connection waits for, and enforces timeouts and memory limits.
 *
 * A connection that waits for its peer has a timer that ticks once a second, and timeouts count these ticks. So time
 * in which the process was stopped does not count against a client.
 */
#include "sock/state.h"

#include "base/relief.h"

enum { TICK_MS = 1000 };

bool
sock_has_fin(const struct sock *sock, const struct sock_conn *conn)
{
	return conn->eof || (sock->stopping >= TCP_ENDING && !conn->partial);
}

bool
sock_is_finished(const struct sock *sock, const struct sock_conn *conn)
{
	return sock_has_fin(sock, conn) && conn->early.len == 0;
}

bool
sock_is_due(const struct sock *sock, const struct sock_conn *conn)
{
	if (conn->state != SOCK_OPEN)
		return false;
	if (sock_must_wait(conn))
		return conn->listens && !conn->backlogged && conn->fresh && sock_has_fin(sock, conn);
	if (conn->forced)
		return true;
	return conn->fresh && (sock_is_finished(sock, conn) || intake_is_satisfied(&conn->in));
}

static bool
is_blocked(const struct sock_conn *conn)
{
	return conn->out.len > 0 && !conn->corked;
}

static bool
needs_timer(const struct sock *sock, const struct sock_conn *conn)
{
	return is_blocked(conn) || conn->partial || conn->state != SOCK_OPEN || sock->limits.idle_timeout_s != 0;
}

void
sock_settle(struct sock *sock, struct sock_conn *conn)
{
	uint32_t index = sock_index(sock, conn), events;
	bool takes;

	if (conn->state == SOCK_GONE)
		return;
	takes = sock_takes_input(sock, conn);
	if (sock_is_due(sock, conn) || (takes && sock_has_more(conn) && !sock_must_wait(conn)))
		sock_list(sock, conn);
	/* A listed connection keeps its worker awake in any case, which saves a system call now and one later. */
	events = (!conn->eof && (takes || conn->listed) ? EPOLLIN : 0) | (is_blocked(conn) ? EPOLLOUT : 0);
	if (events != conn->watched && !conn->hung_up) {
		conn->watched = events;
		if (!sock_watch(sock, EPOLL_CTL_MOD, conn->fd, events, SOCK_SOURCE_CONN, index)) {
			sock_end(sock, conn, TCP_NO_MEMORY);
			return;
		}
	}
	if (needs_timer(sock, conn) && !wheel_armed(&sock->wheel, index))
		wheel_put(&sock->wheel, index, sock->now_ms + TICK_MS);
}

/* The first tick may come at once, so a limit is reached one tick after its number. 0 is no limit. */
static bool
exceeds(uint32_t ticks, uint32_t limit_s)
{
	return limit_s != 0 && ticks > limit_s;
}

/* The peer reads no replies and cannot write any more, so a client that only writes would wait for ever. */
static bool
is_stuck(const struct sock *sock, const struct sock_conn *conn)
{
	return sock->limits.zero_window_s != 0 && conn->backlogged && !conn->eof && !sock_takes_input(sock, conn) &&
	    exceeds(conn->idle_s, TCP_STUCK_S);
}

static bool
unpin_output(struct sock *sock, struct sock_conn *conn)
{
	uint32_t index = sock->first_index + sock_index(sock, conn);
	bool is_overdue = exceeds(conn->blocked_s, TCP_PINNED_S);

	return outq_copy_out(sock->blocks, &conn->out, is_overdue) &&
	    turn_store_copy_out(sock->blocks, sock->limits.stores, index, is_overdue);
}

static void
tick(struct sock *sock, struct sock_conn *conn)
{
	const struct tcp_config *limits = &sock->limits;

	conn->idle_s++;
	conn->partial_s += conn->partial;
	conn->blocked_s += is_blocked(conn) || conn->state == SOCK_SHUT;
	sock_send(sock, conn); /* epoll reports free space only when there is much of it */
	if (conn->state == SOCK_GONE)
		return;
	if (conn->state == SOCK_SHUT) {
		if (exceeds(conn->blocked_s, TCP_FIN_WAIT_S)) {
			counter_add(sock->counters, COUNTER_TCP_FIN_TIMED_OUT, 1);
			sock_end(sock, conn, TCP_CLOSED);
		}
	} else if (is_stuck(sock, conn)) {
		counter_add(sock->counters, COUNTER_TCP_STUCK, 1);
		tcp_refuse(limits, sock->counters, &conn->peer, TCP_LIMIT_STUCK);
		sock_end(sock, conn, TCP_LIMIT);
	} else if (exceeds(conn->blocked_s, limits->zero_window_s) ||
	    (conn->partial && exceeds(conn->partial_s, limits->partial_s))) {
		sock_end(sock, conn, TCP_LIMIT);
	} else if (conn->state == SOCK_OPEN && !conn->listens && exceeds(conn->idle_s, limits->idle_timeout_s)) {
		sock_end(sock, conn, TCP_IDLE);
	} else if (conn->blocked_s > 1 && !unpin_output(sock, conn)) {
		sock_end(sock, conn, TCP_NO_MEMORY); /* a peer that reads nothing may not keep items from being freed */
	}
}

void
sock_timers(struct sock *sock)
{
	int64_t index;

	while ((index = wheel_expire(&sock->wheel, sock->now_ms)) != WHEEL_NONE) {
		tick(sock, &sock->conns[index]);
		sock_settle(sock, &sock->conns[index]);
	}
}

static struct relief_cost
cost_of(const struct sock *sock, const struct sock_conn *conn)
{
	bool waits = conn->out.len > 0 || conn->partial;

	return (struct relief_cost){
		.bytes = (uint64_t)conn->out.held + conn->early.held + intake_held(&conn->in) +
		    turn_store_held(sock->limits.stores, sock->first_index + sock_index(sock, conn)),
		.waited_ms = waits ? sock->now_ms - conn->holding_ms : 0,
	};
}

void
sock_relieve(struct sock *sock)
{
	struct relief relief;

	if (!relief_is_due(sock->blocks, sock->now_ms - sock->relief_ms))
		return;
	relief_begin(&relief, sock->blocks);
	for (uint32_t i = 0; i < sock->conn_end; i++)
		relief_count(&relief, cost_of(sock, &sock->conns[i]));
	relief_choose(&relief);
	for (uint32_t i = 0; i < sock->conn_end && relief.wanted > 0; i++)
		if (relief_takes(&relief, cost_of(sock, &sock->conns[i])))
			sock_end(sock, &sock->conns[i], TCP_NO_MEMORY);
	if (relief.wanted > 0)
		sock->relief_ms = sock->now_ms;
}
