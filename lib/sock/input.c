/*
 * Receives a connection's bytes, and keeps those that the application has not read.
 *
 * Many clients write a whole pipeline before they read a reply. When such a client's replies are backlogged, nothing
 * more is executed, but its requests are still received: otherwise both sides would wait for ever. They go into
 * conn->early, which later reads empty before they ask the kernel.
 */
#include "sock/state.h"

#include <errno.h>

#include "base/relief.h"

/*
 * Another large value may follow one that has filled a room. Short reads then take the end of its request and the head
 * of the next one, so that the value goes from the kernel straight to its room.
 */
enum { LARGE_ROOM_LEN = SOCK_READ_MAX / 2, SHORT_READS = 2, SHORT_READ_LEN = 2048 };

static uint32_t
least(uint32_t a, uint32_t b)
{
	return a < b ? a : b;
}

static bool
kernel_has_more(const struct sock_conn *conn)
{
	return !conn->eof && (conn->readable || conn->hung_up);
}

bool
sock_has_more(const struct sock_conn *conn)
{
	return conn->early.len > 0 || kernel_has_more(conn);
}

bool
sock_takes_input(const struct sock *sock, const struct sock_conn *conn)
{
	if (conn->state != SOCK_OPEN)
		return true;
	if (sock_must_wait(conn))
		return conn->early.len < sock->limits.input_max ||
		    (conn->backlogged && relief_allows_input(sock->blocks, conn->early.held));
	/* An application that asked for another turn first processes the input that it has. */
	return conn->forced ? conn->in.input.len < sock->limits.input_max / 2 : conn->in.input.len < BLOCK_MAX;
}

/* Returns 0 if there is nothing now, at the end of the input, and if the connection has failed. */
static uint32_t
read_kernel(struct sock *sock, struct sock_conn *conn, uint8_t *to, uint32_t max)
{
	ssize_t len;

	if (!kernel_has_more(conn))
		return 0;
	len = recv(conn->fd, to, max, MSG_DONTWAIT);
	conn->readable = len == (ssize_t)max;
	if (len > 0) {
		conn->idle_s = 0;
		conn->owes_ack = true;
		counter_add(sock->counters, COUNTER_SOCKET_READS, 1);
		counter_add(sock->counters, COUNTER_RX_BYTES, (uint64_t)len);
		return (uint32_t)len;
	}
	if (len < 0 && (errno == EAGAIN || errno == EINTR))
		return 0;
	if (len < 0)
		sock_fail(sock, conn, errno);
	conn->eof = conn->fresh = true;
	return 0;
}

static uint32_t
read_next(struct sock *sock, struct sock_conn *conn, uint8_t *to, uint32_t max)
{
	uint32_t len = least(conn->early.len, max);

	if (len > 0) {
		outq_read(&conn->early, 0, to, len);
		outq_drop(sock->blocks, &conn->early, len);
	} else {
		len = read_kernel(sock, conn, to, max);
	}
	conn->fresh |= len > 0;
	return len;
}

/* Returns the part of the scratch buffer for bytes that are copied elsewhere at once. */
static uint8_t *
staging(const struct sock *sock)
{
	return sock->scratch + (size_t)BURST_MAX * SOCK_READ_MAX;
}

static void
receive_for_turn(struct sock *sock, struct sock_conn *conn)
{
	uint32_t len;

	if (intake_is_filling(&conn->in)) {
		len = read_next(sock, conn, conn->in.room + conn->in.filled, conn->in.room_len - conn->in.filled);
		conn->in.filled += len;
		if (conn->state != SOCK_OPEN || intake_is_filling(&conn->in))
			return;
		conn->short_reads = conn->in.room_len >= LARGE_ROOM_LEN ? SHORT_READS : 0;
	}
	if (!conn->in.buffer) {
		const uint32_t max = conn->short_reads > 0 ? SHORT_READ_LEN : SOCK_READ_MAX;
		uint8_t *to = sock->scratch + sock->scratch_used;

		conn->in.input = view_of(to, read_next(sock, conn, to, max));
		conn->short_reads -= conn->short_reads > 0 && conn->in.input.len > 0;
		return;
	}
	len = read_next(sock, conn, staging(sock), least(SOCK_READ_MAX, BLOCK_MAX - conn->in.input.len));
	if (!intake_append(sock->blocks, &conn->in, view_of(staging(sock), len)))
		sock_end(sock, conn, TCP_NO_MEMORY);
}

void
sock_receive(struct sock *sock, struct sock_conn *conn)
{
	uint32_t len;

	if (!sock_has_more(conn) || !sock_takes_input(sock, conn))
		return;
	if (conn->state == SOCK_OPEN && !sock_must_wait(conn)) {
		receive_for_turn(sock, conn);
		return;
	}
	len = read_kernel(sock, conn, staging(sock), SOCK_READ_MAX);
	if (conn->state == SOCK_SHUT && conn->eof)
		sock_end(sock, conn, TCP_CLOSED);
	else if (conn->state != SOCK_OPEN)
		counter_add(sock->counters, COUNTER_TCP_DISCARDED, len);
	else if (!outq_put(sock->blocks, &conn->early, staging(sock), len))
		sock_end(sock, conn, TCP_NO_MEMORY);
}

void
sock_keep_input(struct sock *sock, struct sock_conn *conn)
{
	if (!intake_keep(sock->blocks, &conn->in))
		sock_end(sock, conn, TCP_NO_MEMORY);
}
