/* Gives ready connections their turns, and carries out what the application asks for in them. */
#include "sock/state.h"

#include <netinet/tcp.h>

#include "base/check.h"

enum { CORKED_LEN_MAX = 1024 };

/* A client with Nagle's algorithm sends the rest of a request only when its beginning has been acknowledged. */
static void
acknowledge_now(struct sock_conn *conn)
{
	if (conn->owes_ack)
		(void)setsockopt(conn->fd, IPPROTO_TCP, TCP_QUICKACK, &(int){ 1 }, sizeof(int));
	conn->owes_ack = false;
}

static void
fill_turn(struct sock *sock, struct sock_conn *conn, struct turn *turn)
{
	*turn = (struct turn){
		.id = { sock->first_index + sock_index(sock, conn), conn->generation },
		.service = conn->service,
		.opened = !conn->opened,
		.finished = sock_is_finished(sock, conn),
		.has_fin = sock_has_fin(sock, conn),
		.closed = conn->state == SOCK_GONE,
		.reason = conn->reason,
		.input = conn->in.input,
		.filled = conn->in.room ? conn->in.filled : 0,
		.out = &conn->out,
		.blocks = sock->blocks,
		.peer = conn->peer,
		.local_ip = conn->local_ip,
		.opened_ns = conn->opened ? 0 : conn->opened_ns,
	};
	conn->opened = true;
	conn->fresh = conn->forced = false;
	if (!conn->in.buffer)
		sock->scratch_used += conn->in.input.len;
}

/* Reads a listed connection. True: it has a turn now. */
static bool
prepare(struct sock *sock, struct sock_conn *conn)
{
	conn->corked = false;
	if (conn->state != SOCK_GONE)
		sock_receive(sock, conn);
	if (conn->state == SOCK_GONE)
		return !conn->listed; /* one that has only now ended is in the list again */
	if (sock_is_due(sock, conn))
		return true;
	sock_keep_input(sock, conn);
	if (conn->partial && !conn->readable)
		acknowledge_now(conn);
	sock_settle(sock, conn);
	return false;
}

uint32_t
sock_turns(struct sock *sock, uint64_t now_ns, struct turn *turns, uint32_t max)
{
	uint32_t count = 0;

	sock_now(sock, now_ns);
	sock_timers(sock);
	sock_relieve(sock);
	sock->scratch_used = 0;
	/* The bound ends the round even if a client without turns sends faster than it is read. */
	for (uint32_t visits = 0; visits < SOCK_EVENTS_MAX && count < max && sock->ready_first != 0; visits++) {
		struct sock_conn *conn = sock_list_take(sock);

		if (prepare(sock, conn))
			fill_turn(sock, conn, &turns[count++]);
	}
	return count;
}

/* Restarts the timeout of an incomplete request whenever the one before it has been completed. */
static void
note_partial(struct sock *sock, struct sock_conn *conn, bool progress)
{
	bool partial = intake_is_partial(&conn->in) && !sock_must_wait(conn);

	if (!partial || !conn->partial || progress)
		conn->partial_s = 0;
	if (conn->out.len == 0 && (progress || !conn->partial))
		conn->holding_ms = sock->now_ms;
	conn->partial = partial;
}

/*
 * A pipeline may take several turns, for example one for each transaction. One system call for all its replies is much
 * cheaper. The application must go on at once, with input that is there, so no reply waits for the peer or for a timer.
 */
static bool
may_cork(const struct sock_conn *conn, const struct turn *turn)
{
	return conn->state == SOCK_OPEN && !(conn->watched & EPOLLOUT) && conn->out.len < CORKED_LEN_MAX &&
	    (turn->may_cork || (conn->forced && !sock_must_wait(conn) && turn->consumed > 0 && conn->in.input.len > 0));
}

static void
apply_turn(struct sock *sock, struct sock_conn *conn, const struct turn *turn)
{
	bool progress = turn_has_progress(turn) || (conn->in.room && !intake_is_filling(&conn->in));
	bool silent = conn->out.len == 0;

	CHECK(turn->consumed <= turn->input.len);
	if (!(conn->watched & EPOLLOUT) && !conn->partial)
		conn->holding_ms = sock->now_ms;
	if (turn->abort) {
		sock_end(sock, conn, TCP_ABORTED);
	} else if (turn->close) {
		conn->state = SOCK_CLOSING;
		conn->paused = false;
		sock_clear_input(sock, conn);
	} else {
		conn->paused = turn->pause;
		conn->listens = turn->listens;
		conn->forced |= turn->again;
		conn->fresh |= intake_consume(&conn->in, turn);
		sock_keep_input(sock, conn);
	}
	conn->corked = may_cork(conn, turn);
	if (conn->state != SOCK_GONE && !conn->corked)
		sock_send(sock, conn);
	if (conn->state == SOCK_OPEN)
		note_partial(sock, conn, progress);
	/* No reply carries the acknowledgement: the request is incomplete, or wants no reply. */
	if (silent && conn->state == SOCK_OPEN && !conn->paused && !conn->forced && !conn->readable)
		acknowledge_now(conn);
	sock_settle(sock, conn);
}

void
sock_apply(struct sock *sock, const struct turn *turns, uint32_t count)
{
	for (const struct turn *turn = turns; turn < turns + count; turn++) {
		struct sock_conn *conn = &sock->conns[turn->id.index - sock->first_index];

		if (turn->closed)
			sock_conn_give(sock, conn);
		else
			apply_turn(sock, conn, turn);
	}
}

/* Returns NULL if the connection has ended, or is not one of the sockets. */
static struct sock_conn *
find_conn(struct sock *sock, struct connection id)
{
	uint32_t index = id.index - sock->first_index; /* a connection on the NIC wraps to a large number */
	struct sock_conn *conn = index < sock->conn_end ? &sock->conns[index] : NULL;

	if (!conn || conn->generation != id.generation)
		return NULL;
	return conn->state != SOCK_FREE && conn->state != SOCK_GONE ? conn : NULL;
}

void
sock_abort(struct sock *sock, struct connection id)
{
	struct sock_conn *conn = find_conn(sock, id);

	if (conn)
		sock_end(sock, conn, TCP_ABORTED);
}

void
sock_resume(struct sock *sock, struct connection id)
{
	struct sock_conn *conn = find_conn(sock, id);

	if (!conn || conn->state != SOCK_OPEN)
		return;
	conn->paused = false;
	conn->forced = true;
	sock_list(sock, conn);
}
