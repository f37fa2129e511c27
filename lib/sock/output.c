/* Sends a connection's output queue, straight from its blocks and from the items that it refers to. */
#include "sock/state.h"

#include <errno.h>
#include <sys/uio.h>

#include "base/relief.h"

/* While a fast reader empties the socket, one call could go on for many megabytes, and others would wait so long. */
enum { PARTS_MAX = 128, ENOUGH_LEN = 512 << 10 };

/* One system call. The usual reply is one run, and send() saves the kernel copying a header and a vector. */
static ssize_t
send_runs(int fd, const struct outq *out)
{
	struct iovec parts[PARTS_MAX];
	struct msghdr header = { .msg_iov = parts };
	uint32_t len = 0;

	if (!out->first->next)
		return send(fd, out->first->data, out->first->len, MSG_DONTWAIT | MSG_NOSIGNAL);
	for (const struct outq_run *run = out->first; run && header.msg_iovlen < PARTS_MAX; run = run->next) {
		if (len >= ENOUGH_LEN && run->next) /* a line's end need not wait for another round */
			break;
		parts[header.msg_iovlen++] = (struct iovec){ (void *)run->data, run->len };
		len += run->len;
	}
	return sendmsg(fd, &header, MSG_DONTWAIT | MSG_NOSIGNAL);
}

/* The application has closed the connection, and the kernel has its last byte. */
static void
shut(struct sock *sock, struct sock_conn *conn)
{
	if (conn->eof) {
		sock_end(sock, conn, TCP_CLOSED);
		return;
	}
	shutdown(conn->fd, SHUT_WR);
	conn->state = SOCK_SHUT;
}

void
sock_send(struct sock *sock, struct sock_conn *conn)
{
	ssize_t sent = conn->out.len > 0 ? send_runs(conn->fd, &conn->out) : 0;

	if (sent < 0 && errno != EAGAIN && errno != EINTR)
		sock_fail(sock, conn, errno);
	if (sent > 0) {
		outq_drop(sock->blocks, &conn->out, (uint32_t)sent);
		conn->idle_s = conn->blocked_s = 0;
		conn->owes_ack = false;
		counter_add(sock->counters, COUNTER_SOCKET_WRITES, 1);
		counter_add(sock->counters, COUNTER_TX_BYTES, (uint64_t)sent);
	}
	conn->backlogged = conn->out.len > 0 &&
	    (conn->out.len > sock->limits.output_max || !relief_allows_output(sock->blocks, conn->out.held));
	if (conn->state == SOCK_CLOSING && conn->out.len == 0)
		shut(sock, conn);
}
